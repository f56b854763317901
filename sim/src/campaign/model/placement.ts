import { QuorateError } from "@quorate/base";
import { type CatalogCommand, catalogMachine, type NodeState } from "@quorate/catalog";
import type { Dial } from "@quorate/client";
import type { AssembledNode } from "@quorate/cluster";
import type { Replica } from "@quorate/log";
import type { Member } from "@quorate/paxos";
import { REPAIR_AFTER_MS } from "../../world/node-options.ts";
import type { Report } from "../../world/facts/catalogue.ts";
import type { RunConfig } from "../facts/config.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import { keyedBits, Purpose } from "../../world/facts/keyed-random.ts";
import type { CatalogChecker } from "../invariants/catalog.ts";
import { withFrameObserver } from "./observed-dial.ts";
import type { Process } from "../../world/process.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";

/** With fewer groups, the controllers would have nothing to balance. */
const GROUPS_MIN = 3;

/**
 * The settings of the nodes in a run with placement. Their sessions are short, so that another node
 * soon gets the lock of a dead controller.
 */
export const PLACEMENT_SETTINGS: { readonly repairAfterMs: number; readonly ownSessionTtlMs: number } = {
  repairAfterMs: REPAIR_AFTER_MS,
  ownSessionTtlMs: 2000,
};

/** Interval at which the operator sends its next command to the catalog, in milliseconds. */
const COMMAND_EVERY_MS = 50;
const COMMAND_TIMEOUT_MS = 2000;

/** A machine of the cluster. */
interface PlacedNode {
  readonly id: number;
  readonly incarnation: number;
  readonly process: Process | null;
  readonly running: { readonly node: AssembledNode } | null;
  readonly supervisor: { rejoin(): void };
}

/** The parts of the simulated world that {@link Placement} uses. */
interface PlacementWorld {
  readonly time: Pick<VirtualTime, "nowMs" | "after">;
  readonly coverage: Pick<Coverage, "hit">;
  readonly report: Report;
  readonly catalog: Pick<CatalogChecker, "find">;
  readonly areFaultsActive: boolean;
  readonly nodes: readonly PlacedNode[];
  readonly dataLossGuard: { tryLose(node: PlacedNode): boolean };
  /** The operator of group 1. */
  readonly operator: { leader(): PlacedNode | null; setRole(id: number, role: "non-voter"): void };
}

/** Whether placement controllers choose the members of the groups from 2 on. */
export function hasPlacement({ hasControllers, groups }: Pick<RunConfig, "hasControllers" | "groups">): boolean {
  return hasControllers && groups >= GROUPS_MIN;
}

/**
 * Returns the name of a node's zone; empty if no node has one. The zones may have different numbers
 * of nodes, and some may have none. In most runs with spare machines, these bring a new zone, so that
 * replicas must move.
 */
export function zoneNameOf(
  { placementZones, nodes, spares }: Pick<RunConfig, "placementZones" | "nodes" | "spares">,
  seed: number,
  node: number,
): string {
  if (placementZones === 0) return "";
  const hasNewZone = spares > 0 && placementZones > 1 && keyedBits(seed, Purpose.nodeZone, 0) % 8 !== 0;
  if (hasNewZone) return `zone-${node > nodes ? placementZones : 1 + (node % (placementZones - 1))}`;
  return `zone-${1 + (keyedBits(seed, Purpose.nodeZone, node) % placementZones)}`;
}

/**
 * What the simulator knows about the work of the placement controllers, and the commands that the
 * operator sends to the catalog.
 */
export class Placement {
  /**
   * When a controller last began a round, and when one last requested a membership change. In
   * milliseconds; 0 if it never did.
   */
  lastRoundMs = 0;
  lastChangeMs = 0;
  /** When the simulator last lost a step, because it would rely on a damaged disk or a dead node. */
  lastLossMs: number = -Infinity;
  /** Whether all replicas are where they should be, so that no more changes are needed (P4). */
  isSettled = false;
  /** The sizes of the groups shortly before that time (`describeSizes`). */
  settledSizes: string | null = null;
  /** Whether the simulator loses all further steps of the controllers. */
  areStepsLost = false;
  /** Returns the name of a node's zone; empty if it has none. */
  readonly zoneOf: (node: number) => string;
  readonly #world: PlacementWorld;
  /** The states that the operator has yet to request, by node. */
  readonly #wantedStates = new Map<number, NodeState>();
  /** The process through which the operator's present command goes; null if there is none. */
  #commandProcess: Process | null = null;
  /** The process whose controller began a round last; empty if none did. */
  #controller = "";

