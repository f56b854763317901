import { argument, asWrite, errorAfterWorkBegan, findJobChange, QuorateError, warn } from "@quorate/base";
import { shareTimeLimit } from "@quorate/client";
import { dueMark, JobKeys, jobName, type Operation, operation } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { whileHolding } from "./holding.ts";
import type { JobHandler, WorkOptions } from "./job.ts";
import { type JobRunner, JobWorker } from "./job-worker.ts";
import { NAME_RULE, QUORATE_RULE } from "./name-rule.ts";
import { retryRecord, scanPresent } from "./queue-admin.ts";
import { replaceJob } from "./replace-job.ts";
import { toolsOf } from "./tools.ts";

/** Options of `JobQueue.add`. */
export interface AddJobOptions extends CallOptions {
  /** Milliseconds that must pass before a worker may start the job. The default is 0. */
  readonly delayMs?: number;
  /** In place of `delayMs`: no worker starts the job before this date, in milliseconds since 1970. */
  readonly dueDateMs?: number;
  /**
   * A name of 1 to 200 characters. The job replaces the one that has this key in its queue, as if by `cancel`, and in
   * the same step. If a worker is running that job, the new one waits for the end of the attempt.
   */
  readonly key?: string;
  /** Operations on keys, applied in the transaction that adds the job. The default is none. */
  readonly operations?: readonly Operation[];
}

/** A durable queue of jobs for any number of workers. */
export interface JobQueue<T> {
  /**
   * Adds a job, and returns its number. When the promise resolves, a majority of the nodes has the
   * job on disk. A job that JSON would change, such as one with a `Date` or bytes, is refused.
   */
  add(data: T, options?: AddJobOptions): Promise<number>;
  /**
   * Deletes the job that was added with this `key`, whether it waits or has failed. Returns false if there is none, or
   * if a worker runs it. That attempt goes on, and is the last.
   */
  cancel(key: string, options?: CallOptions): Promise<boolean>;
  /**
   * Processes jobs, oldest first, until `options.signal` aborts. Continues through elections,
   * outages and lost sessions.
   */
  work(handle: JobHandler<T>, options?: WorkOptions): Promise<void>;
  /** Puts the jobs that failed too often back into the queue. Returns their number. The time limit applies to each job. */
  retryFailed(options?: CallOptions): Promise<number>;
}

/**
 * Returns the job queue with this name. Jobs are JSON values of at most 1 MiB. Prefer `q.queue`, which is built on it.
 *
 * Every job is processed at least once, even if workers die, hang or lose the cluster. Each worker
 * keeps the jobs that could start in memory, so a queue should have at most about 100,000 of these.
 * Delayed jobs cost a worker nothing.
 *
 * @example
 * ```ts
 * import { connect, jobQueue } from "quorate";
 *
 * const mails = jobQueue<{ to: string }>(connect(), "mails");
 * await mails.add({ to: "ann@example.org" });
 * await mails.work(({ data }) => console.log("send a mail to", data.to)); // in any number of processes
 * ```
 */
export function jobQueue<T>(quorate: Quorate, name: string): JobQueue<T> {
  argument.checkArguments("jobQueue", { quorate: QUORATE_RULE, name: NAME_RULE }, arguments);
  const queue: JobQueue<T> = new KvJobQueue<T>(quorate, name);
  return argument.withCheckedArguments("jobQueue", queue, {
    add: asWrite({
      data: argument.anything,
      options: argument.options({
        ...CALL_OPTIONS,
        delayMs: argument.wholeNumber(0),
        dueDateMs: argument.wholeNumber(0),
        key: KEY_RULE,
        operations: argument.listOf(argument.fields({})),
      }),
    }),
    cancel: asWrite({ key: KEY_RULE, options: argument.options(CALL_OPTIONS) }, USE_OWN_KEYS),
    work: { handle: argument.callback, options: argument.anything },
    retryFailed: asWrite({ options: argument.options(CALL_OPTIONS) }),
  });
}

const USE_OWN_KEYS = "Remove it. So that a repetition cannot cancel a later job, give each job a key of its own";
const KEY_RULE = argument.text(1, 200);
const WORK_OPTIONS = argument.options({
  concurrency: argument.wholeNumber(1, 10_000),
  visibilityTimeoutMs: argument.wholeNumber(1_000, 86_400_000),
  attemptsMax: argument.wholeNumber(1),
  retryMs: argument.wholeNumber(1, 86_400_000),
  signal: argument.abortSignal,
  onFailed: argument.callback,
});

class KvJobQueue<T> implements JobQueue<T> {
  readonly #quorate: Quorate;
  readonly #name: string;
  readonly #keys: JobKeys;

  constructor(quorate: Quorate, name: string) {
    this.#quorate = quorate;
    this.#name = name;
    this.#keys = new JobKeys(name);
  }

