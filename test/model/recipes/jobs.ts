/** `jobQueue`: each job takes effect once, in one worker at a time, and neither early nor too often. */
import assert from "node:assert/strict";
import { operation } from "@quorate/kv";
import { jobQueue } from "../../../packages/sdk/src/recipes/index.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import { type Conduct, workUntil } from "../harness/conduct.ts";
import { goesOn, type Scene, sleep, TAKEOVER_MS, type Work } from "./scene.ts";

const QUEUE = "jobs";
const OPTIONS = { attemptsMax: 3, retryMs: 100, visibilityTimeoutMs: 1_000 };

interface Attempt extends Work {
  readonly number: number;
  readonly beganMs: number;
  readonly hangs: boolean;
  threwAtMs?: number;
}

interface Job {
  /** What its attempts do. The later ones succeed. */
  readonly plan: readonly ("throws" | "hangs" | "is slow" | "is long" | "is revoked")[];
  readonly conduct: Conduct;
  readonly earliestMs: number;
  readonly attempts: Attempt[];
  /** Undefined if the outcome of `add` is unknown. */
  id?: number | undefined;
}

export class Jobs {
  readonly #scene: Scene;
  readonly #jobs: Job[] = [];
  readonly #workers: { client: VirtualClient; stop: AbortController; isOver: boolean }[] = [];
  #retryCount = 0;
  readonly #closed = new Set<VirtualClient>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async add(
    client: VirtualClient,
    plan: Job["plan"],
    waitMs: number,
    isDate: boolean,
    conduct: Conduct,
  ): Promise<void> {
    const job: Job = { plan, conduct, earliestMs: this.#scene.nowMs + waitMs, attempts: [] };
    const index = this.#jobs.push(job) - 1;
    const wait = isDate ? { dueDateMs: Math.ceil(client.process.clock.wallMs()) + waitMs } : { delayMs: waitMs };
    const adding = this.#queueOf(client).add(index, { ...wait, operations: [operation.increment(`added/${index}`)] });
    const id = await this.#scene.unlessShaken(client, adding);
    assert.ok(id === undefined || this.#jobs.every((other) => other.id !== id), `two jobs have the number ${id}`);
    job.id = id;
  }

  work(client: VirtualClient, concurrency: number): void {
    const worker = { client, stop: new AbortController(), isOver: false };
    const own: Attempt[] = [];
    const reported = new Set<Attempt>();
    const handle = async ({ id, data: index, attempt: number }, signal: AbortSignal) => {
      const job = this.#jobs[index]!;
      const action = job.plan[job.attempts.length];
      const [beganMs, hangs] = [this.#scene.nowMs, action === "hangs"];
      const attempt: Attempt = { client, signal, number, beganMs, hangs, hasEnded: false };
      // The worker would take a failed assertion for a failed job.
      this.#scene.run.spawn(this.#judgeBeginning(job, attempt, id, concurrency - own.filter(goesOn).length));
      if (job.attempts.at(-1)?.client.process.isAlive === false)
        this.#scene.run.hit("a job of a dead worker runs again");
      if (number <= job.attempts.at(-1)?.number && job.attempts.at(-1)!.number === OPTIONS.attemptsMax)
        this.#scene.run.hit("a failed job is put back and runs");
      for (const list of [own, job.attempts]) list.push(attempt);
      if (action === "is revoked") this.#scene.run.spawn(this.#revokeWorkers());
      const workMs = { hangs: Infinity, "is revoked": 700, "is long": 400, "is slow": 80 }[action] ?? 0;
      await workUntil(sleep(client, workMs), signal, job.conduct);
      attempt.hasEnded = true;
      if (job.conduct === "throws") signal.throwIfAborted();
      if (signal.aborted) {
        this.#scene.run.hit("a handler returns after its signal");
        return [operation.increment(`interrupted/${index}`)];
      }
      if (action !== "throws") return [operation.increment(`done/${index}`)];
      attempt.threwAtMs = this.#scene.nowMs;
      this.#scene.patience.expect(client, "onFailed", () => reported.has(attempt));
      throw Object.assign(new Error("the job has failed"), { attempt });
    };
    const options = {
      ...OPTIONS,
      concurrency,
      signal: worker.stop.signal,
      onFailed: ({ attempt }) => reported.add(attempt),
    };
    const judgeEnd = () => {
      worker.isOver = true;
      assert.ok(worker.stop.signal.aborted && !own.some(goesOn), "a worker ends too early");
    };
    this.#workers.push(worker);
    const allowClose = (error) => {
      if (error.code !== "CLOSED" || !this.#closed.has(client)) throw error;
      assert.ok(own.length === 0 || error.outcome === "applied", "a handler has begun");
      worker.stop.abort();
    };
    this.#scene.run.spawn(this.#queueOf(client).work(handle, options).catch(allowClose).then(judgeEnd));
  }

  /** A process with two workers closes its client, `afterMs` after it has begun `count` jobs. It may be claiming more. */
  async deploy(count: number, afterMs: number, conduct: Conduct): Promise<void> {
    const { run, admin } = this.#scene;
    const client = run.connect();
    await Promise.all(Array.from({ length: 4 }, () => this.add(admin, ["is long"], 0, false, conduct)));
    for (const concurrency of [1, 3]) this.work(client, concurrency);
    const beganMs = this.#scene.nowMs;
    const own = () => this.#jobs.flatMap(({ attempts }) => attempts).filter((each) => each.client === client);
    while (own().length < count && this.#scene.nowMs < beganMs + 100) await run.world.sleep(1);
    await run.world.sleep(afterMs);
    const running = own().filter(goesOn);
    if (running.length > 1) run.hit("a client closes while it runs several functions");
    this.#closed.add(client);
    await client.close();
    assert.ok(!own().some(goesOn), "a handler goes on after its client has closed");
    if (this.#scene.isShaken(client, beganMs)) return;
    for (const { hasEnded, hangs } of running) assert.ok(hasEnded || hangs, "close does not wait for each handler");
  }

  /** A worker that loses the cluster just after a claim uses up an attempt without running it. */
  get #isCalm(): boolean {
    return !this.#workers.some(({ client }) => this.#scene.isShaken(client, 0));
  }

  /** Aborts the signals of all handlers, while their claims stay valid. */
  async #revokeWorkers(): Promise<void> {
    const { lock } = this.#scene.admin;
    for (const { name } of (await lock.list({ prefix: `quorate/queues/${QUEUE}/workers/` })).locks)
      await lock.forceRelease(name, { allHolders: true, reason: "" });
  }

  async #judgeBeginning(job: Job, { client, number, beganMs }: Attempt, id: number, freeSlots: number): Promise<void> {
    assert.equal(id, job.id ?? id);
    assert.ok(freeSlots > 0, "a worker exceeds its concurrency");
    assert.ok(beganMs >= job.earliestMs - 1, `job ${id} starts early`);
    assert.ok(number <= OPTIONS.attemptsMax, `job ${id} is tried too often`);
    assert.ok(!job.attempts.some(goesOn), `job ${id} runs twice at a time`);
    const last = job.attempts.at(-1);
    const expected = ((last?.number ?? 0) % OPTIONS.attemptsMax) + 1;
    assert.ok(!this.#isCalm || number === expected, `job ${id} begins attempt ${number} instead of ${expected}`);
    if (last === undefined || this.#scene.patience.wasTroubled(last.client, last.beganMs)) return;
    assert.ok(last.threwAtMs !== undefined || last.signal.aborted, `job ${id} runs again after its success`);
    if (number <= last.number) return assert.ok(this.#retryCount > 0, `job ${id} repeats attempt ${number}`);
    const pauseMs = OPTIONS.retryMs * 2 ** (last.number - 1);
    assert.ok(!(beganMs < last.threwAtMs! + pauseMs), `job ${id} is retried early by ${client.owner}`);
  }

  stop(client: VirtualClient): void {
    const worker = this.#workers.find((each) => each.client === client && !each.stop.signal.aborted);
    if (worker === undefined) return;
    worker.stop.abort();
    this.#scene.patience.expect(client, "a worker ends", () => worker.isOver, OPTIONS.visibilityTimeoutMs);
  }

  async retryFailed(client: VirtualClient): Promise<number | undefined> {
    this.#retryCount += 1;
    return this.#scene.unlessShaken(client, this.#queueOf(client).retryFailed());
  }

  /** All jobs end in the workers that are left, and those that have failed succeed once they are put back. */
  async end(): Promise<void> {
    const scene = this.#scene;
    if (this.#jobs.length === 0 && this.#workers.length === 0) return;
    const isWorking = ({ client, stop }) => client.process.isAlive && !stop.signal.aborted;
    if (!this.#workers.some(isWorking)) this.work(scene.admin, 4);
    for (let failedCount = 1; failedCount > 0;) {
      let isIdle = false;
      const attemptCount = () => this.#jobs.flatMap(({ attempts }) => attempts).length;
      while (!isIdle) {
        const before = attemptCount();
        scene.patience.expect(null, "a job starts", () => isIdle || attemptCount() > before, TAKEOVER_MS);
        await scene.run.world.sleep(100);
        isIdle = (await scene.admin.kv.count({ prefix: `quorate/queues/${QUEUE}/jobs/` })).count === 0;
      }
      assert.deepEqual(await scene.read("interrupted/"), new Map(), "an interrupted attempt counts as done");
      const [added, done] = [await scene.read("added/"), await scene.read("done/")];
      const failed = [...added.keys()].filter((index) => !done.has(index)).map((index) => this.#jobs[index]);
      assert.ok(!this.#isCalm || failed.every(({ attempts }) => attempts.at(-1)?.number === OPTIONS.attemptsMax));
      failedCount = failed.length;
      assert.equal(await this.retryFailed(scene.admin), failedCount);
    }
    const [added, done] = [await scene.read("added/"), await scene.read("done/")];
    assert.deepEqual(done, added);
    assert.ok(
      [...done.values()].every((count) => count === "1"),
      "operations are applied twice",
    );
    assert.ok(
      this.#jobs.every(({ id }, index) => id === undefined || added.has(`${index}`)),
      "a job is lost",
    );
    for (const { client } of this.#workers) this.stop(client);
  }

  #queueOf(client: VirtualClient) {
    // The model of queues draws keys.
    return this.#scene.run.cover("JobQueue", jobQueue(client, QUEUE), ["cancel"]);
  }
}
