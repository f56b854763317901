import assert from "node:assert/strict";
import { test } from "node:test";
import { LogScrubber } from "../../../../packages/log/src/host/upkeep/log-scrubber.ts";

const HOUR_MS = 3_600_000;

test("the log is read in steps an hour after the start, and again an hour after the last step", () => {
  let steps = 0;
  const scrub = { isDone: false, step: () => (scrub.isDone = ++steps === 2) };
  const scrubber = new LogScrubber({ nowMs: () => 0 }, 10, { beginScrub: () => scrub }, assert.fail);
  const turnsMs = Array.from({ length: 4 }, () => {
    const { dueMs } = scrubber;
    scrubber.turn(dueMs);
    return dueMs - HOUR_MS;
  });
  assert.deepEqual([turnsMs, steps, scrubber.dueMs], [[0, 10, 20, 30], 2, 2 * HOUR_MS + 30]);
});
