/** What `q.queue` returns. */
import type { QueueAddOptions } from "@quorate/app";
import type { CallOptions } from "@quorate/machine";
import type { Job, WorkOptions } from "../recipes/job.ts";
import type { Transaction } from "./transaction.ts";

/** A job as its worker gets it. */
export interface QueueJob<Data> extends Job<Data> {
  /**
   * Commits `run` at most once for this job, whichever workers run it. Once that has happened, the job is done: no
   * handler is called for it again, even if this one throws.
   */
  readonly complete: (run: (tx: Transaction) => unknown) => Promise<void>;
}

export interface Queue<Data> {
  /**
   * Resolves once a majority of the nodes has the job on disk. With a `key` of 1 to 200 characters, the job replaces the
   * one that has this key, as if by `cancel`, and in the same step.
   */
  add(data: Data, options?: QueueAddOptions & CallOptions & { readonly key?: string }): Promise<void>;
  /**
   * Deletes the job that was added with this `key`, whether it waits or has failed. Returns false if there is none, or
   * if a worker runs it. That attempt goes on, and is the last.
   */
  cancel(key: string, options?: CallOptions): Promise<boolean>;
  /**
   * Runs jobs, oldest first, until `options.signal` aborts. Each job runs at least once, and again later if `handle`
   * throws. Its signal aborts when another worker may take the job.
   */
  work(handle: (job: QueueJob<Data>, signal: AbortSignal) => unknown, options?: WorkOptions): Promise<void>;
  /** Puts the jobs that have failed too often back into the queue, and returns their number. */
  retryFailed(options?: CallOptions): Promise<number>;
}
