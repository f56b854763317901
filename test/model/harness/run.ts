/** Runs one program on real nodes and clients in virtual time. */
import assert from "node:assert/strict";
import { MemoryDisk } from "@quorate/log";
import { ALL_KEYS, FIRST_KEYED_GROUP, KEYSPACE_MACHINE, positionBound, spanOfPrefix } from "@quorate/ranges";
import type { ConnectOptions } from "@quorate/sdk";
import { replaceFile } from "../../../packages/log/src/disk/whole-file.ts";
import { encodeIdleTimes, IDLE_TIMES_FILE } from "../../../packages/log/src/host/idle-times-file.ts";
import { setKnobs } from "../../../sim/src/world/facts/data-limits.ts";
import { StateChecks } from "../../../sim/src/campaign/invariants/state-checks.ts";
import { Handovers } from "../../../sim/src/campaign/scenarios/mix/handovers.ts";
import { Random } from "../../../sim/src/world/facts/random.ts";
import type { Target } from "../../../sim/src/campaign/scenarios/workloads/workload.ts";
import {
  type ClusterOptions,
  type VirtualClient,
  VirtualCluster,
  type VirtualNode,
  VirtualWorld,
} from "../../cluster/virtual-cluster.ts";
import { SmallWorld } from "../small-world/small-world.ts";
import type { Conditions } from "./conditions.ts";
import type { Interfaces } from "./interfaces.ts";
import { FAULTS, isFault, LOG_FAULTS, type Program, type Step } from "./program.ts";
import { errorOf } from "./time-bounds.ts";

/** A process that runs commands, one after the other. If it vanishes, a new one takes its lane. */
export class Caller {
  readonly client: VirtualClient;
  /** Set by a model that closes the client. */
  isClosed = false;
  #shields = 0;

  constructor(client: VirtualClient) {
    this.client = client;
  }

  get isShielded(): boolean {
    return this.#shields > 0;
  }

