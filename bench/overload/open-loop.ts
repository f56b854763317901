/** Makes calls at a fixed rate, whether or not earlier ones have ended, and evaluates them. */
import { pause } from "../../packages/cli/src/tools/bench/load.ts";

export const SUCCESS = "ok";

/** Resolves with `SUCCESS` or with the code of the failure. */
export type Call = (index: number) => Promise<string>;

export interface Sample {
  /** When the call was scheduled. Latency counts from here, so a late generator hides no delay. */
  readonly dueMs: number;
  /** Infinity while the call is open. */
  endedMs: number;
  /** Empty while the call is open. */
  result: string;
}

const TICK_MS = 4;
/** A generator that is behind starts at most this much of its schedule in one turn, so that it still reads replies. */
const CATCH_UP_MS = 50;
/** Latencies are normal once this share of the calls is fast, in each slice of a quiet period. */
const NORMAL = { share: 0.9, sliceMs: 500, quietMs: 2_000 };

export class OpenLoop {
  readonly beganMs: number = performance.now();
  /** In the order of the schedule. */
  readonly samples: Sample[] = [];
  readonly #scheduled: Promise<void>;
  readonly #calls: Promise<void>[] = [];
  #isStopped = false;

  constructor(call: Call, perSecond: number) {
    this.#scheduled = this.#schedule(call, 1_000 / perSecond);
  }

  /** Starts no more calls, and resolves when all have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#scheduled;
    await Promise.all(this.#calls);
  }

  async #schedule(call: Call, gapMs: number): Promise<void> {
    const { samples, beganMs } = this;
    const nextDueMs = (): number => beganMs + samples.length * gapMs;
    const make = async (sample: Sample, index: number): Promise<void> => {
      sample.result = await call(index);
      sample.endedMs = performance.now();
    };
    while (!this.#isStopped) {
      const untilMs = Math.min(performance.now(), nextDueMs() + CATCH_UP_MS);
      while (nextDueMs() <= untilMs) {
        const sample = { dueMs: nextDueMs(), endedMs: Infinity, result: "" };
        this.#calls.push(make(sample, samples.length));
        samples.push(sample);
      }
      await pause(Math.max(TICK_MS, nextDueMs() - performance.now()));
    }
  }
}

/** A call that has failed, or is still open, takes infinitely long. */
function latencyOf({ dueMs, endedMs, result }: Sample): number {
  return result === SUCCESS ? endedMs - dueMs : Infinity;
}

/** NaN if there are no samples. */
export function percentileMs(samples: readonly Sample[], share: number): number {
  return Float64Array.from(samples, latencyOf).sort()[Math.ceil(share * samples.length) - 1] ?? NaN;
}

/** Counts the calls that have ended successfully in a period, whenever they were scheduled. */
export function successesPerSecond(samples: readonly Sample[], fromMs: number, toMs: number): number {
  const inPeriod = samples.filter(({ result, endedMs }) => result === SUCCESS && endedMs >= fromMs && endedMs < toMs);
  return (1_000 * inPeriod.length) / (toMs - fromMs);
}

export function countFailures(samples: readonly Sample[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { result } of samples) if (result !== SUCCESS) counts[result] = (counts[result] ?? 0) + 1;
  return counts;
}

/** Returns how long after `fellMs` the first quiet period began; null if none is complete at `nowMs`. */
export function findRecoveryMs(
  samples: readonly Sample[],
  normalMs: number,
  fellMs: number,
  nowMs: number,
): number | null {
  let quietFromMs = fellMs;
  for (let fromMs = fellMs; fromMs + NORMAL.sliceMs <= nowMs; fromMs += NORMAL.sliceMs) {
    const toMs = fromMs + NORMAL.sliceMs;
    const slice = samples.filter(({ dueMs }) => dueMs >= fromMs && dueMs < toMs);
    if (slice.length === 0 || percentileMs(slice, NORMAL.share) > normalMs) quietFromMs = toMs;
    else if (Math.round(toMs - quietFromMs) >= NORMAL.quietMs) return Math.round(quietFromMs - fellMs);
  }
  return null;
}
