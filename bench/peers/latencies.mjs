/** Returns the figures of a histogram of microseconds, and empties it. @param {import("node:perf_hooks").RecordableHistogram} histogram */
export function takeLatencies(histogram) {
  const [p50Ms, p99Ms, p999Ms, slowestMs] = [50, 99, 99.9, 100].map((percent) => histogram.percentile(percent) / 1_000);
  histogram.reset();
  return { p50Ms, p99Ms, p999Ms, slowestMs };
}
