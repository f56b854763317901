/**
 * One process of a service that embeds a node. It has what `createNode` returns: a client, `local` and `members`. They
 * run on the clock of the node's process, so they pause and die with it. The client reaches even its own node by a socket.
 */
import { type Clock, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import { type ClusterMembers, createClusterMembers, type LocalState, openLocalState } from "@quorate/cluster";
import type { Replica } from "@quorate/log";
import type { CallOptions } from "@quorate/machine";
import { connectFrom, type Quorate } from "@quorate/sdk";
import { limitsOfPart } from "../../../world/facts/low-limits.ts";
import type { NodeProcess } from "../../../world/node-process.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt } from "../workloads/workload.ts";
import { type Chain, chain, type ChainHistory } from "./chain.ts";

const PAUSE_MS = 400;
const TIMEOUTS_MS = [70, 300, 3_000];

export const LOCAL_EVENTS: readonly string[] = [
  "local state opened after a restart",
  "local state lacked an acknowledged write",
  "local state refused in a reducer",
  "local state refused on a removed node",
  "barrier passed on a follower that was behind",
  "barrier failed",
  "subscriber told a state",
  "subscriber told that the state is unreadable",
  "subscription ended",
];

interface Subscription {
  /** The length of the last state that the listener got; null before the first. */
  told: number | "unreadable" | null;
  readonly end: () => void;
}

export class Instance {
  readonly node: VirtualNode;
  readonly members: ClusterMembers;
  readonly #run: ScenarioRun;
  readonly #history: ChainHistory;
  readonly #running: NodeProcess;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #name: string;
  readonly #quorate: Quorate;
  #local: LocalState<Chain> | null = null;
  #subscription: Subscription | null = null;
  /** The length of the last state that this process has seen in any way. */
  #seenLength = 0;

  /** `node` must serve. */
  constructor(run: ScenarioRun, cluster: VirtualCluster, node: VirtualNode, history: ChainHistory) {
    const running = node.running!;
    const { process } = running;
    const { clock } = process;
    this.node = node;
    this.#run = run;
    this.#history = history;
    this.#running = running;
    this.#replica = node.replica()!;
    this.#clock = clock;
    this.#name = `process ${node.startCount} of node ${node.id}`;
    const quorate = connectFrom(
      {
        clock,
        createDial: () => run.world.createDial(node, process),
        seed: run.random(`client of ${this.#name}`).below(2 ** 32),
        owner: this.#name,
        staysAtOneNode: false,
        limits: limitsOfPart("client", run.world.lowLimits),
      },
      { endpoints: [...new Set([node, ...cluster.initialNodes])].map(({ endpoint }) => endpoint) },
    );
    this.#quorate = quorate;
    // The death of the process ends its calls.
    const ended = new AbortController().signal;
    this.members = createClusterMembers({ quorate, clock, self: node.id, ended, warn: () => undefined });
    run.spawn(this.#follow());
    run.spawn(this.#repeat("writes", (random) => this.#write(random)));
    run.spawn(this.#repeat("barriers", (random) => this.#passBarrier({ timeoutMs: random.pick(TIMEOUTS_MS) })));
    run.spawn(this.#repeat("reads", (random) => this.#readOrResubscribe(random)));
  }

  get isAlive(): boolean {
    return this.#running.process.isAlive;
  }

  /** Runs `work` in this process. Resolves with null if the process dies first. */
  within<T>(work: () => Promise<T>): Promise<T | null> {
    const { process } = this.#running;
    return new Promise((resolve, reject) => {
      const onDeath = (): void => resolve(null);
      const stopWaiting = process.whenEnded(onDeath);
      process.enter(() => void work().then(resolve, reject).finally(stopWaiting), onDeath);
    });
  }

  /**
   * Reads the local state from within this node's reducer. In a dry run the state is consistent, but while a batch is
   * being applied, the node must refuse the read instead of showing a part of the batch.
   */
  readInReducer(): void {
    if (this.#local !== null && this.#read(this.#local) === null) this.#run.hit("local state refused in a reducer");
  }

  /** Says what the subscriber has not been told; empty if it knows all acknowledged writes. */
  findUntold(): string {
    const told = this.#subscription?.told ?? "nothing";
    const { confirmedLength } = this.#history;
    if (typeof told === "number" && told >= confirmedLength) return "";
    return `the subscriber of ${this.#name} was last told ${told}, and the chain has ${confirmedLength} commands`;
  }

  /** Says what is missing if the node knows of its removal: `state` must throw, and the subscriber must learn that. */
  findUntoldRemoval(): string {
    if (this.#local === null || !this.#isRemoved) return "";
    this.#read(this.#local);
    return this.#subscription!.told === "unreadable" ? "" : `the subscriber of ${this.#name} is unaware of its removal`;
  }

  get #isRemoved(): boolean {
    return this.#replica.state().role === "removed";
  }

  /** Opens the local state as soon as the node allows it, and subscribes. */
  async #follow(): Promise<void> {
    const run = this.#run;
    const onError = (error: QuorateError): void => run.fail("X1", error.message);
    const node = {
      clock: this.#clock,
      replica: this.#replica,
      machines: this.#running.node.machines.definitions,
      onError,
    };
    for (; this.#local === null; await pause(this.#clock, PAUSE_MS)) {
      const lengthMin = this.#history.confirmedLength;
      const { value: local } = await attempt(() => openLocalState<Chain>(node, chain));
      if (local === undefined) continue;
      this.#local = local;
      this.#readAfterBarrier(local, lengthMin);
      this.#subscribe(local);
      if (this.node.startCount > 1) run.hit("local state opened after a restart");
    }
  }

  /** Takes steps while faults strike. In between, the chain rests, so that a lost notification shows. */
  async #repeat(purpose: string, step: (random: Random) => Promise<void> | void): Promise<void> {
    const random = this.#run.random(`${purpose} of ${this.#name}`);
    for (;;) {
      await pause(this.#clock, 1 + random.below(PAUSE_MS));
      if (this.#run.world.areFaultsActive) await step(random);
    }
  }

  async #write(random: Random): Promise<void> {
    const options = { timeoutMs: random.pick(TIMEOUTS_MS) };
    const append = (): Promise<boolean> => this.#history.append((id) => this.#quorate.machine(chain).call(id, options));
    // Commands that leave together often share a batch.
    const results = await Promise.all(Array.from({ length: random.pick([1, 1, 1, 3]) }, append));
    for (const isDone of results) this.#run.countCall("embedded", isDone);
    // A follower is most often behind right after its own write.
    if (results.includes(true) && random.below(2) === 0) await this.#passBarrier(options);
  }

  async #passBarrier(options: CallOptions): Promise<void> {
    const local = this.#local;
    if (local === null) return;
    const lengthMin = this.#history.confirmedLength;
    const wasBehind = (this.#read(local)?.length ?? Infinity) < lengthMin;
    if (wasBehind) this.#run.hit("local state lacked an acknowledged write");
    const { outcome } = await attempt(() => local.barrier(options));
    this.#run.countCall("embedded", outcome === "ok");
    if (outcome !== "ok") return this.#run.hit("barrier failed");
    this.#readAfterBarrier(local, lengthMin);
    if (wasBehind) this.#run.hit("barrier passed on a follower that was behind");
  }

  #readAfterBarrier(local: LocalState<Chain>, lengthMin: number): void {
    const length = this.#read(local)?.length;
    if (length === undefined) return;
    if (length < lengthMin)
      this.#run.fail("V18", `${this.#name} has ${length} commands after a barrier that began at ${lengthMin}`);
    this.#history.confirm(length);
  }

  #readOrResubscribe(random: Random): void {
    if (this.#local === null) return;
    if (random.below(10) > 0) return void this.#read(this.#local);
    this.#subscription!.end();
    this.#run.hit("subscription ended");
    this.#subscribe(this.#local);
  }

  /** Returns null if the node refuses. */
  #read(local: LocalState<Chain>): Chain | null {
    const isRemoved = this.#isRemoved;
    let state: Chain;
    try {
      state = local.state;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (isRemoved) this.#run.hit("local state refused on a removed node");
      return null;
    }
    if (isRemoved) this.#run.fail("V17", `${this.#name} shows a local state, but knows that it is not a member`);
    this.#see(state);
    return state;
  }

  #see(state: Chain): void {
    if (state.length < this.#seenLength)
      this.#run.fail(
        "V17",
        `the state of ${this.#name} went back from ${this.#seenLength} to ${state.length} commands`,
      );
    if (!Object.isFrozen(state)) this.#run.fail("V17", `${this.#name} has got a state that is not frozen`);
    this.#seenLength = state.length;
    this.#history.see(this.#name, state);
    this.#history.seeAfterSlot(this.#name, state, this.#replica.state().appliedTo);
  }

  #subscribe(local: LocalState<Chain>): void {
    const run = this.#run;
    const tell = (told: Subscription["told"]): void => {
      if (this.#subscription !== subscription) run.fail("V19", `an ended subscription of ${this.#name} was called`);
      subscription.told = told;
    };
    const listener = (state: Chain): void => {
      this.#see(state);
      tell(state.length);
      run.hit("subscriber told a state");
    };
    const onUnreadable = (): void => {
      tell("unreadable");
      run.hit("subscriber told that the state is unreadable");
    };
    const subscription: Subscription = { told: null, end: local.subscribe(listener, onUnreadable) };
    this.#subscription = subscription;
  }
}
