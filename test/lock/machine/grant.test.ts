import assert from "node:assert/strict";
import { test } from "node:test";
import { lockMachine } from "@quorate/lock";
import { LogOfOne, want } from "../log-of-one.ts";

/** Returns a log after a failover that has lost entries: its locks are closed until log time 500. */
function paused() {
  const log = new LogOfOne();
  log.machine = lockMachine.create({ ...log.context(), locksFromMs: 500 });
  return log;
}

test("after lost entries, even a free lock is granted only at the end of the pause", () => {
  const log = paused();
  assert.deepEqual(log.acquire(1, 1, [want("a")], { wait: false }), { kind: "busy", delayedUntilMs: 500 });
  for (const session of [1, 2]) assert.equal(log.acquire(session, 1, [want("a")]).status.state, "queued");
  log.apply(1, { kind: "cancel", claim: 1 });
  assert.deepEqual([log.status(2, 1), log.machine.dueMs()], ["queued", 500]);
  log.advanceTo(500);
  assert.equal(log.status(2, 1), `held ${log.revision}`);
});

test("the cluster's own locks are not paused", () => {
  assert.equal(paused().acquire(1, 1, [want("quorate/placement")]).status.state, "held");
});

test("a grant for several locks lets those behind it in each of its queues go on", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  log.acquire(2, 1, [want("a"), want("b", "shared")]);
  log.acquire(3, 1, [want("b", "shared")]);
  log.apply(1, { kind: "cancel", claim: 1 });
  assert.equal(log.status(3, 1), `held ${log.revision}`);
});
