/**
 * Greedy callers offer several times what a cluster with default limits can take.
 *
 * 1. Clients flood one lock, and readers the leader. Then disks or links get slow, and a closed loop measures the capacity.
 * 2. The greedy callers offer a multiple of it in an open loop, for longer than the timeout of a call. A polite caller
 *    makes a few small calls. All hold a lock and a session. In some runs, the leader changes meanwhile.
 * 3. The load falls to a part of the capacity.
 * 4. The overload returns under random faults. These excuse everything but a wrong outcome.
 */
import { describeBreach, eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { runDensePhase } from "../dense.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { type Call, Caller, ledger } from "./caller.ts";
import { GreedyReaders } from "./greedy-readers.ts";
import { floodHotLock } from "./hot-lock.ts";

/** The speed of the bottleneck. Every byte costs CPU time, so it is as low as a real link may be. */
const BYTES_PER_MS = 1_000;
const CAPACITY = { callers: 8, ms: 1_500, callsMax: 500 };
/** Work counts in the last part, when the first calls are older than their timeout of 10 s. */
const OVERLOAD = { ms: 16_000, lateMs: 5_000, successShareMin: 0.7 };
const FALL = { load: 0.25, settleMs: 5_000, checkedMs: 1_500 };
const FAULTS_MS = 1_500;
const POLITE_GAP_MS = 250;
const FAR_RTT_MS = 200;
/** A change of leader excuses the calls that are open during this time. */
const CHANGE_MS = 2_000;

const POLITE: PromisedTime = { ms: 1_500, promise: "a polite caller waits for less than a second" };
const NORMAL: PromisedTime = { ms: 400, promise: "latencies are normal five seconds after an overload" };

/** Each slows down a part of the world, until the functions that it returns are called. */
const BOTTLENECKS: Readonly<Record<string, (cluster: VirtualCluster, greedy: readonly Caller[]) => (() => void)[]>> = {
  "slow disks": ({ nodes }) => nodes.map(({ disk }) => disk.limitWrites(BYTES_PER_MS)),
  "slow links": ({ nodes, network }) => nodes.map(({ address }) => network.limitBandwidth(address, BYTES_PER_MS)),
  "a slow uplink": ({ network }, greedy) =>
    greedy.map(({ client }) => network.limitBandwidth(client.address, BYTES_PER_MS)),
};

/** The runs take turns with these. A lone caller queues up behind itself, and a crowd at the leader. */
const SHAPES = [
  { bottleneck: "slow disks", greedy: 1 },
  { bottleneck: "slow links", greedy: 4 },
  { bottleneck: "slow disks", greedy: 32 },
  { bottleneck: "a slow uplink", greedy: 1 },
  { bottleneck: "slow links", greedy: 32 },
] as const;

const TWISTS = ["nothing", "a killed leader", "a transfer", "a far polite caller", "a far greedy caller"] as const;

export const overload: Scenario = {
  name: "overload",
  // Only sockets have a bandwidth.
  needsSockets: true,
  steps: [...STEPS_BY_PROTOCOL.log, "session renew", "session settle", "lock call"],
  // Every name starts with this, so all limits keep their defaults.
  keeps: [""],
  gapMs: 200,
  events: [
    ...Object.keys(BOTTLENECKS).map((name) => `overload of ${name}`),
    ...TWISTS.slice(1).map((name) => `overload with ${name}`),
    "overload of reads",
    "overload of one lock",
    "greedy call not applied",
    "greedy call of unknown outcome",
  ],
  async run(run) {
    const readers = new GreedyReaders(run);
    const cluster = await run.startCluster({ machines: [ledger, readers.machine] });
    await runDensePhase(run, cluster);
    await floodHotLock(run, cluster);
    await new Story(run, cluster).tell(readers);
  },
};

class Story {
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  readonly #bottleneck: string;
  readonly #twist: (typeof TWISTS)[number];
  /** The multiple of the capacity that the greedy callers offer together. */
  readonly #load: number;
  readonly #polite: Caller;
  readonly #greedy: readonly Caller[];
  readonly #all: readonly Caller[];
  #callsPerMs = 0;
  #change = { fromMs: 0, toMs: 0 };

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    const { turn } = run.plan;
    const { bottleneck, greedy } = SHAPES[turn % SHAPES.length]!;
    const random = run.random("overload");
    const bytes = random.pick([8, 16, 32]) * 1_024;
    this.#run = run;
    this.#cluster = cluster;
    this.#bottleneck = bottleneck;
    // The twists shift by one in each round of the shapes, so that all pairs meet.
    this.#twist = TWISTS[(turn + Math.floor(turn / SHAPES.length)) % TWISTS.length]!;
    this.#load = random.pick([3, 5, 10]);
    this.#polite = new Caller(run, cluster.connect(), 0, "polite", 0);
    this.#greedy = Array.from(
      { length: greedy },
      (_, index) => new Caller(run, cluster.connect(), index + 1, "greedy", bytes),
    );
    this.#all = [this.#polite, ...this.#greedy];
  }

  async tell(readers: GreedyReaders): Promise<void> {
    const [run, cluster] = [this.#run, this.#cluster];
    await Promise.all(this.#all.map((caller) => caller.hold()));
    await readers.flood(cluster, this.#all);
    const speedUps = BOTTLENECKS[this.#bottleneck]!(cluster, this.#greedy);
    await this.#measureCapacity();
    await this.#overloadAndFall();
    for (const call of this.#all.flatMap(({ calls }) => calls)) call.isOrdered = call.outcome !== null;

    cluster.clients.push(this.#polite.client, this.#greedy[0]!.client);
    await Promise.all([this.#offer(this.#load, FAULTS_MS), run.disturb({ ms: FAULTS_MS, clusters: [cluster] })]);
    for (const speedUp of speedUps) speedUp();
    await awaitRecovery(cluster);
    await this.#verify();
  }

  async #measureCapacity(): Promise<void> {
    const { world } = this.#run;
    const beganMs = world.nowMs;
    const repeat = async (_: unknown, index: number): Promise<void> => {
      const caller = this.#greedy[index % this.#greedy.length]!;
      while (world.nowMs < beganMs + CAPACITY.ms) {
        await caller.call();
        // Otherwise the run would take minutes, and gigabytes.
        if (caller.calls.length > CAPACITY.callsMax) throw new Error(`the rate is not limited by ${this.#bottleneck}`);
      }
    };
    await Promise.all(Array.from({ length: CAPACITY.callers }, repeat));
    this.#callsPerMs = this.#countSuccesses(beganMs) / (world.nowMs - beganMs);
  }

  async #overloadAndFall(): Promise<void> {
    const run = this.#run;
    const { world } = run;
    if (this.#far !== null) world.delay(this.#far.client, this.#cluster.nodes, FAR_RTT_MS / 2);
    const beganMs = world.nowMs;
    await Promise.all([this.#offer(this.#load, OVERLOAD.ms, () => this.#checkPolite(beganMs)), this.#changeLeader()]);
    this.#checkWork();
    const settledMs = world.nowMs + FALL.settleMs;
    await this.#offer(FALL.load, FALL.settleMs + FALL.checkedMs, () => {
      this.#checkPolite(beganMs);
      for (const caller of this.#all) this.#checkCalls("K15", caller, settledMs, NORMAL);
    });
    run.hit(`overload of ${this.#bottleneck}`);
    if (this.#twist !== "nothing") run.hit(`overload with ${this.#twist}`);
  }

  get #far(): Caller | null {
    if (this.#twist === "a far polite caller") return this.#polite;
    return this.#twist === "a far greedy caller" ? this.#greedy[0]! : null;
  }

  /** Lets all callers call for `ms`, in open loops. `check` runs before each polite call. */
  async #offer(load: number, ms: number, check?: () => void): Promise<void> {
    const { world } = this.#run;
    const endMs = world.nowMs + ms;
    const repeat = async (gapMs: number, act: (count: number) => void): Promise<void> => {
      for (let count = 0; world.nowMs < endMs; count++) {
        act(count);
        await world.sleep(gapMs);
      }
    };
    await Promise.all([
      repeat(1 / (load * this.#callsPerMs), (count) => this.#greedy[count % this.#greedy.length]!.begin()),
      repeat(POLITE_GAP_MS, () => {
        check?.();
        this.#polite.begin();
      }),
    ]);
  }

  /** The change ends before the part of the overload in which work counts. */
  async #changeLeader(): Promise<void> {
    if (this.#twist !== "a killed leader" && this.#twist !== "a transfer") return;
    const { world } = this.#run;
    const cluster = this.#cluster;
    await world.sleep(1_000 + this.#run.random("change").below(OVERLOAD.ms - OVERLOAD.lateMs - CHANGE_MS - 1_000));
    const leader = await cluster.leader();
    this.#change = { fromMs: world.nowMs, toMs: world.nowMs + CHANGE_MS };
    if (this.#twist === "a transfer") return cluster.changeMembers("transfer", cluster.others(leader)[0]!);
    leader.kill();
    await world.sleep(CHANGE_MS / 2);
    this.#run.spawn(leader.start());
  }

  #checkPolite(fromMs: number): void {
    for (const { name, loss } of this.#all) if (loss !== "") this.#fail("K12", `${name} has lost ${loss}`);
    this.#checkCalls("K13", this.#polite, fromMs, POLITE);
  }

  /** Fails unless each call since `fromMs` has succeeded within the bound, or still can. */
  #checkCalls(invariant: "K13" | "K15", caller: Caller, fromMs: number, bound: PromisedTime): void {
    const { nowMs } = this.#run.world;
    const limit = { ...bound, ms: bound.ms + (caller === this.#far ? FAR_RTT_MS : 0) };
    const waitedMs = ({ beganMs, endedMs }: Call): number => {
      const untilMs = Math.min(nowMs, endedMs);
      const isExcused = beganMs < this.#change.toMs && untilMs > this.#change.fromMs;
      return untilMs - (isExcused ? this.#change.toMs : beganMs);
    };
    for (const [index, call] of caller.calls.entries()) {
      if (call.beganMs < fromMs) continue;
      const what = (): string => `call ${index} of ${caller.name}, begun at ${Math.round(call.beganMs)} ms,`;
      if (call.outcome !== null && call.outcome !== "ok") this.#fail(invariant, `${what()} failed as ${call.outcome}`);
      else if (waitedMs(call) > limit.ms) this.#fail(invariant, `${what()} is ${describeBreach(limit)}`);
    }
  }

  #checkWork(): void {
    const successes = this.#countSuccesses(this.#run.world.nowMs - OVERLOAD.lateMs);
    const possible = Math.round(this.#callsPerMs * OVERLOAD.lateMs);
    if (successes < OVERLOAD.successShareMin * possible)
      this.#fail("K14", `in the last ${OVERLOAD.lateMs} ms, ${successes} calls succeeded, but ${possible} could have`);
  }

  #countSuccesses(fromMs: number): number {
    const calls = this.#greedy.flatMap((caller) => caller.calls);
    return calls.filter(({ outcome, endedMs }) => outcome === "ok" && endedMs >= fromMs).length;
  }

  #fail(invariant: "K12" | "K13" | "K14" | "K15", what: string): void {
    const load = `${this.#greedy.length} greedy callers offer ${this.#load} times the capacity of ${this.#bottleneck}`;
    this.#run.fail(invariant, `${what} (${load}${this.#twist === "nothing" ? "" : `, with ${this.#twist}`})`);
  }

  async #verify(): Promise<void> {
    const run = this.#run;
    await eventually(run.world, "K1", () => {
      const waiting = this.#all.find(({ calls }) => calls.some(({ outcome }) => outcome === null));
      return waiting && `a call of ${waiting.name} does not end`;
    });
    const state = await this.#cluster.connect().machine(ledger).read(null, PATIENT);
    for (const caller of this.#all) caller.verify(state);
    const outcomes = new Set(this.#greedy.flatMap(({ calls }) => calls.map(({ outcome }) => outcome)));
    if (outcomes.has("not-applied")) run.hit("greedy call not applied");
    if (outcomes.has("unknown")) run.hit("greedy call of unknown outcome");
  }
}
