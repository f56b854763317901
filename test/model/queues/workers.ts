/** The workers of a run. Their handlers follow the plan of each job, and count its completions by a blind write. */
import assert from "node:assert/strict";
import { operation } from "@quorate/kv";
import { jobQueue } from "@quorate/sdk";
import { workUntil } from "../harness/conduct.ts";
import { Caller, type Run } from "../harness/run.ts";
import { amidBackground } from "../races/amid.ts";
import {
  assertMayStart,
  assertReported,
  assertStartsOnTime,
  type Attempt,
  isRunning,
  type Job,
  type Retry,
  TOO_LATE,
  type Worker,
} from "./attempts.ts";
import { ATTEMPTS_MAX, definitions, RETRY_MS, VISIBILITY_MS } from "./commands.ts";
import { assertInTime } from "../harness/time-bounds.ts";

/** The jobs of a worker that dies or is cut off must come back with the end of its session, long before this. */
const LONG_VISIBILITY_MS = 600_000;
const SHORT_SESSION_MS = 1_000;
const LAG_MS = 300;
const ON_PURPOSE = "on purpose";

export class Workers {
  readonly #run: Run;
  readonly #jobs: readonly Job[];
  readonly #retries: readonly Retry[];
  readonly #all: Worker[] = [];
  readonly #stops = new Map<Worker, () => Promise<void>>();

  constructor(run: Run, jobs: readonly Job[], retries: readonly Retry[]) {
    this.#run = run;
    this.#jobs = jobs;
    this.#retries = retries;
  }

  /** Those that still take jobs. */
  get active(): Worker[] {
    return this.#all.filter(({ host, stoppedMs }) => host.client.process.isAlive && stoppedMs === Infinity);
  }

  queueOf({ client }: Caller, name: string) {
    const { cover } = this.#run;
    return name === "mail"
      ? cover("Queue", client.queue(definitions[name]))
      : cover("JobQueue", jobQueue(client, name));
  }