  constructor(world: PlacementWorld, zoneOf: (node: number) => string) {
    this.#world = world;
    this.zoneOf = zoneOf;
  }

  /** Starts to send the commands of the operator. */
  start(): void {
    this.#world.time.after(COMMAND_EVERY_MS, () => {
      this.#sendNextCommand();
      this.start();
    });
  }

  /** Returns the number of zones that have at least one of these members. */
  countZones(members: readonly Pick<Member, "node">[]): number {
    return new Set(members.map(({ node }) => this.zoneOf(node))).size;
  }

  /** Returns the state of a node; null if it never registered. */
  stateOf(id: number): NodeState | null {
    return this.#world.catalog.find(id)?.state ?? null;
  }

  /** Whether the catalog lists the present disk of a node as up. A new disk counts only once an operator has added it. */
  isUp({ id, incarnation }: Pick<PlacedNode, "id" | "incarnation">): boolean {
    const entry = this.#world.catalog.find(id);
    return entry?.state === "up" && entry.incarnation === incarnation;
  }

  /** Lets the operator request another state of a node. The catalog may refuse it. */
  changeState(id: number, state: NodeState): void {
    this.#wantedStates.set(id, state);
  }

  /** Wraps the dialler of a node's own clients, to notice the rounds of its controller. */
  observeController(dial: Dial, process: string): Dial {
    return withFrameObserver(dial, (frame) => {
      // Only the controller that holds the lock needs the newest state.
      if (frame.kind !== "read" || frame.machine !== catalogMachine.name || frame.level === "stale") return;
      this.lastRoundMs = this.#world.time.nowMs;
      if (this.#controller !== "" && this.#controller !== process) this.#world.coverage.hit("controller replaced");
      this.#controller = process;
    });
  }

  /** Sends one command through the leader of group 1, as `quorate node drain` and `remove` do. */
  #sendNextCommand(): void {
    const { catalog, operator, time } = this.#world;
    const [wanted] = this.#wantedStates;
    if (wanted === undefined) return;
    // The controllers are not done before the operator is.
    this.lastChangeMs = time.nowMs;
    const leader = operator.leader();
    if (this.#commandProcess?.isAlive === true || leader?.process?.isRunning !== true) return;
    const [id, state] = wanted;
    this.#wantedStates.delete(id);
    const entry = catalog.find(id);
    if (entry === undefined || entry.state === state) return;
    if (entry.state === "removed") return state === "up" ? this.#addAgain(id) : undefined;
    const { process, running } = leader;
    const { incarnation, life } = entry;
    this.#commandProcess = process;
    process.enter(() => void this.#call(running!.node, { kind: "change-state", node: id, incarnation, life, state }));
  }

  async #call(node: AssembledNode, command: CatalogCommand): Promise<void> {
    const quorate = node.connectInProcess();
    try {
      await quorate.machine(catalogMachine).call(command, { timeoutMs: COMMAND_TIMEOUT_MS });
    } catch (error) {
      // Under faults the command may fail. The operator then gives up.
      if (!(error instanceof QuorateError)) this.#world.report("X1", String(error));
    }
    this.lastChangeMs = this.#world.time.nowMs;
    this.#commandProcess = null;
    await quorate.close();
  }

  /** A removed disk never takes part again. So the machine joins with an empty one, as for `quorate node add`. */
  #addAgain(id: number): void {
    const { nodes, catalog, dataLossGuard, operator, areFaultsActive } = this.#world;
    const node = nodes[id - 1]!;
    if (!areFaultsActive || node.incarnation !== catalog.find(id)!.incarnation || !dataLossGuard.tryLose(node)) return;
    node.supervisor.rejoin();
    operator.setRole(id, "non-voter");
  }
}

/** Lists the size of each replica's checkpoint, by which the controllers balance the data. */
export function describeSizes({
  groups,
  nodes,
}: {
  readonly groups: readonly unknown[];
  readonly nodes: readonly { replicaOf(group: number): Replica | null }[];
}): string {
  return groups
    .flatMap((_group, index) => nodes.map((node) => node.replicaOf(index + 1)?.state().snapshotBytes))
    .join();
}
