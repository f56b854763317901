/** A job as its handler gets it. */
export interface Job<T> {
  /** Number of the job in its queue, from 1 on. */
  readonly id: number;
  readonly data: T;
  /** 1 for the first attempt. */
  readonly attempt: number;
}

/**
 * Processes one job. Operations that the handler returns, alone or in an array, are applied in the
 * same transaction that removes the job, so they take effect exactly once. Any other value is ignored.
 * Other effects may happen again, if the process dies before the job is removed. If the handler
 * throws, the job is tried again later.
 *
 * `signal` aborts when another worker may take the job, because this attempt took too long, the
 * cluster cannot be reached, or the client closes. The attempt then fails, even if the handler returns.
 * At the time limit, the worker goes on without waiting for the handler.
 */
export type JobHandler<T> = (job: Job<T>, signal: AbortSignal) => unknown;

/** Options of `JobQueue.work`. */
export interface WorkOptions {
  /** Number of jobs that this call processes at the same time. The default is 1. */
  readonly concurrency?: number;
  /**
   * Milliseconds that one attempt may take before another worker may take the job, 1,000 or more.
   * The default is 60,000. If the process dies, other workers get its jobs as soon as its session
   * ends.
   */
  readonly visibilityTimeoutMs?: number;
  /**
   * A job that has failed this often is not tried again until `retryFailed` is called. The default
   * is 5.
   */
  readonly attemptsMax?: number;
  /**
   * Milliseconds between the first and the second attempt. The pause doubles after each further
   * attempt, up to an hour. The default is 1,000.
   */
  readonly retryMs?: number;
  /**
   * Abort this signal to end the work. No more jobs are then started, and the running ones are
   * finished or reach their time limit. If the cluster does not record one within two seconds, it may run again.
   */
  readonly signal?: AbortSignal;
  /**
   * Called after each failed attempt. By default, the error goes to `process.emitWarning`, or to
   * `console.warn` in a browser.
   */
  readonly onFailed?: (error: Error, job: Job<unknown>) => void;
}

/** A job that failed too often, as it is stored. */
export interface FailedJob {
  /** Absent if `dataKey` is present. */
  readonly data: unknown;
  readonly error: string;
  /** The key that has the job, if it is not JSON, or too large to be stored with its error. */
  readonly dataKey?: string;
}
