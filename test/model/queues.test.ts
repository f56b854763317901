import assert from "node:assert/strict";
import { APP_MACHINE, appMachine, codeMachine, inProcessRunners, loadApp } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { operation } from "@quorate/kv";
import { deleteJob, ENDINGS_KEYSPACE, JobKeys, listJobs, listQueues, QUEUES_PREFIX, retryJob } from "@quorate/sdk";
import { keyTarget, roomTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { collect } from "../cluster/app/app-cluster.ts";
import { Caller, type Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { isRunning, type Job, type Retry, TOO_LATE } from "./queues/attempts.ts";
import { ATTEMPTS_MAX, COMMANDS, definitions, QUEUES, senders } from "./queues/commands.ts";
import { Workers } from "./queues/workers.ts";
import { assertInTime } from "./harness/time-bounds.ts";

const app = loadApp({ ...definitions, senders });
const ON_PURPOSE = /on purpose/u;
/** The longest time in which no attempt may start while jobs wait. */
const STANDSTILL_MS = 10_000;

/** Judges each attempt when it starts, and at the end what has become of each job. */
class QueuesModel {
  readonly #run: Run;
  readonly #jobs: Job[] = [];
  readonly #retries: Retry[] = [];
  readonly #workers: Workers;
  /** The jobs for which a handler may return without `complete`. */
  readonly #mayEndUncounted = new Set<Job>();

  constructor(run: Run) {
    this.#run = run;
    this.#workers = new Workers(run, this.#jobs, this.#retries);
  }

  async deploy(): Promise<this> {
    const operator = this.#run.connect();
    const { clock } = operator.process;
    const [bundle, options] = [
      { file: "app.ts", code: "the application", manifest: app.manifest, startRunner: inProcessRunners(() => app) },
      { force: false, timeoutMs: 10_000 },
    ];
    await applyDeploy(operator, clock, bundle, await planDeploy(operator, clock, bundle, options), options);
    await operator.close();
    return this;
  }

  add(caller: Caller, drawn, isDelayed: boolean): Promise<void> {
    return this.#adding(caller, [drawn], true, async ([{ job, options }]) => {
      const queue = this.#workers.queueOf(caller, job.name);
      if (job.name === "mail") return assert.equal(await queue.add(job.data, options), undefined);
      const waiting = isDelayed && drawn.waitMs > 0 ? { delayMs: drawn.waitMs } : options;
      const key = `added/${job.data.number}`;
      const id = await queue.add(job.data, { ...waiting, operations: [operation.increment(key)] });
      assert.equal(id, (job.id ??= id));
      assert.equal((await caller.client.kv.get(key))?.text, "1");
    });
  }

  addWithKey(caller: Caller, drawn, key: string): Promise<void> {
    return this.#adding(caller, [drawn], true, ([{ job, options }]) =>
      this.#cancelling(job.name, key, job, () =>
        this.#workers.queueOf(caller, job.name).add(job.data, { ...options, key }),
      ),
    );
  }

  /**
   * A worker skips a job whose key it knows to be running, which hides whether the log would refuse its claim. Only a worker
   * that starts can see the job before the claim on its predecessor: its list may be newer than its watch.
   */
  async replaceWhileWorkerStarts(caller: Caller, name: string, key: string, passed: number): Promise<void> {
    const workers = this.#workers;
    if (!this.#run.hasFaults || workers.active.length > 2) return;
    const add = (plan: string[]) => this.addWithKey(this.#run.rival, { name, plan, content: null, waitMs: null }, key);
    if (!workers.active.some((worker) => worker.name === name)) workers.start(caller, name, 1, "alone");
    await workers.startWithLateWatch(name, passed, async () => {
      const number = this.#jobs.length;
      await add(["is slow"]);
      await workers.awaitAttempt(this.#jobs[number]!.attempts);
      await add([]);
    });
  }

  async cancel(caller: Caller, name: string, key: string): Promise<void> {
    const left = () =>
      this.#jobs.filter((job) => job.name === name && job.key === key && job.cancelledMs === undefined);
    const [before, known] = [left(), this.#jobs.length];
    const cancel = () => this.#workers.queueOf(caller, name).cancel(key);
    const isCancelled = await caller.shield(() => this.#cancelling(name, key, null, cancel));
    assert.ok(
      !isCancelled || before.length > 0 || this.#jobs.length > known,
      "a job is cancelled that nobody has added",
    );
  }

  /** @param added - the job that takes the key. */
  async #cancelling<T>(name: string, key: string, added: Job | null, call: () => Promise<T>): Promise<T> {
    const namesakes = () => this.#jobs.filter((job) => job.name === name && job.key === key);
    if (added !== null) Object.assign(added, { key, namesakes });
    const others = () => namesakes().filter((job) => job !== added);
    const earlier = others().filter(({ readyMs }) => readyMs < Infinity);
    const running = earlier.flatMap(({ attempts }) => attempts.filter(isRunning));
    const result = await call();
    if (running.some(isRunning)) this.#run.hit("job is cancelled while it runs");
    for (const job of others()) job.mayBeCancelled = true;
    for (const job of earlier) job.cancelledMs ??= this.#run.world.nowMs;
    return result;
  }

  async addWhileRepliesLag(caller: Caller, drawn, forMs: number): Promise<void> {
    if (this.#run.hasFaults) this.#workers.delayReplies(forMs);
    await this.add(caller, drawn, false);
  }

  /** The transactions meet at one key, so their functions run several times. */
  addInTransaction(caller: Caller, drawn, commits: boolean): Promise<void> {
    return this.#adding(caller, drawn, commits, (jobs) =>
      caller.client.transact(async (tx) => {
        for (const { job, options } of jobs)
          this.#run.cover("tx.queue", tx.queue(definitions[job.name])).add(job.data, options);
        const counts = tx.in(caller.client.keyspace("counts"));
        await counts.get("transactions");
        counts.increment("transactions");
        if (!commits) throw new Error("on purpose");
      }),
    );
  }

  addInRoom(caller: Caller, drawn, commits: boolean): Promise<void> {
    const room = caller.client.room(senders).at("a");
    return this.#adding(caller, [drawn], commits, ([{ job, options }]) =>
      room.send({ name: job.name, data: job.data, options, commits }),
    );
  }

  /** A job that such a call adds would be unknown to its worker. */
  async addBadly(caller: Caller, name: string): Promise<void> {
    const [queue, data] = [caller.client.queue(definitions[name]), { number: -1, content: null }];
    await assert.rejects(queue.add({ number: "1" }), { code: "BAD_OPTION" });
    const lossy = { number: -1, content: [[new Set(), new Date(0), Uint8Array.of(1)][this.#jobs.length % 3]] };
    await assert.rejects(queue.add(lossy), /JSON cannot keep/u);
    await assert.rejects(
      caller.client.transact((tx) => tx.queue(definitions[name]).add(lossy)),
      /JSON cannot keep/u,
    );
    await assert.rejects(queue.add(data, { key: "" }), { code: "BAD_OPTION" });
    await assert.rejects(queue.cancel(7), { code: "BAD_OPTION" });
    await assert.rejects(queue.add(data, { dueDateMs: -1 }), { code: "BAD_OPTION" });
    await assert.rejects(queue.add(data, { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
    await assert.rejects(queue.retryFailed({ signal: AbortSignal.abort() }), { code: "ABORTED" });
  }

  #adding(caller: Caller, drawn, isAdded: boolean, add: (jobs) => Promise<unknown>): Promise<void> {
    const { world } = this.#run;
    const jobs = drawn.map(({ name, plan, content, waitMs }) => {
      const [data, earliestMs] = [{ number: this.#jobs.length, content }, world.nowMs + waitMs];
      const job = { name, data, plan: [...plan], attempts: [], isAdded, earliestMs, readyMs: Infinity };
      this.#jobs.push(job);
      if (plan.includes("returns")) this.#mayEndUncounted.add(job);
      const dueDateMs = Math.ceil(caller.client.process.clock.wallMs() + waitMs);
      return { job, options: waitMs === null ? undefined : { dueDateMs } };
    });
    return caller.shield(async () => {
      await (isAdded ? add(jobs) : assert.rejects(add(jobs), ON_PURPOSE));
      for (const { job } of jobs) job.readyMs = Math.max(world.nowMs, job.earliestMs);
    });
  }

  work(caller: Caller, name: string, concurrency: number | undefined, fate: string): void {
    if (this.#workers.active.length < 4) this.#workers.start(caller, name, concurrency, fate);
  }

  stop(_caller: Caller, index: number): void {
    const worker = this.#workers.active[index];
    if (worker !== undefined) this.#run.spawn(this.#workers.stop(worker));
  }

  wait = (caller: Caller, ms: number) => caller.sleep(ms);

  async retryFailed(caller: Caller, name: string): Promise<void> {
    await this.#retrying(caller, name, () => this.#workers.queueOf(caller, name).retryFailed());
  }

  async retryOne(caller: Caller, name: string): Promise<void> {
    const [failed] = await collect(listJobs(caller.client.kv, name, true, {}));
    await this.#retrying(caller, name, () => retryJob(caller.client.kv, name, failed?.id ?? 0, {}));
  }

  #retrying<T>(caller: Caller, name: string, putBack: () => Promise<T>): Promise<T> {
    const retry = { name, endMs: Infinity };
    this.#retries.push(retry);
    return caller.shield(putBack).finally(() => (retry.endMs = this.#run.world.nowMs));
  }

  async deleteOne(caller: Caller, choice: number): Promise<void> {
    const known = this.#jobs.filter(({ id }) => id !== undefined).slice(-3);
    const job = known[choice % known.length];
    if (job === undefined) return;
    await caller.shield(async () => {
      if ((await deleteJob(caller.client.kv, job.name, job.id!, {})) === "done") job.isDeleted = true;
    });
  }

  async end(): Promise<void> {
    const caller = new Caller(this.#run.connect());
    await this.#drain(caller);
    const counts = await this.#readCounts(caller);
    for (const name of QUEUES) {
      const failed = await collect(listJobs(caller.client.kv, name, true, {}));
      for (const each of failed) this.#assertFailed(each, counts);
      for (const job of this.#jobs) job.plan.length = 0;
      const retry = () => this.#workers.queueOf(caller, name).retryFailed();
      assert.equal(await this.#retrying(caller, name, retry), failed.length);
    }
    await this.#drain(caller);
    await this.#workers.end();
    await this.#assertAllDone(caller);
  }

  /** Waits until all jobs have arrived, and have left their queues. Starts a worker only if a queue has none. */
  async #drain(caller: Caller): Promise<void> {
    const { world } = this.#run;
    const beganMs = world.nowMs;
    for (; ; await world.sleep(200)) {
      for (const name of QUEUES)
        if (!this.#workers.active.some((worker) => worker.name === name))
          this.#workers.start(caller, name, 8, "in its caller");
      const busy = await Promise.all(QUEUES.map((name) => this.#isBusy(caller, name)));
      if (!busy.includes(true)) return;
      const lastMs = Math.max(beganMs, ...this.#jobs.map(({ attempts }) => attempts.at(-1)?.startMs ?? 0));
      assertInTime(world.nowMs < lastMs + STANDSTILL_MS, `${QUEUES[busy.indexOf(true)]} stands still`);
    }
  }

  async #isBusy({ client: { kv } }: Caller, name: string): Promise<boolean> {
    const keys = new JobKeys(name);
    if (Number((await kv.get(keys.counter))?.text ?? 0) < this.#countAdded(name)) return true;
    // The claim on a cancelled job outlasts the job.
    for (const prefix of [keys.jobsPrefix, keys.takenKey("")])
      if ((await kv.range({ prefix }, { limit: 1 })).entries.length > 0) return true;
    return false;
  }

  #countAdded(name: string): number {
    return this.#jobs.filter((job) => job.isAdded && job.name === name).length;
  }

  #assertFailed({ id, data, error }, counts: readonly number[]): void {
    const job = this.#jobs[JSON.parse(data).number]!;
    const what = `job ${job.data.number} is on the failed list with "${error}"`;
    assert.deepEqual({ id, data: JSON.parse(data) }, { id: job.id ?? id, data: job.data });
    assert.ok(counts[job.data.number] === 0 && !job.isDeleted, `${what}, but it is completed or deleted`);
    assert.equal(job.cancelledMs, undefined, `${what}, but it is cancelled`);
    if (this.#run.hasFaults) return;
    const { number, failure } = job.attempts.at(-1)!;
    assert.equal(number, ATTEMPTS_MAX[job.name], what);
    assert.equal(error, failure === TOO_LATE ? "its workers died or took too long" : failure);
  }

  async #assertAllDone(caller: Caller): Promise<void> {
    const { client } = caller;
    const counts = await this.#readCounts(caller);
    for (const [number, job] of this.#jobs.entries()) {
      const mayBeGone = job.isDeleted || job.mayBeCancelled;
      const mayLack = !job.isCompleted && (mayBeGone || this.#mayEndUncounted.has(job));
      const allowed = job.isAdded ? (mayLack ? [0, 1] : [1]) : [0];
      assert.ok(allowed.includes(counts[number]!), `job ${number} has taken effect ${counts[number]} times`);
      assert.ok(!job.isAdded || mayBeGone || job.attempts.length > 0, `job ${number} is lost`);
    }
    const listed = await collect(listQueues(client.kv, {}));
    for (const name of QUEUES.filter((each) => this.#countAdded(each) > 0))
      assert.deepEqual(
        listed.find((each) => each.name === name),
        { name, waiting: 0, failed: 0, added: this.#countAdded(name) },
      );
    const keys = (await collect(client.kv.scan({ prefix: QUEUES_PREFIX }))).map(({ key }) => key);
    assert.deepEqual(
      keys.filter((key) => !key.endsWith("/last")),
      [],
    );
    // Only the worker that removes a job lets its ending expire.
    if (this.#run.hasFaults || this.#jobs.some((job) => job.isDeleted || job.mayBeCancelled)) return;
    for await (const { key, expiresAtMs } of client.tenants(ENDINGS_KEYSPACE).at("mail").scan({ prefix: "" }))
      assert.ok(expiresAtMs > 3_600_000, `the ending ${key} expires at ${expiresAtMs}`);
  }

  /** Returns how often each job has taken effect. */
  async #readCounts({ client }: Caller): Promise<number[]> {
    const counts = this.#jobs.map(() => 0);
    for (const store of [client.kv, client.keyspace("counts")])
      for await (const { key, text } of store.scan({ prefix: "done/" })) counts[key.split("/")[1]] += Number(text);
    return counts;
  }
}

const QUEUES_TEST = {
  stepsMax: 70,
  nodes: [1, 1, 1, 1, 1, 3],
  commands: COMMANDS,
  conditions: [
    "another worker takes over a late job",
    "failed job starts again",
    "last attempt takes too long",
    "worker stops during a job",
    "job is cancelled while it runs",
  ],
  start: (run) => new QueuesModel(run).deploy(),
  cluster: { machines: [codeMachine(() => app), appMachine()] },
  client: { sessionTtlMs: 4_000 },
};

testModel("without faults, each attempt of a job starts and ends on time", {
  ...QUEUES_TEST,
  runs: 0,
  soaksClusters: true,
  small: { runs: 4, quickRuns: 1 },
  isCalm: true,
});

testModel("each job runs at least once, and takes effect once", {
  ...QUEUES_TEST,
  runs: 0,
  soaksClusters: true,
  small: { runs: 8, quickRuns: 1 },
  usesAll: false,
  examples: {
    "a handler completes its job and throws": {
      commands: [["add", { name: "mail", plan: ["completes and throws"], content: null, waitMs: null }, false]],
    },
    "a new worker lists a job before its watch shows that the key is running": {
      commands: [["disconnect"], ["replaceWhileWorkerStarts", "mail", "a", 2]],
    },
  },
  conditions: [...QUEUES_TEST.conditions, "worker dies during a job", "worker is cut off during a job"],
  targets: [keyTarget("", "counts"), keyTarget("", ENDINGS_KEYSPACE, "mail"), roomTarget(APP_MACHINE, "senders/a")],
});
