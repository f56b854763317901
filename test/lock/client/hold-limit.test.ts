import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type AcquireOptions, election, type HeldLock, lock } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";

/** No lease ends during these tests. */
const TTL_MS = 60_000;
const LIMITS = { holdMsMax: 2_500, delayMs: 500 };
const TOO_LONG = { code: "LOCK_LOST", reason: "lock-held-too-long" };

function createScene() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const caller = new TestCaller(log, clock, 1, TTL_MS);
  return { log, clock, caller, locks: lock(caller, clock), rival: lock(new TestCaller(log, clock, 2, TTL_MS), clock) };
}

const WAYS: Record<string, (scene: ReturnType<typeof createScene>, options: AcquireOptions) => Promise<HeldLock>> = {
  acquire: ({ locks }, options) => locks.acquire("a", options),
  tryAcquire: ({ locks }, options) => locks.tryAcquire("a", options),
  withLock: ({ locks }, options) =>
    new Promise((resolve) => void locks.withLock("a", (held) => new Promise(() => resolve(held)), options)),
  campaign: async ({ caller, locks }, options) =>
    (await election("a", caller, locks).campaign(new Uint8Array(), options)).held,
};

for (const [way, take] of Object.entries(WAYS))
  test(`${way} loses its lock after holdMsMax, and the lock passes on after the lock delay`, async () => {
    const scene = createScene();
    const { clock, rival } = scene;
    const held = await take(scene, LIMITS);
    await clock.pass(LIMITS.holdMsMax - 1);
    assert.deepEqual([held.signal.aborted, held.state, held.remainingMs()], [false, "held", 1]);
    await clock.pass(2);
    assert.ok(held.signal.aborted);
    assert.throws(() => held.assertHeld(), TOO_LONG);
    await clock.pass(LIMITS.delayMs - 2);
    assert.equal(await rival.tryAcquire("a"), null);
    await clock.pass(2);
    assert.notEqual(await rival.tryAcquire("a"), null);
  });

for (const fault of ["freeze", "sleep"] as const)
  test(`after a ${fault} beyond holdMsMax, assertHeld throws before any timer has fired`, async () => {
    const { clock, locks } = createScene();
    const held = await locks.acquire("a", LIMITS);
    clock[fault](LIMITS.holdMsMax);
    assert.throws(() => held.assertHeld(), TOO_LONG);
    assert.ok(held.signal.aborted);
  });

test("neither the wait for the lock nor a step of the wall clock counts towards holdMsMax", async () => {
  const { clock, locks, rival } = createScene();
  const first = await rival.acquire("a");
  const waiting = locks.acquire("a", { ...LIMITS, timeoutMs: 0 });
  await clock.pass(2 * LIMITS.holdMsMax);
  await first.release();
  const held = await waiting;
  clock.wallAheadMs += 2 * LIMITS.holdMsMax;
  // The step could have been a pause of this virtual machine, in which the log has ended the lock request.
  assert.throws(() => held.assertHeld(), { reason: "lock-not-confirmed" });
  await settled();
  assert.deepEqual([held.state, held.remainingMs()], ["held", LIMITS.holdMsMax]);
});

for (const hasWaited of [false, true])
  test(`the log ends the lock of a blocked holder that ${hasWaited ? "has" : "has not"} waited, after it has stopped relying on it`, async () => {
    const { log, clock, locks, rival } = createScene();
    const first = hasWaited ? await rival.acquire("a") : null;
    const acquiring = locks.acquire("a", LIMITS);
    await settled();
    await first?.release();
    const held = await acquiring;
    const deadlineMs = log.machine.dueMs();
    assert.ok(deadlineMs > LIMITS.holdMsMax && deadlineMs < LIMITS.holdMsMax + 1_000, `${deadlineMs}`);
    clock.wallAheadMs += deadlineMs / 1.02;
    log.advanceTo(deadlineMs);
    assert.equal(await rival.tryAcquire("a"), null);
    log.advanceTo(deadlineMs + LIMITS.delayMs);
    assert.notEqual(await rival.tryAcquire("a"), null);
    assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
    await settled();
    assert.throws(() => held.assertHeld(), TOO_LONG);
  });

test("a holder whose grant arrives late still gets the whole of holdMsMax", async () => {
  const { clock, caller, locks } = createScene();
  caller.heldBack.add("acquire");
  const acquiring = locks.acquire("a", LIMITS);
  await clock.pass(2_000);
  caller.letGo();
  assert.equal((await acquiring).remainingMs(), LIMITS.holdMsMax);
  assert.deepEqual(caller.commands.slice(0, 2), ["acquire", "collect"]);
});

test("until the nodes know deadlines, the holder's own timer enforces holdMsMax", async () => {
  const { log, clock, caller, locks } = createScene();
  const call = caller.call.bind(caller);
  caller.call = (address, ...rest) =>
    address === "lock@4"
      ? Promise.reject(new QuorateError("NOT_ACTIVE", "old", { outcome: "not-applied" }))
      : call(address, ...rest);
  const held = await locks.acquire("a", LIMITS);
  assert.equal(log.machine.dueMs(), Infinity);
  await clock.pass(LIMITS.holdMsMax + 1);
  assert.throws(() => held.assertHeld(), TOO_LONG);
});

test("withLock drops the result of work that has exceeded holdMsMax", async () => {
  const { clock, locks } = createScene();
  const work = () => clock.freeze(LIMITS.holdMsMax);
  await assert.rejects(locks.withLock("a", work, LIMITS), { ...TOO_LONG, outcome: "applied" });
});

test("0 and Infinity set no limit, and a holdMsMax that is no duration is refused", async () => {
  const { locks } = createScene();
  for (const holdMsMax of [0, Infinity])
    assert.ok((await locks.acquire(`${holdMsMax}`, { holdMsMax })).remainingMs() > TTL_MS / 2);
  for (const holdMsMax of [-1, NaN, "5s"])
    await assert.rejects(locks.acquire("a", { holdMsMax }), { code: "BAD_OPTION", message: /holdMsMax/u });
});

test("a waiter that is blocked past its grant loses it in time, and then acquires again", async () => {
  const { log, clock, caller, locks, rival } = createScene();
  const first = await rival.acquire("a");
  const acquiring = locks.acquire("a", { ...LIMITS, delayMs: 0, timeoutMs: 0 });
  await clock.pass(1_000);
  caller.heldBack.add("collect");
  await first.release();
  await settled();
  log.advanceTo(LIMITS.holdMsMax + 1_000);
  const second = await rival.tryAcquire("a");
  caller.letGo();
  await settled();
  await second.release();
  assert.ok((await acquiring).token > second.token);
});
