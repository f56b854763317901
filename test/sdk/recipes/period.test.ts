import assert from "node:assert/strict";
import { test } from "node:test";

import { isDue, type LastRun, nextRun } from "../../../packages/sdk/src/recipes/period.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const startedAtMs = Date.parse("2026-03-28T03:00:00+01:00");
const last: LastRun = { startedAtMs, startedLogMs: 1_000_000, by: "host:1" };

/**
 * Whether the job is due `ms` after its last start, when both the wall clock and log time have
 * advanced by `ms`.
 */
function dueAfter(ms: number, periodMs: number = DAY_MS): boolean {
  return isDue(last, startedAtMs + ms, last.startedLogMs + ms, periodMs);
}

test("a job that never ran is due", () => {
  assert.ok(isDue(null, 0, 0, DAY_MS));
});

test("a daily job is due at the same time on the next day, a second early too, and not before", () => {
  assert.ok(dueAfter(DAY_MS));
  assert.ok(dueAfter(DAY_MS - 1000));
  assert.ok(!dueAfter(12 * HOUR_MS));
  assert.ok(!dueAfter(0));
});

test("a daily job runs on the days of 23 and of 25 hours, when daylight saving begins and ends", () => {
  const next = Date.parse("2026-03-29T03:00:00+02:00");
  assert.equal(next - startedAtMs, 23 * HOUR_MS);
  assert.ok(dueAfter(next - startedAtMs));
  assert.ok(dueAfter(25 * HOUR_MS));
});

test("machines whose clocks differ by two hours run a daily job once", () => {
  for (const skewMs of [-2 * HOUR_MS, 2 * HOUR_MS]) {
    assert.ok(!isDue(last, startedAtMs + 1000 + skewMs, last.startedLogMs + 1000, DAY_MS));
    assert.ok(isDue(last, startedAtMs + DAY_MS + skewMs, last.startedLogMs + DAY_MS, DAY_MS));
  }
});

test("a run that a clock of the year 2100 dated does not block the job for ever", () => {
  const future = { ...last, startedAtMs: Date.parse("2100-01-01") };
  assert.ok(!isDue(future, startedAtMs + HOUR_MS, future.startedLogMs + HOUR_MS, DAY_MS));
  assert.ok(isDue(future, startedAtMs + DAY_MS, future.startedLogMs + DAY_MS, DAY_MS));
});

test("a job is due though the cluster was down, and log time with it", () => {
  assert.ok(isDue(last, startedAtMs + DAY_MS, last.startedLogMs + HOUR_MS, DAY_MS));
});

/** Returns the times of the runs, for calls at `atMs` by machines whose wall clocks are `aheadMs` ahead. */
function runTimes(calls: readonly { atMs: number; aheadMs?: number }[]): number[] {
  let run: LastRun | null = null;
  const times: number[] = [];
  for (const { atMs, aheadMs = 0 } of calls) {
    if (!isDue(run, atMs + aheadMs, atMs, DAY_MS)) continue;
    run = nextRun(run, atMs + aheadMs, atMs, DAY_MS, "host:1");
    times.push(atMs);
  }
  return times;
}

const everyMinute = (days: number): number[] => Array.from({ length: days * 1_440 }, (_, minute) => minute * 60_000);

test("a daily job that is asked for every minute uses the margin only once", () => {
  const expected = Array.from({ length: 21 }, (_, day) => Math.max(0, day * DAY_MS - DAY_MS / 10));
  assert.deepEqual(runTimes(everyMinute(20).map((atMs) => ({ atMs }))), expected);
});

test("the difference between two clocks does not add up", () => {
  const calls = everyMinute(60).flatMap((atMs, minute) => {
    const both = [{ atMs }, { atMs, aheadMs: 2 * HOUR_MS }];
    return Math.floor(minute / 1_440) % 2 === 0 ? both : both.slice(0, 1);
  });
  assert.equal(runTimes(calls).length, 61);
});

test("cron runs a daily job each day, after late runs and when daylight saving begins or ends", () => {
  const hours = [3, 5, 3, 2, 2, 4, 2, 3, 3];
  const times = hours.map((hour, day) => day * DAY_MS + hour * HOUR_MS);
  assert.deepEqual(runTimes(times.map((atMs) => ({ atMs }))), times);
});

test("missed periods are not made up for", () => {
  const calls = [0, ...everyMinute(1).map((ms) => 5.5 * DAY_MS + ms)].map((atMs) => ({ atMs }));
  assert.deepEqual(runTimes(calls), [0, 5.5 * DAY_MS, 5.5 * DAY_MS + 0.9 * DAY_MS]);
});

test("an early run of a longer period does not hold up a shorter one", () => {
  const early = { ...last, earlyMs: 2 * HOUR_MS, earlyLogMs: 2 * HOUR_MS };
  assert.ok(isDue(early, startedAtMs + 66_000, last.startedLogMs + 66_000, 60_000));
});
