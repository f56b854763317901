import { initialMembers, type Replica, type ReplicaOptions } from "@quorate/log";
import type { MachineDefinition, MachineFault, Shape } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { type Members, NO_BYTES } from "@quorate/paxos";
import type { Report } from "../facts/catalogue.ts";
import type { RunConfig } from "../facts/config.ts";
import type { Observer } from "../facts/observer.ts";
import { describeMachineFault } from "../ghost/describe-fault.ts";
import { ObservedComposite } from "../ghost/observed-composite.ts";
import type { CatalogChecker } from "../invariants/catalog.ts";
import type { Impurity } from "./impurity.ts";
import { ObservedReplica } from "./observed-replica.ts";
import { quorumZoneOf, ruleOf } from "./quorum-rule.ts";
import type { ShortStacks } from "./short-stacks.ts";

/** The machines that nodes watch themselves. */
const WATCHED_BY_NODES = /^(?:lock$|quorate\.)/u;

/** The parts of the simulated world that the replicas of a node use. */
export interface NodeReplicasWorld {
  readonly config: RunConfig;
  readonly observer: Observer;
  readonly report: Report;
  readonly catalog: CatalogChecker;
  readonly shortStacks: ShortStacks;
  impurityOf(group: number): Impurity;
}

/** Options of {@link NodeReplicas}. */
export interface NodeReplicasOptions {
  readonly node: number;
  /** The state machines of the installed release. */
  readonly machines: readonly MachineDefinition<Shape>[];
  /** Called when a replica begins to serve. */
  readonly onServing: () => void;
  /** Called when a new version of a state machine comes into force in a group. */
  readonly onUpgraded: (replica: Replica) => void;
}

/** Connects the replicas that one node process opens with the observers of the run. */
export class NodeReplicas {
  readonly #world: NodeReplicasWorld;
  readonly #options: NodeReplicasOptions;
  readonly #ownWatches = new Map<number, Set<object>>();
  readonly #observed = new Map<number, ObservedReplica>();
  readonly #serving = new Map<number, Replica>();
  /** The batch that a replica of this process applied last. */
  #batch: Uint8Array = NO_BYTES;
  /** By group: the slot that its replica began to apply last. */
  readonly #slots = new Map<number, number>();

  constructor(world: NodeReplicasWorld, options: NodeReplicasOptions) {
    this.#world = world;
    this.#options = options;
  }

  /** Returns the replica of a group that serves now; null if there is none. */
  find(group: number): Replica | null {
    return this.#serving.get(group) ?? null;
  }

  /** The replicas that serve now. */
  get all(): readonly Replica[] {
    return [...this.#serving.values()];
  }

  /** Returns the ballot in which this node leads a group and accepts requests; 0 if it does not. */
  openBallotIn(group: number): number {
    return this.#serving.has(group) ? this.#observed.get(group)!.openBallot : 0;
  }

  /** See `NodeHooks.beforeOpen`. */
  beforeOpen(options: ReplicaOptions): ReplicaOptions {
    const { observer, catalog, shortStacks } = this.#world;
    const { node, onUpgraded } = this.#options;
    const { group, members, onLeft } = options;
    catalog.replicaOpens(node, group, members.voters);
    const observed = new ObservedReplica(node, group, observer);
    this.#observed.set(group, observed);
    let highestSlot = 0;
    const ownWatches = new Set<object>();
    this.#ownWatches.set(group, ownWatches);
    const machine = new ObservedComposite(options.machine, {
      began: (bytes, slot) => {
        this.#batch = bytes;
        this.#slots.set(group, slot);
        highestSlot = Math.max(highestSlot, slot);
        shortStacks.batchBegins(node, group, slot, bytes);
        this.#world.impurityOf(group).batchBegins(node, slot);
      },
      settled: (request, settlement, revisionBefore) => {
        // After a failed step, the replica may apply earlier slots again to rebuild its state.
        if (this.#slots.get(group) === highestSlot) observer.settled(node, request, settlement, revisionBefore, group);
      },
      watchChanged: (name, watch, isOpen) => {
        if (isOpen && WATCHED_BY_NODES.test(name)) ownWatches.add(watch);
        else ownWatches.delete(watch);
      },
      upgraded: () => {
        const replica = this.find(group);
        if (replica !== null) onUpgraded(replica);
      },
    });
    const left = (): void => {
      this.#serving.delete(group);
      onLeft?.();
    };
    return { ...options, machine, members: this.#withQuorumRule(members), observer: observed, onLeft: left };
  }

  /** See `NodeHooks.serve`. */
  serve(replica: Replica): ServedReplica {
    this.#serving.set(replica.group, replica);
    this.#options.onServing();
    return servedOf(replica, this.#world.config.plant === "reads-are-stale");
  }

  /** Returns the number of open watches in a group that may belong to nodes. */
  ownWatchCount(group: number): number {
    return this.#ownWatches.get(group)?.size ?? 0;
  }

  reportFault(fault: MachineFault): void {
    const { node, machines } = this.#options;
    const group = fault.request?.group ?? 1;
    if (fault.during === "apply" && this.#world.shortStacks.isSkip(node, group, this.#slots.get(group) ?? 0)) return;
    this.#world.report("X3", `node ${node}: ${describeMachineFault(fault, this.#batch, machines)}`);
  }

  /** A node begins all groups with majorities. The log supports other rules too, which some runs test. */
  #withQuorumRule(members: Members): Members {
    const { config } = this.#world;
    if (config.quorum === "majority") return members;
    // No voters stand for all initial nodes.
    const initialNodes = Array.from({ length: config.nodes }, (_, index) => index + 1);
    const { voters } = members.voters.length === 0 ? initialMembers(initialNodes) : members;
    return {
      ...members,
      voters: voters.map((member) => ({ ...member, zone: quorumZoneOf(config, member.node) })),
      quorum: ruleOf(config, voters.length),
    };
  }
}

/**
 * Returns the interface to a replica for clients.
 *
 * @param readsAreStale - adds a known bug: the replica answers all reads from its local state.
 */
export function servedOf(replica: Replica, readsAreStale: boolean): ServedReplica {
  return {
    submit: (...request) => replica.submit(...request),
    read: (level, ...query) => replica.read(readsAreStale ? "stale" : level, ...query),
    watch: (...request) => replica.watch(...request),
    snapshot: (...part) => replica.snapshot(...part),
    activate: (force, done) => replica.activate(force, done),
    status: () => replica.state(),
    followLeader: (changed) => replica.followLeader(changed),
  };
}
