import assert from "node:assert/strict";
import { test } from "node:test";
import { SleepGuard } from "../../../packages/log/src/host/sleep-guard.ts";
import { TestTime } from "../test-time.ts";

test("a lease is valid until just before its end", () => {
  const time = new TestTime();
  const guard = new SleepGuard(time.clock(), assert.fail);
  time.run(100);
  assert.deepEqual(
    [101, 100].map((untilMs) => guard.isLeaseValid(untilMs)),
    [true, false],
  );
});

test("sleeps that add up to more than 5 ms void the leases, once", () => {
  const time = new TestTime();
  let voided = 0;
  const guard = new SleepGuard(time.clock(), () => voided++);
  time.wallAheadMs = 5;
  assert.deepEqual([guard.isLeaseValid(100), voided], [true, 0]);
  time.wallAheadMs = 6;
  assert.deepEqual([guard.isLeaseValid(100), voided], [false, 1]);
  assert.deepEqual([guard.isLeaseValid(100), voided], [true, 1]);
  time.wallAheadMs = 12;
  assert.deepEqual([guard.nowMs(), voided], [0, 2]);
});
