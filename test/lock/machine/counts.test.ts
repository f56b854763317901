import assert from "node:assert/strict";
import { test } from "node:test";
import { countingLockMachine, LockCounts } from "@quorate/lock";
import { imageBytes, LogOfOne, want } from "../log-of-one.ts";

/** Runs the same steps each time, and returns the image. */
function contend(counts?: LockCounts): Uint8Array {
  const log = new LogOfOne();
  if (counts !== undefined) log.machine = countingLockMachine(counts).create(log.context());
  for (const session of [1, 2, 3, 4]) {
    log.acquire(session, 1, [want("a", session === 1 ? "exclusive" : "shared")]);
    log.acquire(session, 2, [want("quorate/own")]);
  }
  log.acquire(4, 3, [want("a")], { wait: false });
  log.advanceTo(30);
  log.apply(4, { kind: "cancel", claim: 1 });
  for (const reason of ["once", "again"]) log.apply(4, { kind: "force", lock: "a", token: 0, now: false, reason });
  log.advanceTo(100);
  log.endSessions(1);
  return imageBytes(log.machine.image());
}

test("the leader counts each wait and loss once, also if it replays them, and its image stays the same", () => {
  const counts = new LockCounts(() => true);
  contend(counts);
  assert.deepEqual(contend(counts), contend());
  assert.equal(counts.waits.granted.sumMs, 200);
  assert.equal(counts.waits.abandoned.sumMs, 30);
  assert.equal(counts.busyTries, 1);
  assert.deepEqual(counts.lost, { expired: 0, closed: 0, forced: 1 });
});

test("a follower counts nothing, even if it later replays the steps as the leader", () => {
  let isLeading = false;
  const counts = new LockCounts(() => isLeading);
  contend(counts);
  isLeading = true;
  contend(counts);
  assert.deepEqual(counts, new LockCounts(() => false));
});