  /** Waits by the clock of the process: longer if that stalls, and for ever if it vanishes. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.client.process.clock.after(ms, resolve));
  }

  /** The process does not vanish during `work`. For a single request, which a cluster finishes without its caller. */
  async shield<T>(work: () => Promise<T>): Promise<T> {
    this.#shields += 1;
    return work().finally(() => (this.#shields -= 1));
  }
}

/** The model of one run. Each command is a method, which gets the caller and the arguments, and returns its answer. */
export interface Model {
  /** Called after a caller has vanished. Its command never ends. */
  vanished?(caller: Caller): void;
  /** Called after the last step, with all nodes up. */
  end(): Promise<void> | void;
}

/** A cluster with its surroundings, such as a second site and an arbiter. */
interface Layout {
  readonly cluster: VirtualCluster;
  start(): Promise<unknown>;
}

export interface Component {
  /** The default is true. A twin follows one log, so it cannot judge a group whose log forks in a failover. */
  readonly hasTwins?: boolean;
  /** Replaces the plain cluster. */
  layout?(world: VirtualWorld, nodes: number): Layout;
  /** Called before the nodes start, to configure them. `start` gets the result. */
  prepare?(run: Run): unknown;
  start(run: Run, prepared: unknown): Model | Promise<Model>;
  /** Such as `machines`. There are two keyed groups by default. */
  readonly cluster?: ClusterOptions;
  readonly client?: Partial<ConnectOptions>;
  /** The keys that moves take to other groups. */
  readonly targets?: readonly Target[];
  /** The log time of each keyed group at the start, as if they were created far apart. The default is 0. */
  readonly agesMs?: readonly number[];
}

/** A step waits this long for its lane. Then it is queued there, since a later step may be what the lane waits for. */
const LANE_WAIT_MS = 100;
/** A twin is restored from a snapshot after about so many batches. */
const TWIN_BATCHES = 6;
/** A twin costs as much as the rest of a small program, so only one of so many has twins. */
const SMALL_TWINS_ONE_IN = 4;
/**
 * A power cut may leave a block unreadable. By default, a starting node retries it for as long as a call's whole timeout, but
 * the faults of a program must be short.
 */
const READ_RETRY_MS = 50;
/** All steps must have ended by then. */
const LIMIT_MS = 600_000;

export class Run {
  readonly world: VirtualWorld;
  readonly cluster: VirtualCluster;
  readonly layout: Layout | undefined;
  /** The logs and their faults; null if the program runs on whole nodes. */
  readonly small: SmallWorld | null;
  /** Whether only one step runs at a time. The answers must then not depend on limits, faults or delays. */
  readonly isSerial: boolean;
  /** Whether the program has any fault. Without one, a model can demand tight times. */
  readonly hasFaults: boolean;
  /** See {@link Interfaces.cover}. */
  readonly cover: Interfaces["cover"];
  /** Records that one of the model's rare `conditions` holds. Call it where the state is observed, not attempted. */
  readonly hit: (condition: string) => void;
  /** Those that have not vanished, by lane. */
  readonly callers: Caller[] = [];
  /** The slices that have changed their group. */
  moveCount = 0;
  longestMoveMs = 0;
  readonly #program: Program;
  readonly #component: Component;
  readonly #answers: unknown[] = [];
  /** The last step of each lane of callers, and of the lanes `restart` and `move`. */
  readonly #lanes = new Map<number | string, Promise<void>>();
  #isCompared = true;
  #rival: Caller | undefined;
  #model!: Model;
  #fail!: (error: unknown) => void;

  constructor(program: Program, component: Component, interfaces: Interfaces, conditions: Conditions) {
    this.#program = program;
    this.#component = component;
    this.isSerial = program.callers === 1;
    this.hasFaults = program.steps.some(isFault);
    this.cover = interfaces.cover.bind(interfaces);
    this.hit = conditions.beginRun();
    this.world = new VirtualWorld({ seed: program.seed, limitMs: LIMIT_MS });
    this.world.lowLimits = program.limits;
    this.layout = component.layout?.(this.world, program.nodes);
    const options = { nodes: program.nodes, ...component.cluster };
    this.small = program.world === "small" ? new SmallWorld(this.world, options, component.agesMs) : null;
    this.cluster = (this.layout ?? this.small)?.cluster ?? new VirtualCluster(this.world, options);
  }

  /** Returns the answers of the commands, in the order of the steps. */
  async execute(): Promise<unknown[]> {
    const failure = new Promise<never>((_, reject) => (this.#fail = reject));
    this.world.time.onError = this.#fail;
    this.world.onViolation = () => this.#fail(errorOf(this.world.violation!));
    const resetKnobs = setKnobs(this.#program.limits);
    try {
      await Promise.race([this.#runSteps(), failure]);
      return this.#answers;
    } finally {
      resetKnobs();
      this.world.close();
    }
  }

  /** Starts a client that no fault hits. */
  connect(options: Partial<ConnectOptions> = {}): VirtualClient {
    return this.cluster.connect({ ...this.#component.client, ...options });
  }

  /** Starts a process for a lane, with the route of that lane. */
  createCaller(lane: number): Caller {
    const { nodes } = this.cluster;
    const route = nodes.length === 1 ? "direct" : (this.#program.routes[lane] ?? "direct");
    if (typeof route === "string") return new Caller(this.connect(route === "relayed" ? { staysAtOneNode: true } : {}));
    return new Caller(this.connect({ endpoints: [nodes[route % nodes.length]!.endpoint], staysAtEndpoints: true }));
  }

  /** A caller that has no lane, and that no fault hits. */
  get rival(): Caller {
    return (this.#rival ??= new Caller(this.connect()));
  }

  /** How often nodes have started. If it grows during a call, the call has met a restart. */
  get startCount(): number {
    return this.cluster.nodes.reduce((sum, node) => sum + node.startCount, 0);
  }

  /** When the last fault of the small world's logs and links ends; -Infinity if there was none. */
  get troubledUntilMs(): number {
    return this.small?.troubledUntilMs ?? -Infinity;
  }

  /** Whether a node has restarted, or a log had a fault. */
  get wasUpset(): boolean {
    return this.startCount > this.cluster.nodes.length || this.troubledUntilMs > -Infinity;
  }

  /** Whether a `MACHINE_FAULT` rightly lacks what was thrown. A snapshot keeps the outcome of a call, but not that text. */
  hasLostCause({ code, message }: { readonly code: string; readonly message: string }): boolean {
    return this.wasUpset && code === "MACHINE_FAULT" && message.includes("the machine failed at the command.");
  }

  /** Chance has decided a state on which later answers depend. So these are not compared with those of a run without faults. */
  stopComparing(): void {
    this.#isCompared = false;
  }

  /** Fails the run if `work` fails. Nothing waits for it. */
  spawn(work: Promise<unknown>): void {
    work.catch(this.#fail);
  }

  /** Waits for the commands and faults that have begun or are queued. A model may begin faults itself. */
  async untilIdle(): Promise<void> {
    await Promise.all(this.#lanes.values());
  }

  async #runSteps(): Promise<void> {
    const { seed, callers, steps } = this.#program;
    for (const node of this.cluster.nodes) node.configure({ limits: { readRetryMs: READ_RETRY_MS } });
    const prepared = this.#component.prepare?.(this);
    const { hasTwins = true, agesMs } = this.#component;
    if (hasTwins && (this.small === null || seed % SMALL_TWINS_ONE_IN === 0)) this.#addTwins();
    else if (hasTwins) this.cluster.observe(new StateChecks((_invariant, witness) => assert.fail(witness)));
    if (agesMs !== undefined && this.small === null) await this.#ageGroups(agesMs);
    await (this.layout ?? this.cluster).start();
    while (this.callers.length < callers) this.callers.push(this.createCaller(this.callers.length));
    this.#model = await this.#component.start(this, prepared);
    for (const step of steps) {
      const lane = step.lane % callers;
      if (step.name in FAULTS) await this[step.name](lane, ...step.parameters);
      else if (step.name in LOG_FAULTS) this.small![step.name](...step.parameters);
      else await this.#enqueue(lane, this.#commandOf(step, lane));
      if (step.pauseMs > 0) await this.world.sleep(step.pauseMs);
    }
    await this.untilIdle();
    if (this.troubledUntilMs > this.world.nowMs) await this.world.sleep(this.troubledUntilMs - this.world.nowMs);
    await this.#model.end();
  }

  /** Restarts are too rare to meet a checkpoint at each moment. A twin of each group is restored all the time. */
  #addTwins(): void {
    const checker = {
      random: (purpose: string) => new Random(this.#program.seed, purpose),
      fail: (_invariant: string, witness: string) => assert.fail(witness),
      hit: () => undefined,
    };
    new Handovers(checker, this.cluster, TWIN_BATCHES);
  }

  /** The first leader of a group continues from the idle time on its disk. */
  async #ageGroups(agesMs: readonly number[]): Promise<void> {
    const times = agesMs.map((reachedMs, index) => ({
      group: FIRST_KEYED_GROUP + index,
      revision: 0,
      batchMs: 0,
      reachedMs,
    }));
    const aged = new MemoryDisk({ runLater: (run) => queueMicrotask(run) });
    assert.ifError(await new Promise((done) => replaceFile(aged, IDLE_TIMES_FILE, encodeIdleTimes(times), done)));
    for (const { disk } of this.cluster.nodes) disk.replaceBy(aged);
  }

  #commandOf({ name, parameters }: Step, lane: number): () => Promise<void> {
    const index = this.#answers.push(undefined) - 1;
    return async () => {
      const caller = this.callers[lane]!;
      const answer = await whileAlive(caller.client, this.#model[name](caller, ...parameters));
      if (this.#isCompared) this.#answers[index] = answer;
    };
  }

  async #enqueue(lane: number | string, work: () => Promise<unknown>): Promise<void> {
    const earlier = this.#lanes.get(lane) ?? Promise.resolve();
    const ended = earlier.then(work).then(() => undefined, this.#fail);
    this.#lanes.set(lane, ended);
    await (this.isSerial ? ended : Promise.race([earlier, this.world.sleep(LANE_WAIT_MS)]));
  }

  // ── the faults ──

  restart(_lane: number, index: number | "all", how: "kill" | "stop" | "power", downMs: number): Promise<void> {
    const { nodes } = this.cluster;
    const restart = async (node: VirtualNode): Promise<void> => {
      if (how === "stop") await node.stop();
      else if (how === "power") node.losePower(this.#program.seed + node.startCount);
      else node.kill();
      await this.world.sleep(downMs);
      await node.start();
    };
    return this.#enqueue("restart", () =>
      index === "all" ? Promise.all(nodes.map(restart)) : restart(nodes[index % nodes.length]!),
    );
  }

  /** Moves a target to another group; if `isWide`, also what follows it there. */
  async move(_lane: number, index: number, choice: number, isWide: boolean): Promise<void> {
    const { targets = [] } = this.#component;
    if (targets.length === 0) return;
    const { machine, key } = targets[index % targets.length]!;
    const position = Number.parseInt(key.slice(0, 4), 16);
    const { from, end } =
      machine === KEYSPACE_MACHINE
        ? spanOfPrefix(key)
        : { from: positionBound(position), end: positionBound(position + 1) };
    const span = { from, end: isWide ? ALL_KEYS.end : end };
    await this.#enqueue("move", async () => {
      const node = this.cluster.nodes.find((each) => each.running?.hasStarted);
      const groups = node?.assembled.keyedGroups.replicas.map(({ group }) => group) ?? [];
      // A group that does not own the target refuses.
      for (const source of groups.length < 2 ? [] : groups) {
        const to = groups.filter((group) => group !== source)[choice % (groups.length - 1)]!;
        const beganMs = this.world.nowMs;
        const result = await whileAlive(node!, node!.moveSlice({ machine, span, from: source, to }));
        this.longestMoveMs = Math.max(this.longestMoveMs, this.world.nowMs - beganMs);
        if (result?.kind === "moved") this.moveCount += 1;
        if (result?.kind !== "aborted") return;
      }
    });
  }

  stall(lane: number, ms: number): void {
    if (this.isSerial) return;
    const { process } = this.callers[lane]!.client;
    process.stop();
    this.world.time.after(ms, () => process.resume());
  }

  disconnect(lane: number): void {
    this.world.resetConnections(this.callers[lane]!.client);
  }

  /** Hits the next such step between groups. See `StepTraps`. */
  trap(_lane: number, how: "delay" | "delayReply" | "repeat" | "hideOutcome", step: string, ms: number): void {
    this.cluster.stepTraps[how](step, 1, ms);
  }

  async vanish(lane: number): Promise<void> {
    if (this.isSerial) return;
    const caller = this.callers[lane]!;
    // Its next command may begin at once, so the test must not yield between the check and the end.
    while (caller.isShielded) await this.world.sleep(1);
    this.callers[lane] = this.createCaller(lane);
    caller.client.process.end();
    this.#model.vanished?.(caller);
  }
}

/** Resolves with undefined if the process ends first. */
function whileAlive<T>({ process }: { process: VirtualClient["process"] | null }, work: Promise<T> | T) {
  assert.ok(process?.isAlive);
  return new Promise<T | undefined>((resolve, reject) => {
    const forget = process.whenEnded(() => resolve(undefined));
    Promise.resolve(work).then(resolve, reject).finally(forget);
  });
}
