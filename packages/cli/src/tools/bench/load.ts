import { createHistogram, type RecordableHistogram } from "node:perf_hooks";

/** The result of `Load.measure`. */
export interface Measurement {
  /** Duration of the measurement. */
  readonly seconds: number;
  /** Number of calls that ended successfully. */
  readonly count: number;
  /** Number of calls that failed since the load was started. */
  readonly failed: number;
  /** The error of the first call that failed; null if none failed. */
  readonly firstError: unknown;
  /**
   * Returns a percentile of the durations of the successful calls, in milliseconds. For example, 99
   * % of these calls took at most `percentileMs(99)`.
   */
  percentileMs(percentage: number): number;
}

const NANOS_PER_MS = 1e6;
/** While no call has ended, `Load.measure` checks again after this time. */
const POLL_MS = 10;

/** Many concurrent callers of one function. Each caller makes one call after the other. */
export class Load {
  readonly #callersEnded: Promise<unknown>;
  readonly #intervalMs: number;
  #isStopped = false;
  #latencies: RecordableHistogram | null = null;
  #count = 0;
  #failed = 0;
  #firstError: unknown = null;

  /**
   * Starts the callers.
   *
   * @param call - gets the number of the caller, and the number of this caller's call. Both begin
   * at 0.
   * @param intervalMs - minimum time between the beginnings of two calls of one caller. The callers
   * take turns, so that their calls are spread over this time. By default, each call begins when the
   * last one has ended.
   */
  constructor(callers: number, call: (caller: number, index: number) => Promise<unknown>, intervalMs = 0) {
    this.#intervalMs = intervalMs;
    const start = async (_: unknown, caller: number): Promise<void> => {
      if (intervalMs > 0) await pause((caller * intervalMs) / callers);
      await this.#repeat(caller, call);
    };
    this.#callersEnded = Promise.all(Array.from({ length: callers }, start));
  }

  /**
   * Counts the calls that end in the next period, and measures how long they take. If no call has
   * ended by then, the measurement continues until one has.
   *
   * @param period - the length of the period in milliseconds, or a promise that resolves at its end.
   */
  async measure(period: number | Promise<unknown>): Promise<Measurement> {
    const latencies = createHistogram();
    this.#latencies = latencies;
    this.#count = 0;
    const startedMs = performance.now();
    await (typeof period === "number" ? pause(period) : period);
    while (this.#count === 0 && this.#failed === 0) await pause(POLL_MS);
    this.#latencies = null;
    return {
      seconds: (performance.now() - startedMs) / 1_000,
      count: this.#count,
      failed: this.#failed,
      firstError: this.#firstError,
      percentileMs: (percentage) => latencies.percentile(percentage) / NANOS_PER_MS,
    };
  }

  /** Ends the load, and resolves when the last calls have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#callersEnded;
  }

  async #repeat(caller: number, call: (caller: number, index: number) => Promise<unknown>): Promise<void> {
    for (let index = 0; !this.#isStopped; index++) {
      const startedMs = performance.now();
      try {
        await call(caller, index);
        this.#record(performance.now() - startedMs);
      } catch (error) {
        this.#failed += 1;
        this.#firstError ??= error;
      }
      const restMs = startedMs + this.#intervalMs - performance.now();
      if (restMs > 0) await pause(restMs);
    }
  }

  #record(durationMs: number): void {
    if (this.#latencies === null) return;
    this.#count += 1;
    this.#latencies.record(Math.max(1, Math.round(durationMs * NANOS_PER_MS)));
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
