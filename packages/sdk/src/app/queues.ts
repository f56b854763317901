/** The clients of an application's queues. The jobs are those of `jobQueue`; this adds completions in transactions. */
import { type AppCall, type DeferredQueue, JOB_ROOMS, type QueueDefinition, validate } from "@quorate/app";
import { argument, asWrite, encodeCbor, findJobChange, findJsonLoss, QuorateError, warn } from "@quorate/base";
import { type Keyspace, KvError } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { isTransient } from "../recipes/holding.ts";
import type { Job } from "../recipes/job.ts";
import { jobQueue, runWorker } from "../recipes/job-queue.ts";
import { COMMITTED, type JobRunner } from "../recipes/job-worker.ts";
import { misuse } from "../transactions/arguments.ts";
import { ONCE_TTL_MS } from "./once.ts";
import type { Queue, QueueJob } from "./queue-types.ts";
import type { Transaction } from "./transaction.ts";

/** Has a tenant for each queue, and in it the ending of each job, by its identity. */
export const ENDINGS_KEYSPACE = "quorate.jobs";
const COMPLETED = "completed";
const FAILED = "failed";
const JOB_LENGTH_MAX = 32 << 10;
const ADD_ARGUMENTS = asWrite({
  data: argument.anything,
  options: argument.options({ dueDateMs: argument.wholeNumber(0) }),
});
/** `jobQueue` checks the values. */
const QUEUE_ARGUMENTS = {
  add: { data: argument.anything, options: argument.anything },
  cancel: { key: argument.anything, options: argument.anything },
  work: { handle: argument.callback, options: argument.anything },
  retryFailed: { options: argument.anything },
};

export function queueClient<Data>(quorate: Quorate, queue: QueueDefinition<Data>): Queue<Data> {
  const jobs = jobQueue<Data>(quorate, queue.name);
  const client: Queue<Data> = {
    add: async (data, options) => {
      await jobs.add(checkJob(queue, data), options);
    },
    cancel: (key, options) => jobs.cancel(key, options),
    work: async (handle, options) => {
      const endings = quorate.tenants(ENDINGS_KEYSPACE).at(queue.name);
      return runWorker(quorate, queue.name, new CompletingRunner(quorate, endings, handle), options);
    },
    retryFailed: (options) => jobs.retryFailed(options),
  };
  return argument.withCheckedArguments("queue", client, QUEUE_ARGUMENTS);
}

/** A transaction cannot write to `kv`, which has the queues. So it calls a room, whose effect adds the job. */
export function deferredQueue<Data>(
  queue: QueueDefinition<Data>,
  newId: () => string,
  call: (key: string, command: AppCall) => void,
): DeferredQueue<Data> {
  return {
    add(data, options = {}) {
      if ((options as { readonly key?: unknown } | null)?.key !== undefined)
        throw misuse(`queue "${queue.name}": a job in a transaction cannot have a key. Add it with q.queue.`);
      argument.checkArguments("queue.add", ADD_ARGUMENTS, arguments);
      const job = checkJob(queue, data);
      const change = findJobChange(job);
      if (change !== "") throw misuse(`queue "${queue.name}": ${change}.`);
      if (JSON.stringify(job).length > JOB_LENGTH_MAX)
        throw misuse(`queue "${queue.name}": in a transaction, a job must be at most 32 KiB of JSON.`);
      const { dueDateMs } = options;
      call(`${JOB_ROOMS}/${queue.name}/${newId()}`, [
        "add",
        [toArgument(data), dueDateMs === undefined ? {} : { dueDateMs }],
        0,
      ]);
    },
  };
}

/** The deployed schema checks the job again, so it travels as it is. But no call carries a class with `toJSON`, such as `URL`. */
function toArgument(data: unknown): unknown {
  try {
    encodeCbor(data);
    return data;
  } catch (error) {
    if (!(error instanceof TypeError) || findJsonLoss(data) !== "") return data;
    return JSON.parse(JSON.stringify(data));
  }
}

function checkJob<Data>({ name, job }: QueueDefinition<Data>, data: unknown): Data {
  return validate(job, data, (why) => {
    throw misuse(`queue "${name}": the job is invalid: ${why}.`);
  });
}

/** The ending of a job is stored with its changes. It begins to expire only when the job is gone. */
class CompletingRunner<Data> implements JobRunner<Data> {
  readonly #quorate: Quorate;
  readonly #endings: Keyspace;
  readonly #handle: (job: QueueJob<Data>, signal: AbortSignal) => unknown;

  constructor(quorate: Quorate, endings: Keyspace, handle: (job: QueueJob<Data>, signal: AbortSignal) => unknown) {
    this.#quorate = quorate;
    this.#endings = endings;
    this.#handle = handle;
  }

  async isDone(key: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#endings.get(key, { signal }))?.text === COMPLETED;
  }

  async run(job: Job<Data>, signal: AbortSignal, key: string): Promise<typeof COMMITTED | null> {
    let completion: Promise<void> | undefined;
    const complete: QueueJob<Data>["complete"] = (run, ...more: readonly unknown[]) => {
      argument.checkArguments("complete", { run: argument.callback }, [run, ...more]);
      if (completion !== undefined) throw misuse("complete: it may be called only once for a job.");
      completion = this.#complete(key, run, signal);
      // The handler may not await it. The job must not end before it, and fails with it.
      completion.catch(() => undefined);
      return completion;
    };
    await this.#handle({ ...job, complete }, signal);
    if (completion === undefined) {
      // A later call of `complete` must fail.
      completion = Promise.resolve();
      return null;
    }
    await completion;
    return COMMITTED;
  }

  /** Keeps a slow worker from completing a job that an operator sees as failed, and may start again. */
  async giveUp(key: string): Promise<boolean> {
    const { found, swapped } = await this.#endings.compareAndSet(key, null, FAILED);
    return swapped || found?.text !== COMPLETED;
  }

  async forget(key: string): Promise<void> {
    try {
      await this.#endings.touch(key, { ttlMs: ONCE_TTL_MS });
    } catch (error) {
      // A job that has ended without `complete` has no key. One that stays only takes a few bytes.
      const isAbsent = error instanceof KvError && error.refusal === "KEY_ABSENT";
      if (!isAbsent && !isTransient(error)) warn(error as Error);
    }
  }

  #complete(key: string, run: (tx: Transaction) => unknown, signal: AbortSignal): Promise<void> {
    const once = async (tx: Transaction): Promise<void> => {
      const ending = (await tx.in(this.#endings).get(key))?.text;
      if (ending === COMPLETED) return;
      if (ending === FAILED)
        throw new QuorateError("REFUSED", "The job has failed for good meanwhile.", { outcome: "not-applied" });
      await run(tx);
      tx.in(this.#endings).put(key, COMPLETED);
    };
    return this.#quorate.transact(once, { signal });
  }
}
