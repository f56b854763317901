import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne, want } from "../log-of-one.ts";

test("a description lists the first 16 holders and waiters, and counts all", () => {
  const log = new LogOfOne();
  for (let requestNumber = 1; requestNumber <= 34; requestNumber++)
    log.acquire(1, requestNumber, [want("s", "permits", 1, 17)]);
  const { occupants, occupantCount, waiters, waiterCount } = log.query({ kind: "describe", lock: "s" }).lock;
  assert.deepEqual([occupants.length, occupantCount, waiters.length, waiterCount], [16, 17, 16, 17]);
  assert.deepEqual([occupants[0].claim, waiters[0].claim], [1, 18]);
});
