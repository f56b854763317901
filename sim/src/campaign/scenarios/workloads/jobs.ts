import { QuorateError } from "@quorate/base";
import { type Operation, operation } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { type Job, jobQueue } from "@quorate/sdk";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strikes } from "../scenario.ts";
import { WorkerPair } from "./worker-pair.ts";
import { attempt, isClientDenied, keyTarget, type Target, type Workload, type WorkloadKind } from "./workload.ts";

const QUEUE = "q";
const WORK = { concurrency: 3, attemptsMax: 3, retryMs: 40, onFailed: () => undefined };
/**
 * A claim must outlast two calls: its own, and the one that ends the attempt. Between distant sites, each takes up to
 * 800 ms if the client may send only one call at a time.
 */
const VISIBILITY_MS = { usual: 1_000, distant: 3_000 };
/** Log time may be faster than true time by the bound on drift. */
const DRIFT = 0.95;

/** A job's data is its index in a list of these. */
interface Added {
  readonly earliestMs: number;
  /** So many attempts throw. */
  failures: number;
  /** How often it may have been added. */
  counts: readonly number[];
  /** By attempt. */
  readonly startsMs: Map<number, number>;
}

/** Clients add jobs, and two workers process them, while these die and pause. */
export const jobs: WorkloadKind = {
  machines: [],
  loadMs: 1_500,
  steps: ["kv call", "kv call", "kv call", "lock call", "session settle"],
  // Delays count log time.
  excludes: ["clock-drift"],
  always: ["workload"],
  events: ["job tried again", "job with an unknown outcome", "failed job put back"],
  create: (run, cluster, connect) => new Jobs(run, cluster, connect),
};

class Jobs implements Workload {
  readonly targets: readonly Target[] = [keyTarget("jobs")];
  readonly #run: ScenarioRun;
  readonly #jobs: Added[] = [];
  readonly #workers: WorkerPair;
  readonly strikes: Strikes;

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    this.#run = run;
    this.#workers = new WorkerPair(run, cluster, connect, (client) => this.#work(client));
    this.strikes = {
      "job-worker-kill": this.#workers.kill,
      "job-worker-pause": (random) => {
        const { process, owner } = random.pick(this.#workers.clients);
        process.stop();
        return { target: owner, end: () => process.resume() };
      },
    };
  }

  async prepare(): Promise<void> {
    this.#workers.start();
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const { counts } = await this.#add(client, random.pick([0, 0, 30, 400]), random.pick([0, 0, 0, 0, 1, 3]), options);
    return !counts.includes(0);
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    await this.#drain(client);
    // A claim that ends with its session has no backoff, so only a calm cluster shows it.
    const { startsMs } = await this.#add(client, 0, Infinity, PATIENT);
    await this.#drain(client);
    // Between distant sites, a claim may still expire before its reply. That attempt does not start.
    const pausesMs = [1, 2]
      .filter((number) => startsMs.has(number) && startsMs.has(number + 1))
      .map((number) => (startsMs.get(number + 1)! - startsMs.get(number)!) / number);
    if (pausesMs.length === 0 || pausesMs.some((ms) => ms < DRIFT * WORK.retryMs))
      run.fail("Q6", `a job that always fails starts at ${[...startsMs.values()].join(", ")} ms`);
    for (const job of this.#jobs) Object.assign(job, { failures: 0, startsMs: new Map() });
    if ((await jobQueue(client, QUEUE).retryFailed(PATIENT)) > 1) run.hit("failed job put back");
    await this.#drain(client);
    const counts = new Map<string, number>();
    for await (const { key, text } of client.kv.scan({ prefix: "jobs/" }, PATIENT)) counts.set(key, Number(text));
    for (const [index, job] of this.#jobs.entries()) {
      const [added, done] = ["added", "done"].map((what) => counts.get(`jobs/${index}/${what}`) ?? 0);
      if (!job.counts.includes(added!) || done !== added)
        run.fail("Q5", `job ${index} was added ${added} times and done ${done} times, not ${job.counts.join(" or ")}`);
    }
  }

  async #add(client: VirtualClient, delayMs: number, failures: number, options: CallOptions): Promise<Added> {
    const earliestMs = this.#run.world.time.trueMs + DRIFT * delayMs;
    const job: Added = { earliestMs, failures, counts: [0, 1], startsMs: new Map() };
    const index = this.#jobs.push(job) - 1;
    const operations = [operation.increment(`jobs/${index}/added`)];
    const { outcome } = await attempt(() =>
      jobQueue(client, QUEUE)
        .add(index, { ...options, delayMs, operations })
        .catch(async (error: unknown) => {
          if (!(error instanceof QuorateError) || error.outcome !== "unknown") throw error;
          this.#run.hit("job with an unknown outcome");
          const { value: settled } = await attempt(() => client.client.settle(error.request!, options));
          if (settled?.outcome === "not-applied") job.counts = [0];
          if (settled?.outcome !== "applied") throw error;
        }),
    );
    if (outcome !== "unknown") job.counts = [outcome === "ok" ? 1 : 0];
    return job;
  }

  /** Waits for each job anew. Between distant sites, low limits allow less than a job a second. */
  async #drain({ kv }: VirtualClient): Promise<void> {
    const readFirst = async (): Promise<string | undefined> =>
      (await kv.range({ prefix: `quorate/queues/${QUEUE}/jobs/` }, PATIENT)).entries[0]?.text;
    for (let first = await readFirst(); first !== undefined; first = await readFirst())
      await eventually(this.#run.world, "Q5", async () =>
        (await readFirst()) === first ? `job ${first} still waits` : "",
      );
  }

  #work(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const random = run.random(`jobs of ${client.owner}`);
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => client.process.clock.after(ms, resolve));
    const visibilityTimeoutMs = run.plan.scenario === "sites" ? VISIBILITY_MS.distant : VISIBILITY_MS.usual;
    let wasServed = false;
    const handle = async ({ data, attempt: number }: Job<number>): Promise<Operation> => {
      const { earliestMs, failures, startsMs } = this.#jobs[data]!;
      wasServed = true;
      if (startsMs.has(number) || number > WORK.attemptsMax || run.world.time.trueMs < earliestMs)
        run.fail("Q6", `attempt ${number} of job ${data}, due at ${earliestMs}, follows [${[...startsMs].join("; ")}]`);
      startsMs.set(number, run.world.time.trueMs);
      if (number > 1) run.hit("job tried again");
      await sleep(run.world.areFaultsActive && random.below(40) === 0 ? visibilityTimeoutMs + 100 : random.below(10));
      if (number <= failures) throw new Error("on purpose");
      return operation.increment(`jobs/${data}/done`);
    };
    const work = (): Promise<void> =>
      jobQueue<number>(client, QUEUE)
        .work(handle, { ...WORK, visibilityTimeoutMs })
        .catch((error: unknown) => {
          if (wasServed || !isClientDenied(error)) throw error;
          return sleep(200).then(work);
        });
    return work();
  }
}
