/** Carries out a schedule of faults. */
import type { WorldConfig } from "../world/facts/config.ts";
import { type Fault, type FaultKind, hitsLeader } from "../world/facts/fault.ts";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import { CLIENT_ADDRESS_BASE, type VirtualWorld } from "../world/virtual-world.ts";
import { Ledger } from "./ledger.ts";
import {
  describeDuration,
  type FaultTable,
  type FaultTargets,
  findDefinition,
  MISSED,
  strengthOf,
  type TargetNames,
  type Undo,
  undoAll,
} from "./strike.ts";

/** These kinds wait for their step themselves. */
const TRAPS: ReadonlySet<FaultKind> = new Set([
  "late-step",
  "late-reply",
  "repeated-step",
  "unknown-step",
  "final-error",
]);
/** A fault strikes so long after its step: before its entry is written, while it is, or when it is answered. */
const AFTER_STEP_MS = [0, 0.1, 0.6, 1.5, 3, 6];

/** Begins a fault that a part of a scenario defines. Returns null if none applies now. */
export type OwnStrike = (fault: Fault) => { readonly what: string; readonly end?: Undo } | null;

/** Where a step is taken. */
interface Place<Cluster> {
  readonly cluster: Cluster;
  readonly node: VirtualNode;
  /** 0 if it is not known. */
  readonly group: number;
}

/** The time of the schedule passes only between `begin` and `end`, which a run may call repeatedly. */
export class Injector<Cluster extends VirtualCluster> {
  readonly ledger: Ledger;
  readonly #world: VirtualWorld;
  readonly #config: WorldConfig;
  readonly #table: FaultTable<Cluster>;
  readonly #schedule: readonly Fault[];
  /** The faults that wait for their step, by index. They keep waiting from one period to the next. */
  readonly #aimed = new Set<number>();
  /** Null while no fault may strike. */
  #period: { readonly clusters: readonly Cluster[]; readonly own: OwnStrike | undefined } | null = null;
  #beganMs = 0;
  #passedMs = 0;
  #nextIndex = 0;

  constructor(world: VirtualWorld, config: WorldConfig, table: FaultTable<Cluster>, schedule: readonly Fault[]) {
    this.ledger = new Ledger(world.time);
    this.#world = world;
    this.#config = config;
    this.#table = table;
    this.#schedule = schedule;
    if (schedule.some(({ step }) => step !== undefined))
      world.moments.arm(({ moment, node, group }) => (this.#reached(moment, node, group), false));
  }

  /** Each fault hits one of `clusters`. */
  begin(clusters: readonly Cluster[], own?: OwnStrike): void {
    const { time } = this.#world;
    const period = (this.#period = { clusters, own });
    this.#world.areFaultsActive = true;
    this.#beganMs = time.nowMs;
    this.#slowDownDisks(clusters);
    let atMs = time.nowMs - this.#passedMs;
    for (const [index, fault] of this.#schedule.entries()) {
      atMs += fault.gapMs;
      if (index < this.#nextIndex) continue;
      time.at(atMs, () => {
        if (this.#period !== period) return;
        this.#nextIndex = index + 1;
        if (fault.step === undefined || TRAPS.has(fault.kind)) this.#strike(index, null);
        else this.#aimed.add(index);
      });
    }
  }

  /** Ends all faults. Restarted nodes may not serve yet. */
  end(): void {
    this.#period = null;
    this.#passedMs += this.#world.nowMs - this.#beganMs;
    this.#world.areFaultsActive = false;
    this.ledger.endAll("scheduled");
  }

  /** This ends with the other faults, so that the bounds on time after healing need no allowance for it. */
  #slowDownDisks(clusters: readonly Cluster[]): void {
    const { slowDiskShare = 0 } = this.#config;
    if (slowDiskShare === 0) return;
    const undos = clusters.flatMap(({ nodes }) => nodes.map(({ disk }) => disk.slowDown(slowDiskShare)));
    this.ledger.keepActive(Infinity, undoAll(...undos), "scheduled");
  }

  #reached(moment: string, at: object, group: number): void {
    const period = this.#period;
    const cluster = period?.clusters.find(({ nodes }) => nodes.some((node) => node === at));
    if (cluster === undefined) return;
    const index = [...this.#aimed].find((each) => this.#schedule[each]!.step === moment);
    if (index === undefined) return;
    this.#aimed.delete(index);
    const { peer } = this.#schedule[index]!;
    this.#world.time.after(AFTER_STEP_MS[peer % AFTER_STEP_MS.length]!, () => {
      if (this.#period === period) this.#strike(index, { cluster, node: at as VirtualNode, group });
    });
  }

  #strike(index: number, place: Place<Cluster> | null): void {
    const fault = this.#schedule[index]!;
    const targets = this.#findTargets(fault, place);
    if (targets === null) return;
    const { cluster, group } = targets;
    const definition = findDefinition(this.#table, fault);
    cluster.observer.faultStruck(index, fault, group.operator.leader()?.id ?? 0, group.id);
    this.#world.currentFault = index;
    if (definition.coverageEvent !== undefined) cluster.coverage.hit(definition.coverageEvent);
    const own = fault.kind === "workload" || fault.kind === "site" ? this.#period!.own?.(fault) : null;
    const what = own ? `${own.what} ${describeDuration(fault)}` : definition.describe(namesOf(targets), fault);
    const end = own ? own.end : definition.strike(targets);
    const undo = (): void => {
      end?.();
      cluster.observer.faultEnded(index, fault);
    };
    this.ledger.keepActive(definition.durationMs?.(fault) ?? fault.forMs, undo, "scheduled");
    if (end === MISSED) return;
    const when = place === null ? "" : `at ${fault.step}, `;
    this.ledger.record({ cause: "scheduled", kind: fault.kind, target: "", text: when + what, index });
  }

  /** The fields `node` and `peer` of a fault select its targets. Returns null if no group exists yet. */
  #findTargets(fault: Fault, place: Place<Cluster> | null): FaultTargets<Cluster> | null {
    const { clusters } = this.#period!;
    const cluster = place?.cluster ?? clusters[(fault.randomBits >>> 24) % clusters.length]!;
    const { nodes, clients, groups } = cluster;
    const group = groups[(place?.group ?? 0) - 1] ?? pickGroup(groups, fault);
    if (group === undefined) return null;
    // Another node than the one that takes a step may drive its protocol.
    const first =
      place !== null && fault.node % 4 !== 0 ? place.node : hitsLeader(fault) ? group.operator.leader() : null;
    return {
      cluster,
      config: this.#config,
      fault,
      group,
      node: first ?? nodes[fault.node % nodes.length]!,
      peer: nodes[fault.peer % nodes.length]!,
      client: clients[fault.node % clients.length]!,
      strength: strengthOf(fault),
    };
  }
}

/** Group 1 stands in for one that does not exist yet. */
function pickGroup<Group extends SimulatedGroup>(groups: readonly Group[], { randomBits }: Fault): Group | undefined {
  const group = groups[(randomBits >>> 16) % groups.length];
  return group?.members.currentMembers === null ? groups[0] : group;
}

function namesOf({ cluster, group, node, peer, client }: FaultTargets): TargetNames {
  const ofGroup = group.id === 1 ? "" : ` of group ${group.id}`;
  const name = ({ id, address }: VirtualNode): string => `node ${id}${id === address ? "" : ` of ${cluster.name}`}`;
  return {
    ofGroup,
    leader: `the leader${ofGroup}`,
    node: name(node),
    peer: name(peer),
    client: client.name ?? `client ${client.address - CLIENT_ADDRESS_BASE}`,
  };
}
