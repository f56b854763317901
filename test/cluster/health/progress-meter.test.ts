import assert from "node:assert/strict";
import { test } from "node:test";
import { ProgressMeter } from "../../../packages/cluster/src/health/progress-meter.ts";

const times = (count, interval) => Array.from({ length: count }, () => interval);
const PAUSED = { pausedMs: 900 };

const CASES = [
  { what: "an idle node", intervals: times(12, {}) },
  { what: "eight paused seconds", intervals: times(8, PAUSED), isStarved: true },
  { what: "seven paused seconds", intervals: times(7, PAUSED) },
  { what: "pauses that have just ended", intervals: [...times(12, PAUSED), {}] },
  {
    what: "one long pause during a write",
    intervals: [{ waits: true }, { ms: 60_000, pausedMs: 59_000, waits: true }],
  },
  { what: "a disk that is always busy", intervals: times(12, { waits: true, writes: 1 }) },
  { what: "a disk that hangs", intervals: times(6, { waits: true }), isDiskStalled: true },
];

for (const { what, intervals, isStarved = false, isDiskStalled = false } of CASES)
  test(`the meter judges ${what}`, () => {
    const meter = new ProgressMeter();
    const total = { atMs: 0, pausedMs: 0, cpuMs: 0, walUnit: 0 };
    for (const { ms = 1_000, pausedMs = 0, writes = 0, waits = false } of [{}, ...intervals]) {
      total.atMs += ms;
      total.pausedMs += pausedMs;
      total.walUnit += writes;
      meter.add({ ...total, waitsForDisk: waits });
    }
    assert.equal(meter.isStarved, isStarved);
    assert.equal(meter.isDiskStalled, isDiskStalled);
  });
