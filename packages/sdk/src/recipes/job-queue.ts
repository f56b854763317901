import { argument, QuorateError, warn } from "@quorate/base";
import { CLIENT_LIMITS, shareTimeLimit } from "@quorate/client";
import { compare, type KvEntry, type Operation, operation } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf } from "@quorate/machine";
import { findParts } from "../connection-parts.ts";
import type { Quorate } from "../connection.ts";
import { dueMark } from "./due-jobs.ts";
import { whileHolding } from "./holding.ts";
import type { AnyJobHandler, WorkOptions } from "./job.ts";
import { JobKeys, jobName } from "./job-keys.ts";
import { JobWorker } from "./job-worker.ts";
import { NAME_RULE } from "./name-rule.ts";
import { dataOfFailure } from "./stored-job.ts";
import { toolsOf } from "./tools.ts";

/** Options of `JobQueue.add`. */
export interface AddJobOptions extends CallOptions {
  /** Milliseconds that must pass before a worker may start the job. The default is 0. */
  readonly delayMs?: number;
  /** In place of `delayMs`: no worker starts the job before this date, in milliseconds since 1970. */
  readonly dueDateMs?: number;
  /** Operations on keys, applied in the transaction that adds the job. The default is none. */
  readonly operations?: readonly Operation[];
}

/** A durable queue of jobs for any number of workers. */
export interface JobQueue<T> {
  /**
   * Adds a job, and returns its number. When the promise resolves, a majority of the nodes has the
   * job on disk.
   */
  add(data: T, options?: AddJobOptions): Promise<number>;
  /**
   * Processes jobs, oldest first, until `options.signal` aborts. Continues through elections,
   * outages and lost sessions.
   */
  work(handle: AnyJobHandler<T>, options?: WorkOptions): Promise<void>;
  /**
   * Puts the jobs that failed too often back into the queue. Returns their number. The time limit applies to each job.
   *
   * @param options - a number or text is ignored, so that this method can be a listener, for instance of a signal.
   */
  retryFailed(options?: CallOptions | number | string): Promise<number>;
}

/**
 * Returns the job queue with this name. Jobs are JSON values of at most 1 MiB.
 *
 * Every job is processed at least once, even if workers die, hang or lose the cluster. Each worker
 * keeps all waiting jobs in memory, so a queue should have at most about 10,000.
 *
 * ```ts
 * const mails = jobQueue<Mail>(quorate, "mails");
 * await mails.add({ to: "ann@example.org" });
 * await mails.work((job) => send(job.data)); // in any number of processes
 * ```
 */
export function jobQueue<T>(quorate: Quorate, name: string): JobQueue<T> {
  argument.checkArguments("jobQueue", { name: NAME_RULE }, [name]);
  return argument.withCheckedArguments("jobQueue", new KvJobQueue<T>(quorate, new JobKeys(name)) as JobQueue<T>, {
    add: {
      data: (value) => (JSON.stringify(value) === undefined ? "a value that JSON can represent" : ""),
      options: argument.options({
        ...CALL_OPTIONS,
        delayMs: argument.wholeNumber(0),
        dueDateMs: argument.wholeNumber(0),
        operations: argument.listOf(argument.fields({})),
      }),
    },
    work: {
      handle: argument.callback,
      options: argument.options({
        concurrency: argument.wholeNumber(1, 10_000),
        visibilityTimeoutMs: argument.wholeNumber(1_000, 86_400_000),
        attemptsMax: argument.wholeNumber(1),
        retryMs: argument.wholeNumber(1, 86_400_000),
        signal: argument.abortSignal,
        onFailed: argument.callback,
      }),
    },
    retryFailed: { options: (value) => (isOptions(value) ? RETRY_OPTIONS(value) : "") },
  });
}

const RETRY_OPTIONS = argument.options(CALL_OPTIONS);

function isOptions(value: unknown): value is CallOptions {
  return typeof value === "object" && value !== null;
}

class KvJobQueue<T> implements JobQueue<T> {
  readonly #quorate: Quorate;
  readonly #keys: JobKeys;

  constructor(quorate: Quorate, keys: JobKeys) {
    this.#quorate = quorate;
    this.#keys = keys;
  }

  async add(data: T, options: AddJobOptions = {}): Promise<number> {
    const { delayMs = 0, dueDateMs, operations = [] } = options;
    if (delayMs > 0 && dueDateMs !== undefined)
      throw new QuorateError("BAD_OPTION", "not-applied", "jobQueue.add: pass delayMs or dueDateMs, not both.");
    const { kv } = this.#quorate;
    const [clock, callOptions] = [findParts(this.#quorate)?.clock, callOptionsOf(options)];
    const remaining =
      clock === undefined ? () => callOptions : shareTimeLimit(clock, callOptions, CLIENT_LIMITS.timeoutMs);
    const id = await this.#takeNumber(remaining());
    const delayOperations =
      delayMs === 0 ? [] : [operation.put(this.#keys.takenKey(jobName(id)), "delayed", { ttlMs: delayMs })];
    if (dueDateMs !== undefined)
      delayOperations.push(operation.put(this.#keys.takenKey(jobName(id)), dueMark(dueDateMs)));
    await kv
      .transaction()
      .do(operation.put(this.#keys.jobKey(jobName(id)), JSON.stringify(data)), ...delayOperations, ...operations)
      .commit(remaining());
    return id;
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
      throw new QuorateError(code, "not-applied", `the job was not added: ${message}`, detail, null, error);
    }
  }

  async work(handle: AnyJobHandler<T>, options: WorkOptions = {}): Promise<void> {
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
    // When the session of this process ends, other workers can take the jobs of this worker. So the
    // worker must stop before that. For this purpose, it holds a lock that belongs to the same
    // session and that nobody else uses. `whileHolding` aborts `lost` before this lock can be lost.
    const name = `${this.#keys.workerLocksPrefix}${toolsOf(this.#quorate).newId()}`;
    await whileHolding(this.#quorate, name, signal, (lost, held) =>
      new JobWorker(this.#quorate, this.#keys, handle, allOptions, lost, held).run(),
    );
  }

  async retryFailed(given?: unknown): Promise<number> {
    const options = callOptionsOf(isOptions(given) ? given : {});
    const { kv } = this.#quorate;
    let count = 0;
    for await (const record of this.#failedRecords(options)) {
      const { key, modRevision } = record;
      const name = this.#keys.nameOf(key);
      const dataKey = this.#keys.failedDataKey(name);
      const data = dataOfFailure(record) ?? (await kv.get(dataKey, options))?.value;
      if (data === undefined) {
        // Another process may have put the job back meanwhile.
        if ((await kv.get(key, options))?.modRevision === modRevision)
          warn(new Error(`${key} holds no job, and was left as it is`));
        continue;
      }
      const { succeeded } = await kv
        .transaction()
        .when(compare.modRevision(key, "=", modRevision))
        .do(operation.delete(key), operation.delete(dataKey), operation.put(this.#keys.jobKey(name), data))
        .commit(options);
      if (succeeded) count += 1;
    }
    return count;
  }

  /** Unlike `scan`, reads each page in the present: the writes between two pages may exceed the history. */
  async *#failedRecords(options: CallOptions): AsyncGenerator<KvEntry> {
    const range = { prefix: this.#keys.failedJobsPrefix };
    for (let after = ""; ;) {
      const page = await this.#quorate.kv.range(range, { ...options, after });
      yield* page.entries;
      if (page.next === "") return;
      after = page.next;
    }
  }
}