  async add(data: T, options: AddJobOptions = {}): Promise<number> {
    const { delayMs = 0, dueDateMs, key, operations = [] } = options;
    const change = findJobChange(data);
    if (change !== "")
      throw new QuorateError("BAD_OPTION", `queue "${this.#name}": ${change}.`, { outcome: "not-applied" });
    // The caller may change the data while this call waits.
    const json = JSON.stringify(data);
    if (delayMs > 0 && dueDateMs !== undefined)
      throw new QuorateError("BAD_OPTION", "jobQueue.add: pass delayMs or dueDateMs, not both.", {
        outcome: "not-applied",
      });
    const remaining = this.#shareTimeLimit(options);
    const id = await this.#takeNumber(remaining());
    const delayOperations =
      delayMs === 0 ? [] : [operation.put(this.#keys.takenKey(jobName(id)), "delayed", { ttlMs: delayMs })];
    if (dueDateMs !== undefined)
      delayOperations.push(operation.put(this.#keys.takenKey(jobName(id)), dueMark(dueDateMs)));
    const all = [operation.put(this.#keys.jobKey(jobName(id)), json), ...delayOperations, ...operations];
    if (key === undefined)
      await this.#quorate.kv
        .transaction()
        .do(...all)
        .commit(remaining());
    else {
      const labels = [
        operation.put(this.#keys.labelKey(jobName(id)), key),
        operation.put(this.#keys.indexKey(key), jobName(id)),
      ];
      await replaceJob(this.#quorate, this.#keys, key, [...all, ...labels], remaining);
    }
    return id;
  }

  cancel(key: string, options: CallOptions = {}): Promise<boolean> {
    return replaceJob(this.#quorate, this.#keys, key, [], this.#shareTimeLimit(options));
  }

  #shareTimeLimit(options: CallOptions): () => CallOptions {
    return shareTimeLimit(toolsOf(this.#quorate).clock, callOptionsOf(options), defaultTimeoutOf(this.#quorate.client));
  }

  /**
   * Returns the number for a new job. If this fails, the job is not in the queue. So the error has
   * the outcome `not-applied`, even if the counter may have changed.
   */
  async #takeNumber(options: CallOptions): Promise<number> {
    try {
      return (await this.#quorate.kv.increment(this.#keys.counter, 1, options)).value;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { code, message, detail } = error;
      throw new QuorateError(code, `the job was not added: ${message}`, {
        outcome: "not-applied",
        detail,
        cause: error,
      });
    }
  }

  work(handle: JobHandler<T>, options: WorkOptions = {}): Promise<void> {
    return runWorker<T>(this.#quorate, this.#name, { run: (job, signal) => handle(job, signal) }, options);
  }

  async retryFailed(options: CallOptions = {}): Promise<number> {
    const { kv } = this.#quorate;
    let count = 0;
    for await (const record of scanPresent(kv, this.#keys.failedJobsPrefix, options)) {
      const result = await retryRecord(kv, this.#keys, record, options);
      if (result === "done") count += 1;
      if (result === "no job") warn(new Error(`${record.key} holds no job, and was left as it is`));
    }
    return count;
  }
}

/** Runs the jobs of a queue until `options.signal` aborts. */
export async function runWorker<T>(
  quorate: Quorate,
  queue: string,
  runner: JobRunner<T>,
  options: WorkOptions = {},
): Promise<void> {
  argument.checkArguments("jobQueue.work", { options: WORK_OPTIONS }, [options]);
  // Destructuring also applies the defaults to options that are set to undefined. A spread does not.
  const {
    concurrency = 1,
    visibilityTimeoutMs = 60_000,
    attemptsMax = 5,
    retryMs = 1_000,
    signal = new AbortController().signal,
    onFailed = warn,
  } = options;
  const allOptions = { concurrency, visibilityTimeoutMs, attemptsMax, retryMs, signal, onFailed };
  const keys = new JobKeys(queue);
  // When the session of this process ends, other workers can take the jobs of this worker. So the
  // worker must stop before that. For this purpose, it holds a lock that belongs to the same
  // session and that nobody else uses. `whileHolding` aborts `lost` before this lock can be lost.
  const name = `${keys.workerLocksPrefix}${toolsOf(quorate).newId()}`;
  let hasBegun = false;
  const watchedRunner: JobRunner<T> = {
    ...(runner.isDone && { isDone: runner.isDone.bind(runner) }),
    ...(runner.giveUp && { giveUp: runner.giveUp.bind(runner) }),
    ...(runner.forget && { forget: runner.forget.bind(runner) }),
    run: (...values) => {
      hasBegun = true;
      return runner.run(...values);
    },
  };
  try {
    await whileHolding(quorate, name, signal, (lost, held) =>
      new JobWorker(quorate, keys, watchedRunner, allOptions, lost, held).run(),
    );
  } catch (error) {
    throw hasBegun ? errorAfterWorkBegan(error) : error;
  }
}
