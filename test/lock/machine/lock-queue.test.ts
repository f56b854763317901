import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne, want } from "../log-of-one.ts";

test("a lock request is delayed only by the lost holders that keep it out", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")], { delayMs: 300 });
  log.acquire(1, 2, [want("b", "shared")], { delayMs: 900 });
  log.endSessions(1);
  const delayOf = (...wants) => log.acquire(2, 1, wants, { wait: false }).delayedUntilMs;
  assert.equal(delayOf(want("a", "shared")), 300);
  assert.equal(delayOf(want("a"), want("b", "shared"), want("free")), 300);
  assert.equal(delayOf(want("a"), want("b")), 900);
});
