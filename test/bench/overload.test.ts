import assert from "node:assert/strict";
import { test } from "node:test";
import { plotOf } from "../../bench/overload/measure.ts";
import {
  countFailures,
  findRecoveryMs,
  OpenLoop,
  percentileMs,
  type Sample,
  SUCCESS,
  successesPerSecond,
} from "../../bench/overload/open-loop.ts";

/** Returns a call for every 10 ms of ten seconds. `latencyAt` gives its latency, or the code of its immediate failure. */
function samplesOf(latencyAt: (dueMs: number) => number | string): Sample[] {
  return Array.from({ length: 1_000 }, (_, index) => {
    const dueMs = 10 * index;
    const end = latencyAt(dueMs);
    return typeof end === "string"
      ? { dueMs, endedMs: dueMs, result: end }
      : { dueMs, endedMs: dueMs + end, result: SUCCESS };
  });
}

test("an open loop keeps its schedule while no call ends", async () => {
  const ends: ((result: string) => void)[] = [];
  let loop!: OpenLoop;
  await new Promise<void>((enough) => {
    loop = new OpenLoop(() => new Promise((end) => ends.push(end) === 20 && enough()), 1_000);
  });
  const stopped = loop.stop();
  for (const end of ends) end("DEADLINE");
  await stopped;
  assert.ok(loop.samples.every(({ dueMs }, index) => dueMs === loop.beganMs + index));
  assert.deepEqual(countFailures(loop.samples), { DEADLINE: ends.length });
});

test("a success counts in the period in which it ends", () => {
  const samples = samplesOf((dueMs) => (dueMs < 1_000 ? 5_000 : "OVERLOADED"));
  assert.equal(successesPerSecond(samples, 0, 5_000), 0);
  assert.equal(successesPerSecond(samples, 5_000, 7_000), 50);
});

test("a fast failure does not improve a percentile", () => {
  const samples = samplesOf((dueMs) => (dueMs < 200 ? "OVERLOADED" : 7));
  assert.equal(percentileMs(samples, 0.9), 7);
  assert.equal(percentileMs(samples, 0.99), Infinity);
});

for (const { what, latencyAt, recoveryMs } of [
  { what: "no call is slow", latencyAt: () => 5, recoveryMs: 0 },
  { what: "a few calls are slow", latencyAt: (ms: number) => (ms % 500 === 0 ? 900 : 5), recoveryMs: 0 },
  { what: "a backlog drains", latencyAt: (ms: number) => Math.max(5, 3_000 - ms), recoveryMs: 3_000 },
  { what: "calls are refused", latencyAt: (ms: number) => (ms < 1_500 ? "OVERLOADED" : 5), recoveryMs: 1_500 },
  { what: "a lull ends", latencyAt: (ms: number) => (ms >= 1_000 && ms < 4_000 ? 900 : 5), recoveryMs: 4_000 },
  { what: "the quiet period is incomplete", latencyAt: (ms: number) => (ms < 9_000 ? 900 : 5), recoveryMs: null },
])
  test(`the time of recovery is ${recoveryMs} if ${what}`, () =>
    assert.equal(findRecoveryMs(samplesOf(latencyAt), 100, 0, 10_000), recoveryMs));

test("the plot has a line for each workload, also for one without successes", () => {
  const rows = [0.5, 10].flatMap((load) => [
    { workload: "put", load, offered: load, successPercent: 110 },
    { workload: "etcd", load, offered: 0.9 * load, successPercent: 0 },
  ]);
  const svg = plotOf(rows);
  assert.equal(svg.match(/<polyline points="\d+,\d+ \d+,\d+"/gu)?.length, 2);
  assert.doesNotMatch(svg, /NaN|Infinity/u);
});
