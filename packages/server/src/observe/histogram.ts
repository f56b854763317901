/**
 * Counts durations in buckets whose bounds double, from 64 µs to about 17 s. Adding a duration
 * takes only nanoseconds, so that every write can be counted.
 */
export class Histogram {
  /** Number of durations in each bucket. The last bucket is for durations above all bounds. */
  readonly counts: Float64Array = new Float64Array(BUCKET_BOUNDS_MS.length + 1);
  sumMs = 0;

  add(ms: number, count: number = 1): void {
    const bucket =
      ms <= FIRST_BOUND_MS ? 0 : Math.min(Math.ceil(Math.log2(ms / FIRST_BOUND_MS)), BUCKET_BOUNDS_MS.length);
    this.counts[bucket]! += count;
    this.sumMs += count * ms;
  }
}

const FIRST_BOUND_MS = 0.064;

/** Upper bounds of the buckets in milliseconds, inclusive. */
export const BUCKET_BOUNDS_MS: readonly number[] = Array.from(
  { length: 19 },
  (_, power) => FIRST_BOUND_MS * 2 ** power,
);
