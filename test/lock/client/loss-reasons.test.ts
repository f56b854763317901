import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { interruptHolder, lock } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";

const TTL_MS = 900;

async function revoke({ caller, operator, clock }, now: boolean) {
  await operator.forceRelease("a", { allHolders: true, now, reason: "a test" });
  await clock.pass(TTL_MS / 3);
  caller.renew();
  await settled();
  await clock.pass(TTL_MS);
}

for (const { what, reason, lose } of [
  { what: "a forced release", reason: "lock-revoked", lose: (scene) => revoke(scene, false) },
  { what: "a forced release with now", reason: "lock-revoked", lose: (scene) => revoke(scene, true) },
  { what: "an outage", reason: "lock-not-confirmed", lose: ({ clock }) => clock.pass(TTL_MS) },
  { what: "the end of its session", reason: "lock-session-ended", lose: ({ caller }) => caller.end() },
  { what: "the closing of its client", reason: "lock-client-closing", lose: ({ held }) => interruptHolder(held) },
])
  test(`a lock that is lost by ${what} has the reason ${reason}`, async () => {
    const [log, clock] = [new LogOfOne(), new TestClock()];
    const caller = new TestCaller(log, clock, 1, TTL_MS);
    const held = await lock(caller, clock).acquire("a");
    await lose({ caller, clock, held, operator: lock(new TestCaller(log, clock, 2), clock) });
    assert.throws(() => held.assertHeld(), { code: "LOCK_LOST", reason });
    assert.deepEqual([held.signal.reason.reason, held.revoked], [reason, reason === "lock-revoked"]);
  });

test("an acquisition whose session ends before its reply arrives is not applied", async () => {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const caller = new TestCaller(log, clock, 1, TTL_MS);
  caller.call = () => Promise.reject(new QuorateError("SESSION_ENDED", "the page was left", { outcome: "unknown" }));
  await assert.rejects(lock(caller, clock).acquire("a"), { code: "SESSION_ENDED", outcome: "not-applied" });
});
