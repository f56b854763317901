/** The client's own calls, reads and watches, mostly through nodes that do not lead. `relays/` says what must hold. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { LOG_FAULTS } from "./harness/program.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { Calls, COMMAND_BYTES_MAX, type Wish } from "./relays/calls.ts";
import { HEAD_BYTES, JOURNAL, journalMachine, pack, unpack } from "./relays/journal.ts";
import { KeyedCalls } from "./relays/keyed-calls.ts";
import { type Limit, Scene, SESSION_TTL_MS } from "./relays/scene.ts";
import { Watches } from "./relays/watches.ts";

const REQUEST_BYTES_MAX = 1_024;
const LIMITS = {
  "client.windowMax": [1, 2, 4],
  "client.waitingMax": [3],
  "client.requestBytesMax": [REQUEST_BYTES_MAX],
  "client.outcomesMax": [1],
  "client.watchWindowBytes": [30, 256, 256, 1_500],
  "log.batchBytesMax": [250],
  "port.inFlightBytesMax": [400],
  "port.pullBytes": [1, 64],
  "port.relayedEventBytesMax": [100, 1_500],
  "relays.windowBytes": [30, 256, 256, 1_500],
  "relays.unansweredBytesMax": [30, 400],
  "relays.queuedBytesMax": [300],
  "session.unreleasedBytesMax": [300, 1_500],
  "session.resultsMax": [3, 6],
};
const BURST_LIMITS = { "session.unreleasedBytesMax": 300, "log.waitingCommandsMax": 2 };
/** The conditions that concern runs (rule 77), by the names under which the world counts them. */
const RUN_CONDITIONS = {
  "call of a run got MACHINE_FAULT": "a machine throws within a run",
  "call of a run got OVERLOADED": "the log refuses a call of a run",
  "call of a run got NO_LEADER": "a run loses its leader",
  "call of a declined run got OVERLOADED": "a leader declines a run, and refuses a call of it",
  "run split over batches": "a run is split over batches",
};

const often = <T>(count: number, value: T): T[] => Array<T>(count).fill(value);
const size = fc.constantFrom(...often(4, HEAD_BYTES), 100, 100, 300);
const limit = {
  timeoutMs: fc.constantFrom(...often(8, 0), undefined, 1, 3, 8, 15, 60),
  abortMs: fc.constantFrom(...often(12, undefined), -1, 0, 2, 5, 10, 40),
};
const wish = fc.record<Wish>({
  ...limit,
  bytes: fc.oneof(
    { weight: 12, arbitrary: size },
    { weight: 1, arbitrary: fc.constantFrom(...[REQUEST_BYTES_MAX, COMMAND_BYTES_MAX].flatMap((n) => [n, n + 1])) },
  ),
  resultBytes: size,
  throws: fc.constantFrom(...often(15, false), true),
  settleMs: fc.constantFrom(0, 0, 50),
});
const wishes = fc.array(wish, { minLength: 1, maxLength: 8, size: "max" });
const reading = fc.record({
  ...limit,
  level: fc.constantFrom("linearizable", "lease", "session", "session", "stale"),
  at: fc.constantFrom(0, 0, 0, 0, 0, 1),
  answerBytes: size,
});
const readings = fc.array(reading, { minLength: 1, maxLength: 4 });
const watching = [
  fc.constantFrom(0, 0, 4, 40),
  fc.constantFrom(false, false, false, true),
  fc.constantFrom(0, 0, 0, 3),
];
const gapMs = fc.constantFrom(0, 0, 0, 0.5, 3);

const PLAIN_WISH: Wish = {
  timeoutMs: 0,
  abortMs: undefined,
  bytes: HEAD_BYTES,
  resultBytes: HEAD_BYTES,
  throws: false,
  settleMs: 0,
};
/** A fault of the logs or links, with its arguments. */
const strike = fc.oneof(
  ...["changeLeader", "changeLeader", "loseRelays", "garbleRelays", "refuse", "slowLog"].map((name) =>
    fc.tuple(fc.constant(name), ...(LOG_FAULTS[name]!.slice(1) as fc.Arbitrary<unknown>[])),
  ),
  fc.tuple(fc.constant("loseRelays"), fc.nat(2), fc.boolean(), fc.constantFrom(1, 3)),
);

