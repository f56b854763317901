/** The host of a node in the small world. It gives its replicas their turns, and carries relayed connections. */
import assert from "node:assert/strict";
import type { Done, Host, HostOptions, HostStatus, Relay, Replica, ReplicaOptions, StoredGroup } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { FIRST_TIMELINE, type Timelines } from "../../../packages/log/src/host/timeline.ts";
import { ReadScheduler } from "../../../packages/log/src/host/read-scheduler.ts";
import { CallbackQueue } from "../../../packages/log/src/replica/context/callback-queue.ts";
import { MemoryReplica } from "./memory-replica.ts";
import { MemoryStore, type Saved } from "./memory-store.ts";
import type { SharedLog } from "./shared-log.ts";

/** Every node keeps its first disk. */
const INCARNATION = 1;

const NO_FAILOVER: Timelines = {
  current: FIRST_TIMELINE,
  clusterId: 1,
  enter: () => assert.fail("the small world has no failovers"),
  yieldTo: () => assert.fail("the small world has no failovers"),
  describeReplicas: () => "the small world has no failovers",
  describeLeft: () => [],
};

export interface MemoryHostContext {
  /** By group. It outlives the process. */
  readonly saved: Map<number, Saved>;
  /** Differs in each process of the node. */
  readonly life: number;
  /** Of all groups that any node has opened. */
  readonly logs: ReadonlyMap<number, SharedLog>;
  openLog(group: number, voterCount: number): SharedLog;
  /** Whether a fault refuses the request that has just arrived. */
  isRefusing(): boolean;
}

export class MemoryHost implements Host {
  readonly timelines = NO_FAILOVER;
  readonly replicas = new Map<number, MemoryReplica>();
  readonly #readTurns: ReadScheduler;
  readonly #options: HostOptions;
  readonly #context: MemoryHostContext;
  readonly #sender: Sender;
  readonly #callbacks = new CallbackQueue(() => this.#wake());
  readonly #wokenGroups = new Set<number>();
  #isTurnScheduled = false;
  /**
   * A queue that is full stays so until the next turn, and only that turn reports the refusal. The order of calls
   * relies on this, so a fault that refuses one request must also refuse those behind it.
   */
  #isRefusing = false;
  #isClosed = false;

  constructor(options: HostOptions, context: MemoryHostContext) {
    this.#options = options;
    this.#readTurns = new ReadScheduler(options.clock, options.limits.answerBytesPerTurn, () => this.#wake());
    this.#context = context;
    this.#sender = { node: options.id, incarnation: INCARNATION, life: context.life, unit: 0, unitAtStart: 0 };
    options.transport.open(
      (from, _group, message) => options.onRelay!(from, message as Relay),
      () => undefined,
    );
  }

  open(options: ReplicaOptions, done: Done<Replica>): void {
    this.#callbacks.add(() => this.#isClosed || done(null, this.#createReplica(options)), null, undefined);
  }

  #createReplica({ group, machine, members, observer }: ReplicaOptions): MemoryReplica {
    const { clock, limits, initialNodes, dataBytesMax } = this.#options;
    const { saved, openLog } = this.#context;
    if (!saved.has(group)) saved.set(group, { checkpoint: null });
    const nodes = members.voters.length === 0 ? initialNodes : members.voters.map(({ node }) => node);
    const voters = nodes.map((node) => ({ node, incarnation: INCARNATION, zone: 0 }));
    const replica = new MemoryReplica({
      sender: this.#sender,
      clock,
      limits,
      callbacks: this.#callbacks,
      readTurns: this.#readTurns,
      log: openLog(group, voters.length),
      store: new MemoryStore(machine, saved.get(group)!, clock, () => dataBytesMax!(0)),
      membership: { members: { ...members, voters }, slot: 0, floor: 0 },
      observer,
      isRefusing: () => (this.#isRefusing ||= this.#context.isRefusing()),
      wake: () => {
        this.#wokenGroups.add(group);
        this.#wake();
      },
    });
    this.replicas.set(group, replica);
    return replica;
  }

  supersede = (): never => assert.fail("the small world creates no group anew");

  storedGroups(): readonly StoredGroup[] {
    return [...this.#context.saved.keys()].map((group) => ({ group, hasLeft: false }));
  }

  status(): HostStatus {
    const { cluster, id, initialNodes } = this.#options;
    const running = initialNodes.filter((node) => node !== id && this.#context.logs.get(MAIN_GROUP)?.has(node));
    return {
      cluster,
      node: id,
      incarnation: INCARNATION,
      life: this.#context.life,
      state: this.#isClosed ? "closed" : "formed",
      missing: [],
      error: null,
      walUnit: 0,
      walBytes: 0,
      walBytesWritten: 0,
      diskFull: false,
      memoryFull: false,
      hasLostPromises: false,
      votesInNewGroups: true,
      shortage: "",
      faults: [],
      fetching: [],
      arriving: [],
      noSpaceAgeMs: Infinity,
      groups: [...this.replicas.keys()],
      failedGroups: [],
      differences: [],
      silences: running.map((node) => ({ node, silentMs: 0 })),
      turns: 0,
      groupVisits: 0,
      counters: {},
    };
  }

  relay(to: number, message: Relay): void {
    if (this.#isClosed) return;
    this.#options.transport.send(0, this.#sender, [to], message);
    this.#wake();
  }

  leaders(): ReadonlyMap<number, number> {
    const leaders = new Map<number, number>();
    for (const [group, log] of this.#context.logs) {
      // In place of heartbeats, a node without a replica asks the log.
      const { leader } = this.replicas.get(group) ?? log;
      if (leader !== 0) leaders.set(group, leader);
    }
    return leaders;
  }

  queuedBytes(node: number): number {
    return this.#options.transport.queuedBytes(node);
  }

  close(done: Done): void {
    this.#isClosed = true;
    for (const replica of this.replicas.values()) replica.close();
    this.#options.transport.close();
    this.#callbacks.add(done, null, undefined);
  }

  #wake(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    this.#options.clock.endOfTurn(this.#turn);
  }

  readonly #turn = (): void => {
    this.#isTurnScheduled = false;
    this.#isRefusing = false;
    this.#callbacks.isInTurn = true;
    const groups = [...this.#wokenGroups];
    this.#wokenGroups.clear();
    for (const group of groups) this.replicas.get(group)!.turn();
    this.#readTurns.endTurn();
    if (!this.#isClosed) this.#options.transport.endTurn();
    this.#callbacks.flush();
  };
}
