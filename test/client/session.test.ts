import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaseClock, type LeaseTime } from "@quorate/base";
import { localLeaseMs } from "@quorate/machine";
import { Session } from "../../packages/client/src/requests/session.ts";
import { TestClock } from "../test-clock.ts";

function session(windowMax = 10, sentMs = 0, renewalMayBeDue = (): void => undefined): Session {
  const clock = new LeaseClock(new TestClock());
  return new Session({ id: 7, clock, ttlMs: 9000, openSentAt: at(sentMs), windowMax, drift: 0.02, renewalMayBeDue });
}

/** A reading of the lease clock at `nowMs`, without any uncertainty. */
function at(nowMs: number): LeaseTime {
  return { nowMs, elapsedMsMin: nowMs, elapsedMsMax: nowMs };
}

test("a renewal that counts from an earlier moment never shortens the local lease", () => {
  const one = session(10, -5000);
  let renewals = 0;
  const stop = one.onRenewed(() => (renewals += 1));
  one.handleRenewal(at(-1000), 9000, 7);
  assert.equal(one.remainingMs(), localLeaseMs(9000) - 1000);
  one.handleRenewal(at(-3000), 9000, 7);
  assert.equal(one.remainingMs(), localLeaseMs(9000) - 1000);
  assert.equal(renewals, 1);
  stop();
  one.handleRenewal(at(0), 9000, 7);
  assert.equal(renewals, 1);
});

test("the end of a session ends the local lease and fires its signal, once", () => {
  const one = session();
  let fired = 0;
  one.ended.addEventListener("abort", () => (fired += 1));
  one.end();
  one.end();
  assert.equal(fired, 1);
  assert.deepEqual([one.remainingMs(), one.endsInMs()], [0, 0]);
  one.handleRenewal(at(0), 9000, 7);
  assert.deepEqual([one.remainingMs(), one.endsInMs()], [0, 0]);
});