const COMMANDS = {
  call: [7, wishes, gapMs],
  callAmidFault: [8, wishes, fc.constantFrom(0, 0.5, 1, 2, 3), strike, wishes, gapMs],
  burst: [7, fc.constantFrom(12, 30), fc.integer({ min: 2, max: 5 }), fc.record(limit), size, gapMs],
  resetAmidBurst: [3, fc.constantFrom(4, 12), size, fc.constantFrom(0, 0.5, 1, 3), wishes],
  returnFromRelay: [1, fc.constantFrom(20, 120)],
  read: [5, readings],
  callAndRead: [3, wish, readings],
  watch: [3, ...watching],
  stopWatch: [1, fc.nat(3)],
  fallBehind: [4, fc.constantFrom(60, 200), wish, readings, ...watching],
  putKeyed: [1, fc.array(fc.record(limit), { minLength: 2, maxLength: 4 }), fc.constantFrom("session", "linearizable")],
  blockLeader: [2, fc.constantFrom(150, 600, 1_500, Infinity), fc.boolean()],
  pause: [3, fc.constantFrom(5, 30, 150, 1_400)],
  freeze: [1, fc.constantFrom(2_000, 3_500), wishes, wishes],
  close: [1],
} as const;

class RelaysModel {
  readonly #run: Run;
  #scene!: Scene;
  #calls!: Calls;
  #watches!: Watches;
  #keyedCalls!: KeyedCalls;

  /** Must be called before the nodes start. */
  constructor(run: Run) {
    this.#run = run;
    for (const node of run.cluster.nodes) {
      const journal = journalMachine({
        applied: (...step) => this.#calls.applied(...step),
        sessionEnded: (session) => this.#calls?.sessionEnded(session),
        watching: (id) => this.#watches.watching(node, id),
      });
      node.configure({ machines: [journal] });
    }
  }

  start(): this {
    this.#scene = new Scene(this.#run);
    this.#calls = new Calls(this.#scene);
    this.#watches = new Watches(this.#scene);
    this.#keyedCalls = new KeyedCalls(this.#scene);
    this.#run.world.record((packet) => {
      if (packet.kind !== "peer") for (const judge of [this.#calls, this.#watches]) judge.observe(packet);
      return false;
    });
    return this;
  }

  /** The caller awaits none of the calls. */
  async call(caller: Caller, wishes: readonly Wish[], gapMs = 0): Promise<void> {
    for (const wish of wishes) {
      this.#run.spawn(this.#calls.make(caller, wish));
      if (gapMs > 0) await caller.sleep(gapMs);
    }
  }

  /** Fills each window. Every `nth` call has a limit, and the commands that settle it exceed the window. */
  async burst(caller: Caller, count: number, nth: number, limit: Limit, resultBytes: number, gapMs: number) {
    await this.#calls.make(caller, PLAIN_WISH);
    const wishOf = (index: number): Wish => ({ ...PLAIN_WISH, resultBytes, ...(index % nth === 0 && limit) });
    await this.call(
      caller,
      Array.from({ length: count }, (_, index) => wishOf(index)),
      gapMs / 10,
    );
  }

  /** A fault at a random moment seldom meets calls on their way. The first call opens the session and the links. */
  async callAmidFault(caller: Caller, before: readonly Wish[], afterMs: number, [fault, ...parameters], after, gapMs) {
    await this.#calls.make(caller, PLAIN_WISH);
    await this.call(caller, before, gapMs);
    await caller.sleep(afterMs);
    this.#run.small![fault](...parameters);
    await this.call(caller, after, gapMs);
  }

  /** The connections break while a run is on its way, or undecided. Its retries must stay ahead of later calls. */
  async resetAmidBurst(caller: Caller, count: number, bytes: number, afterMs: number, after: readonly Wish[]) {
    await this.#calls.make(caller, PLAIN_WISH);
    this.#run.small!.slowLog(0, 10);
    await this.call(caller, often(count, { ...PLAIN_WISH, bytes }));
    await caller.sleep(afterMs);
    this.#scene.patience.excuse(caller.client, 0);
    this.#run.world.resetConnections(caller.client);
    await this.call(caller, after);
  }

