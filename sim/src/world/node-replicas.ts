import type { Clock } from "@quorate/base";
import type { GroupReplica, Replica, ReplicaOptions } from "@quorate/log";
import type { RowTable } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { OMITTED_PERCENT } from "./facts/data-limits.ts";
import { keyedBits, Purpose } from "./facts/keyed-random.ts";
import { isStep, nameCommand } from "./facts/steps.ts";
import { ObservedComposite } from "./state/observed-composite.ts";
import { ObservedReplica } from "./observed-replica.ts";
import type { NodeView } from "./surroundings.ts";

/** The machines that nodes watch themselves. */
const WATCHED_BY_NODES = /^(?:lock$|quorate\.)/u;

/** Connects the replicas that one node process opens with the observers of its cluster. */
export class NodeReplicas {
  readonly #node: NodeView;
  readonly #clock: Clock;
  readonly #ownWatches = new Map<number, Set<object>>();
  readonly #observed = new Map<number, ObservedReplica>();
  readonly #machines = new Map<number, ObservedComposite>();
  readonly #serving = new Map<number, Replica>();

  constructor(node: NodeView, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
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

  /** Returns the number of open watches in a group that may belong to nodes. */
  ownWatchCount(group: number): number {
    return this.#ownWatches.get(group)?.size ?? 0;
  }

  /** The tables of all replicas that serve. */
  get tables(): readonly RowTable[] {
    return [...this.#serving.keys()].flatMap((group) => this.#observed.get(group)!.state?.rows?.tables ?? []);
  }

  /** See `NodeHooks.beforeOpen`. */
  beforeOpen(options: ReplicaOptions): ReplicaOptions {
    const { id, cluster } = this.#node;
    const { group, onLeft } = options;
    cluster.groupOpens(group);
    const observer = new ObservedReplica(id, group, cluster.observer);
    this.#observed.set(group, observer);
    const ownWatches = new Set<object>();
    this.#ownWatches.set(group, ownWatches);
    const machine = new ObservedComposite(options.machine, {
      began: (_bytes, slot) => (observer.step = { slot, outcomes: [] }),
      settled: (...outcome) => observer.step.outcomes.push(outcome),
      omitsPrefetch: () =>
        this.#node.disk.omitsPrefetch ||
        keyedBits(cluster.world.seed, Purpose.program, id, group, observer.step.slot) % 100 < OMITTED_PERCENT.value,
      watchChanged: (name, watch, isOpen) => {
        if (isOpen && WATCHED_BY_NODES.test(name)) ownWatches.add(watch);
        else ownWatches.delete(watch);
      },
    });
    this.#machines.set(group, machine);
    const left = (): void => {
      this.#serving.delete(group);
      onLeft?.();
    };
    return { ...options, machine, observer, onLeft: left };
  }

  /** Must be called when a replica begins to serve. */
  add(replica: Replica): void {
    this.#serving.set(replica.group, replica);
  }

  /** Reports the commands that the node's parts pass to a replica, and lets faults act on them. */
  trapSteps({ group }: Replica, served: ServedReplica): ServedReplica {
    const { id, cluster } = this.#node;
    return {
      ...served,
      submit: (request, releasedTo, machine, command, done) => {
        cluster.observer.requestSent(id, request.session, request.number, machine, command, group);
        if (this.openBallotIn(group) === 0) return served.submit(request, releasedTo, machine, command, done);
        const step = nameCommand(machine, command);
        const arrived = { step, group, session: request.session, number: request.number };
        if (isStep(step)) cluster.reached(this.#node, step, group);
        const hit = cluster.stepTraps.take(arrived);
        if (hit === undefined) return served.submit(request, releasedTo, machine, command, done);
        const copy = new Uint8Array(command);
        hit({
          ...arrived,
          clock: this.#clock,
          needsMemory: () => this.#machines.get(group)!.needsMemory(request, machine, copy),
          submit: (replied) => served.submit(request, releasedTo, machine, copy, replied),
          done,
        });
      },
      submitRun: (calls, done) => {
        const arrivals = calls.map(({ request, machine, command }) => ({
          ...request,
          group,
          step: nameCommand(machine, command),
        }));
        const isTrapped = arrivals.some((arrived) => cluster.stepTraps.awaits(arrived));
        if (isTrapped || served.submitRun?.(calls, done) !== true) return false;
        for (const { request, machine, command } of calls)
          cluster.observer.requestSent(id, request.session, request.number, machine, command, group);
        if (this.openBallotIn(group) === 0) return true;
        cluster.stepTraps.notePassed(arrivals);
        for (const { step } of arrivals) if (isStep(step)) cluster.reached(this.#node, step, group);
        return true;
      },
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
    submitRun: (calls, done) => (replica as GroupReplica).submitRun(calls, done),
    read: (level, ...query) => replica.read(readsAreStale ? "stale" : level, ...query),
    watch: (...request) => replica.watch(...request),
    snapshot: (...part) => replica.snapshot(...part),
    activate: (force, done) => replica.activate(force, done),
    status: () => replica.state(),
    followLeader: (changed) => replica.followLeader(changed),
  };
}
