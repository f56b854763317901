import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaseClock, type LeaseTime } from "@quorate/base";
import { localLeaseMs } from "@quorate/machine";
import { Session } from "../../packages/client/src/sessions/session.ts";
import { FakeClock } from "./fake-clock.ts";

function session(windowMax = 10, sentMs = 0, renewalMayBeDue = (): void => undefined): Session {
  const clock = new LeaseClock(new FakeClock());
  return new Session({ id: 7, clock, ttlMs: 9000, openSentAt: at(sentMs), windowMax, drift: 0.02, renewalMayBeDue });
}

/** A reading of the lease clock at `nowMs`, without any uncertainty. */
function at(nowMs: number): LeaseTime {
  return { nowMs, elapsedMsMin: nowMs, elapsedMsMax: nowMs };
}

test("numbers are released only as far as every one below has its outcome", () => {
  const one = session();
  assert.deepEqual([one.nextNumber(), one.nextNumber(), one.nextNumber(), one.nextNumber()], [1, 2, 3, 4]);
  one.markFinished(2);
  one.markFinished(4);
  assert.equal(one.releasedTo, 0);
  one.markFinished(1);
  assert.equal(one.releasedTo, 2);
  one.markFinished(1);
  one.markFinished(3);
  assert.equal(one.releasedTo, 4);
});

test("there is room only for so many numbers above the released ones", () => {
  const one = session(2);
  one.nextNumber();
  assert.ok(one.canStartCall);
  one.nextNumber();
  assert.ok(!one.canStartCall);
  one.markFinished(2);
  assert.ok(!one.canStartCall);
  one.markFinished(1);
  assert.ok(one.canStartCall);
});

test("a renewal that counts from an earlier moment never shortens the local lease", () => {
  const one = session(10, -5000);
  let renewals = 0;
  const stop = one.onRenewed(() => (renewals += 1));
  one.handleRenewal(at(-1000), 9000);
  assert.equal(one.remainingMs(), localLeaseMs(9000) - 1000);
  one.handleRenewal(at(-3000), 9000);
  assert.equal(one.remainingMs(), localLeaseMs(9000) - 1000);
  assert.equal(renewals, 1);
  stop();
  one.handleRenewal(at(0), 9000);
  assert.equal(renewals, 1);
});

test("a caller that finds the local lease short has the next renewal looked after", () => {
  let short = 0;
  const count = (): void => void (short += 1);
  session(10, 0, count).remainingMs();
  assert.equal(short, 0);
  session(10, -7000, count).remainingMs();
  assert.equal(short, 1);
});

test("the next renewal is due after a third of the lifetime, sooner if the local lease is short, and never in a rush", () => {
  assert.equal(session().renewalDueInMs(at(0)), 3000);
  assert.equal(session(10, -4000).renewalDueInMs(at(0)), localLeaseMs(9000) - 4000 - 3000);
  assert.equal(session(10, -9000).renewalDueInMs(at(-100)), 800);
});

test("the end of a session ends the local lease and fires its signal, once", () => {
  const one = session();
  let fired = 0;
  one.ended.addEventListener("abort", () => (fired += 1));
  one.end();
  one.end();
  assert.equal(fired, 1);
  assert.deepEqual([one.remainingMs(), one.endsInMs()], [0, 0]);
  one.handleRenewal(at(0), 9000);
  assert.deepEqual([one.remainingMs(), one.endsInMs()], [0, 0]);
});