  /** The connection breaks after the log has applied a call, so the client sends it again. */
  async loseReply(caller: Caller): Promise<void> {
    const { world } = this.#run;
    await this.#calls.make(caller, PLAIN_WISH);
    this.#scene.patience.excuse(caller.client, 0);
    const replies = world.drop(({ kind, to }) => kind === "reply" && to === caller.client);
    const appliedCount = this.#scene.entries.length;
    const call = this.#calls.make(caller, PLAIN_WISH);
    await world.until(() => this.#scene.entries.length > appliedCount && replies.packets.length > 0);
    replies.end();
    world.resetConnections(caller.client);
    await call;
  }

  /** The client gives up on the leader between two calls, which then reach a follower together. */
  async beginToRelay(caller: Caller): Promise<void> {
    const { world, cluster, small } = this.#run;
    await this.#calls.make(caller, PLAIN_WISH);
    this.#scene.patience.excuse(caller.client, 2_000);
    const heal = world.cut(caller.client, cluster.node(small!.leaderOf(1)));
    world.resetConnections(caller.client);
    const first = this.#calls.make(caller, PLAIN_WISH);
    // The leader counts as unreachable after 1,500 ms.
    await world.sleep(1_300);
    const requests = world.hold(({ kind, from }) => kind === "request" && from === caller.client);
    await world.sleep(210);
    assert.ok(requests.packets.length > 0, "no retry of the first call is on its way");
    const second = this.#calls.make(caller, PLAIN_WISH);
    await world.sleep(1);
    requests.end();
    await Promise.all([first, second]);
    heal();
  }

  /** The leader can be reached again while calls are on their slow way through a relay. Later ones must not overtake. */
  async returnFromRelay(caller: Caller, latencyMs: number): Promise<void> {
    const { world, cluster, small } = this.#run;
    const leader = cluster.nodes[small!.leaderOf(1) - 1];
    if (leader === undefined || this.#scene.walled.size > 0) return;
    this.#scene.patience.excuse(caller.client, 2_000);
    const heal = world.cut(caller.client, leader);
    world.resetConnections(caller.client);
    const relayed = this.#calls.make(caller, PLAIN_WISH);
    this.#run.spawn(relayed);
    await Promise.race([relayed, world.sleep(1_500)]);
    heal();
    const slowMs = 600;
    world.time.after(slowMs, world.delay(cluster.others(leader), leader, latencyMs, { isOneWay: true }));
    small!.noteTrouble(slowMs + latencyMs);
    await this.call(caller, often(10, PLAIN_WISH), slowMs / 10);
  }

  read(caller: Caller, readings): void {
    for (const reading of readings) this.#run.spawn(this.#read(caller, reading));
  }

  callAndRead(caller: Caller, wish: Wish, readings): void {
    this.#run.spawn(this.#calls.make(caller, wish).then(() => this.read(caller, readings)));
  }

  watch(caller: Caller, readerMs: number, newestOnly: boolean, leavesAfter: number): void {
    this.#run.spawn(this.#watches.start(caller, readerMs, newestOnly, leavesAfter));
  }

  stopWatch(_caller: Caller, choice: number): void {
    this.#watches.stop(choice);
  }

  /** A node relays reads and watches only if it lacks what the client has seen. So all followers lag behind a call. */
  async fallBehind(caller: Caller, ms: number, wish: Wish, readings, ...watching: [number, boolean, number]) {
    const { small, cluster } = this.#run;
    for (const { id } of cluster.nodes) if (id !== small!.leaderOf(1)) small!.lag(id - 1, ms, false);
    const afterCall = (): void => {
      this.read(caller, readings);
      this.watch(caller, ...watching);
    };
    this.#run.spawn(this.#calls.make(caller, wish).then(afterCall));
    await caller.sleep(ms / 2);
  }

  putKeyed(caller: Caller, limits: readonly Limit[], level: string): void {
    for (const [index, limit] of limits.entries())
      this.#run.spawn(this.#keyedCalls.put(caller, `t${index}`, limit, level));
  }

  /** A firewall stands between the caller and the present leader. The client must then find a relay by itself. */
  blockLeader(caller: Caller, ms: number, resets: boolean): void {
    const { world, cluster, small } = this.#run;
    const { walled, patience } = this.#scene;
    const leader = cluster.nodes[small!.leaderOf(1) - 1];
    const hasChoice = caller.client.client.endpoints().length > 1;
    if (leader === undefined || walled.has(caller) || (ms === Infinity && !hasChoice)) return;
    const heal = world.cut(caller.client, leader);
    if (resets) world.resetConnections(caller.client);
    if (ms === Infinity) return void walled.add(caller);
    patience.excuse(caller.client, ms);
    world.time.after(ms, heal);
  }

  pause = (caller: Caller, ms: number) => caller.sleep(ms);

  /** The process stalls between two bursts, for about as long as its session lasts. */
  async freeze(caller: Caller, ms: number, before: readonly Wish[], after: readonly Wish[]): Promise<void> {
    const { process } = caller.client;
    await this.call(caller, before, 0.5);
    process.stop();
    await this.#run.world.sleep(ms);
    process.resume();
    await caller.sleep(0);
    await this.call(caller, after);
  }

  async close(caller: Caller): Promise<void> {
    caller.isClosed = true;
    await caller.shield(async () => {
      await caller.client.close();
      const lane = this.#run.callers.indexOf(caller);
      this.#run.callers[lane] = this.#run.createCaller(lane);
    });
  }

  async end(): Promise<void> {
    const { patience, run } = this.#scene;
    await patience.until("all calls end", () => this.#calls.areOver && this.#keyedCalls.areOver, 20_000);
    await patience.end();
    this.#calls.judgeOrder();
    for (const [event, condition] of Object.entries(RUN_CONDITIONS))
      if (run.world.coverage.count(event) > 0) run.hit(condition);
    await this.#watches.end();
    await this.#keyedCalls.judgeVersions(run.rival);
  }

  async #read(caller: Caller, { level, at, answerBytes, ...limit }): Promise<void> {
    const scene = this.#scene;
    const id = scene.nextId();
    const what = `read ${id} of level ${level}`;
    const floor = { session: scene.countAt(scene.seenBy(caller)), stale: 0 }[level] ?? scene.entries.length;
    const canChoose = caller.client.client.endpoints().length > 1 && scene.walled.size === 0;
    // Only this node may answer, and a firewall may come between them for good.
    const place = at > 0 && canChoose ? { at, timeoutMs: limit.timeoutMs || 500 } : {};
    const send = (options) =>
      caller.client.client.read(JOURNAL, pack([id, answerBytes]), { ...options, level, ...place });
    const { value, error, isExplained } = await scene.request(caller, what, { ...limit, ...place } as Limit, send);
    if (error !== null) {
      if (!isExplained) throw error;
      return assert.equal(error.outcome, "not-applied");
    }
    const [, count] = unpack(value.bytes);
    assert.deepEqual(new Uint8Array(value.bytes), pack([id, scene.countAt(value.revision)], answerBytes));
    assert.ok(count >= floor, `${what} sees ${count} entries, not ${floor}`);
    scene.noteSeen(caller, value.revision);
  }
}

testModel("calls, reads and watches keep their promises through relays", {
  runs: 0,
  small: {
    runs: 25,
    quickRuns: 3,
    nodes: [3, 3, 3, 3, 4, 1],
    routes: ["direct", "direct", "relayed", 0, 1, 2, 0, 1],
    stepsMax: 24,
  },
  commands: COMMANDS,
  conditions: [
    "a call is relayed",
    "a watch is relayed",
    "a relay gets no answer",
    "a relay is full",
    "the log refuses a call behind a refused one",
    "the window of a watch is full",
    "an unknown outcome is settled as applied",
    "an unknown outcome is settled as not-applied",
    ...Object.values(RUN_CONDITIONS),
  ],
  examples: {
    "a reply is lost": { commands: [["loseReply"]] },
    "a connection breaks amid a run": { commands: [["resetAmidBurst", 12, 100, 3, often(3, PLAIN_WISH)]] },
    "a run exceeds a batch": {
      limits: { "log.batchBytesMax": 250 },
      commands: [["resetAmidBurst", 3, 100, 30, []]],
    },
    "the client begins to use a relay between two calls": { nodes: 3, commands: [["beginToRelay"]] },
    "both the leader and the log refuse a relayed burst": {
      seed: 336_400_072,
      nodes: 3,
      routes: [0],
      limits: BURST_LIMITS,
      commands: [["burst", 30, 4, {}, 300, 0]],
    },
    "the leader changes amid such a burst": {
      seed: 1_567_207_277,
      nodes: 3,
      routes: [2],
      limits: BURST_LIMITS,
      commands: [
        [
          "callAmidFault",
          often(30, { ...PLAIN_WISH, resultBytes: 300 }),
          3,
          ["changeLeader", 3, 2, 0, 0, 0, 30],
          [],
          0,
        ],
      ],
    },
  },
  limits: LIMITS,
  // A follower that lags gives up soon, and relays.
  cluster: { limits: { commandBytesMax: COMMAND_BYTES_MAX, staleWaitMs: 10, readWaitMs: 40 } },
  client: { sessionTtlMs: SESSION_TTL_MS },
  prepare: (run) => new RelaysModel(run),
  start: (_run, model) => (model as RelaysModel).start(),
});