  start(caller: Caller, name: string, concurrency: number | undefined, fate: string): void {
    const { world, hasFaults } = this.#run;
    const isDoomed = hasFaults && (fate === "dies" || fate === "is cut off");
    const connect = () => new Caller(this.#run.connect(isDoomed ? { sessionTtlMs: SHORT_SESSION_MS } : {}));
    const host = fate === "in its caller" ? caller : connect();
    const visibilityTimeoutMs = isDoomed ? LONG_VISIBILITY_MS : VISIBILITY_MS;
    const state = { attempts: [], failures: [], freeMs: world.nowMs, stoppedMs: Infinity, hasEnded: false };
    const worker: Worker = { name, host, concurrency: concurrency ?? 1, visibilityTimeoutMs, ...state };
    const stop = new AbortController();
    const options = { concurrency, visibilityTimeoutMs, attemptsMax: ATTEMPTS_MAX[name], retryMs: RETRY_MS };
    const onFailed = ({ message }, { id, attempt }) => worker.failures.push({ id, attempt, message });
    const working = this.queueOf(host, name)
      .work((job, signal) => this.#handle(worker, job, signal), { ...options, onFailed, signal: stop.signal })
      .then(() => {
        worker.hasEnded = true;
        assert.ok(stop.signal.aborted, "a worker ends by itself");
        assert.ok(!worker.attempts.some(isRunning), "a worker ends before its jobs");
      });
    this.#run.spawn(working);
    this.#all.push(worker);
    const died = new Promise<void>((resolve) => host.client.process.whenEnded(resolve));
    this.#stops.set(worker, () => (stop.abort(), Promise.race([working, died])));
    if (isDoomed) this.#run.spawn(this.#strike(worker, fate));
  }

  /** Starts a worker, and holds its requests after the first `passed` during `act`. Its watches then lag behind its reads. */
  async startWithLateWatch(name: string, passed: number, act: () => Promise<void>): Promise<void> {
    const { world } = this.#run;
    const host = new Caller(this.#run.connect());
    const actAndLag = async (): Promise<void> => {
      await act();
      const events = world.hold(({ to, frame }) => to === host.client && frame.kind === "event");
      world.time.after(LAG_MS, () => events.end());
    };
    const races = [{ passed, delayed: "request", act: actAndLag }] as const;
    await amidBackground(this.#run, host.client, races, () => this.start(host, name, 1, "in its caller"));
  }

  /** Waits briefly for the first of `attempts`. */
  async awaitAttempt(attempts: readonly Attempt[]): Promise<void> {
    for (let polls = 0; polls < 30 && attempts.length === 0; polls++) await this.#run.world.sleep(20);
  }

  async stop(worker: Worker): Promise<void> {
    const { world } = this.#run;
    worker.stoppedMs = world.nowMs;
    if (worker.attempts.some(isRunning)) this.#run.hit("worker stops during a job");
    await this.#stops.get(worker)!();
    if (!this.#run.hasFaults) assertInTime(world.nowMs < worker.stoppedMs + 2 * VISIBILITY_MS, "a worker stops late");
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((worker) => this.stop(worker)));
    if (!this.#run.hasFaults) for (const worker of this.#all) assertReported(worker);
  }

  /** All workers lag alike, or a quick one would take each job. The time limit of a claim runs while its reply travels. */
  delayReplies(forMs: number): void {
    const { world, cluster } = this.#run;
    const clients = [...new Set(this.active.map(({ host }) => host.client))];
    world.time.after(forMs, world.delay(cluster.nodes, clients, LAG_MS, { isOneWay: true }));
  }

  /** Hits a worker while it has a job. */
  async #strike({ host: { client }, attempts }: Worker, fate: string): Promise<void> {
    const { world } = this.#run;
    await this.awaitAttempt(attempts);
    if (attempts.some(isRunning)) this.#run.hit(`worker ${fate} during a job`);
    if (fate === "dies") client.process.end();
    else world.time.after(2 * SHORT_SESSION_MS, world.isolate(client));
  }

  async #handle(worker: Worker, { id, data, attempt: number, complete }, signal: AbortSignal): Promise<unknown> {
    const { world, hasFaults } = this.#run;
    if (signal.aborted) this.#run.spawn(Promise.reject(new Error(`job ${id} starts with a signal that has fired`)));
    // After a stall, the timer that fires the signal may be next in line.
    for (let beforeMs = -1; hasFaults && beforeMs < world.nowMs; await worker.host.sleep(0)) beforeMs = world.nowMs;
    signal.throwIfAborted();
    const job = this.#jobs[data.number]!;
    const attempt: Attempt = { job, worker, number, startMs: world.nowMs };
    // The worker would take a failed assertion for a failed job.
    this.#run.spawn(this.#admit(attempt, { id, data }));
    const end = (failure: string | null): void => {
      if (!isRunning(attempt)) return;
      if (worker.attempts.filter(isRunning).length === worker.concurrency) worker.freeMs = world.nowMs;
      Object.assign(attempt, { endMs: world.nowMs, failure });
    };
    signal.addEventListener("abort", () => {
      if (isRunning(attempt) && number === ATTEMPTS_MAX[job.name]) this.#run.hit("last attempt takes too long");
      end(TOO_LATE);
    });
    data.content = "spoilt";
    return this.#behave(job.plan.shift(), attempt, complete, signal, end);
  }

  async #admit(attempt: Attempt, given): Promise<void> {
    const { job, worker } = attempt;
    assert.deepEqual(given, { id: (job.id ??= given.id), data: job.data });
    assertMayStart(attempt, this.#retries);
    if (!this.#run.hasFaults) assertStartsOnTime(attempt, this.#retries);
    const last = job.attempts.at(-1);
    if (last !== undefined && last.worker !== worker && last.failure === TOO_LATE)
      this.#run.hit("another worker takes over a late job");
    if (last !== undefined && attempt.number <= last.number) this.#run.hit("failed job starts again");
    job.attempts.push(attempt);
    worker.attempts.push(attempt);
  }

  /** @param complete - undefined for `jobQueue`, whose handlers return their operations. */
  async #behave(conduct: string | undefined, { job, worker }: Attempt, complete, signal: AbortSignal, end) {
    const { host, visibilityTimeoutMs } = worker;
    const key = `done/${job.data.number}`;
    const count = async (tx): Promise<void> => {
      tx.in(host.client.keyspace("counts")).increment(key);
      if (conduct === "completes slowly") await host.sleep(200);
      if (conduct === "fails unawaited") throw new Error(ON_PURPOSE);
    };
    const fail = (error: Error): never => {
      end(error.message);
      throw error;
    };
    if (conduct === "returns at its signal" || conduct === "throws at its signal") {
      await workUntil(host.sleep(1.3 * VISIBILITY_MS), signal, "returns");
      if (conduct === "throws at its signal") signal.throwIfAborted();
      if (signal.aborted) return undefined;
    }
    if (conduct === "is slow") await host.sleep(750);
    if (conduct === "is late" || conduct === "hangs") await host.sleep(1.3 * VISIBILITY_MS);
    if (conduct === "hangs" && visibilityTimeoutMs === VISIBILITY_MS) await new Promise(() => undefined);
    if (conduct === "throws" || (conduct === "completes and throws" && !complete)) fail(new Error(ON_PURPOSE));
    if (conduct === "returns") return (end(null), { command: "no operation" });
    if (complete === undefined) return (end(null), conduct ? operation.increment(key) : [operation.increment(key)]);

    const completed = complete(count).then(() => {
      job.isCompleted ||= !signal.aborted;
      end(conduct === "completes and throws" ? ON_PURPOSE : null);
    }, fail);
    if (conduct === "does not await" || conduct === "fails unawaited") return void completed.catch(() => undefined);
    await completed;
    if (conduct === "completes and throws") throw new Error(ON_PURPOSE);
    return undefined;
  }
}
