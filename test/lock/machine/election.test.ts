import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne, want } from "../log-of-one.ts";

test("of the holders of a shared lock, the one that came first leads, unless it is lost", () => {
  const log = new LogOfOne();
  const leader = () => log.query({ kind: "leader", lock: "a" }).leader?.session;
  log.acquire(1, 1, [want("a")]);
  for (const session of [2, 3]) log.acquire(session, 1, [want("a", "shared")], { delayMs: 500 });
  log.apply(1, { kind: "cancel", claim: 1 });
  log.acquire(4, 1, [want("a", "shared")], { delayMs: 500 });
  for (const session of [2, 3, 4]) {
    assert.equal(leader(), session);
    log.endSessions(session);
  }
  assert.equal(leader(), undefined);
});
