import assert from "node:assert/strict";
import { test } from "node:test";
import { type AcquireOptions, election, type HeldLock, lock } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { LogOfOne, TestCaller } from "../log-of-one.ts";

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
  assert.equal(held.remainingMs(), LIMITS.holdMsMax);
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
