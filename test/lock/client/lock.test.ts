import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { lock } from "@quorate/lock";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

function setUp(): { log: LogOfOne; clock: TestClock; first: TestCaller; second: TestCaller } {
  const log = new LogOfOne();
  const clock = new TestClock();
  return { log, clock, first: new TestCaller(log, clock, 1), second: new TestCaller(log, clock, 2) };
}

/** Advances the clock, and renews the sessions of the callers every 100 ms. */
async function passRenewed(clock: TestClock, ms: number, ...callers: readonly TestCaller[]): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    await clock.pass(100);
    for (const caller of callers) caller.renew();
    await settled();
  }
}

test("two lock clients of one caller do not share a lock request", async () => {
  const { clock, first } = setUp();
  const held = await lock(first, clock).acquire("a");
  assert.equal(await lock(first, clock).tryAcquire("a"), null);
  await held.release();
});

test("an acquisition of which nobody knows whether it was applied is settled before its lock request is taken back", async () => {
  const { clock, second } = setUp();
  second.heldBack.add("acquire");
  const controller = new AbortController();
  const refused = assert.rejects(lock(second, clock).acquire("a", { signal: controller.signal }), {
    code: "ABORTED",
    outcome: "not-applied",
  });
  await settled();
  controller.abort();
  await refused;
  await settled();
  assert.deepEqual(second.settledNumbers, [1]);
  assert.deepEqual(second.commands, ["acquire", "cancel"]);
});

test("a grant that arrives too late to be believed counts once the session is renewed and the log confirms it again", async () => {
  const { clock, first } = setUp();
  first.heldBack.add("acquire");
  const acquired = lock(first, clock).acquire("a", { timeoutMs: 0 });
  await clock.pass(900);
  first.letGo();
  await settled();
  assert.deepEqual(first.commands, ["acquire"]);
  first.renew();
  (await acquired).assertHeld();
  assert.deepEqual(first.commands, ["acquire", "confirm"]);
});

test("a grant that arrives too late is refused if the log gave the lock to another meanwhile", async () => {
  const { log, clock, first } = setUp();
  first.heldBack.add("acquire");
  const refused = assert.rejects(lock(first, clock).acquire("a", { timeoutMs: 0 }), { code: "LOCK_LOST" });
  await clock.pass(900);
  first.letGo();
  await settled();
  log.apply(1, { kind: "cancel", claim: 1 });
  first.renew();
  await refused;
});

test("a lock can be had while the wall clock is set, and while it stands still", async () => {
  const { clock, first } = setUp();
  const locks = lock(first, clock);
  clock.step(-600_000);
  await (await locks.acquire("a")).release();
  clock.step(20_000);
  const acquired = locks.acquire("a");
  await settled();
  first.renew();
  (await acquired).assertHeld();
  clock.wallMs = () => 0;
  await clock.pass(100);
  (await locks.acquire("b")).assertHeld();
});

test("an acquisition leaves nothing behind in the signals of its caller and of the session", async (t) => {
  const any = t.mock.method(AbortSignal, "any");
  const { clock, first, second } = setUp();
  const { signal } = new AbortController();
  const [holder, waiter] = [lock(first, clock), lock(second, clock)];
  const countListeners = (): number[] =>
    [signal, first.lease.ended, second.lease.ended].map((source) => getEventListeners(source, "abort").length);
  const acquireBoth = async (): Promise<void> => {
    const held = await holder.acquire("a", { signal });
    const waiting = waiter.acquire("a", { signal });
    await settled();
    await held.release();
    await (await waiting).release();
  };
  await acquireBoth();
  const before = countListeners();
  await acquireBoth();
  assert.deepEqual(countListeners(), before);
  assert.equal(before[0], 0);
  // Some runtimes keep a reference to each combined signal in its sources.
  assert.equal(any.mock.callCount(), 0);
});

test("withLock returns the result of work that ended while the lock was held, even if the session ends before the release", async () => {
  const { clock, first } = setUp();
  first.heldBack.add("release");
  const result = lock(first, clock).withLock("a", () => "done");
  await settled();
  first.end();
  assert.equal(await result, "done");
});

test("if the release fails, withLock throws only if the lock may have been lost during the work", async () => {
  for (const pauseMs of [0, 60_000]) {
    const { log, clock, first } = setUp();
    const locks = lock(first, clock);
    const result = locks.withLock("a", () => {
      // After a pause of a virtual machine, only its wall clock is corrected.
      clock.step(pauseMs);
      log.machine.apply = () => {
        throw new Error("no answer");
      };
      return "done";
    });
    if (pauseMs === 0) assert.equal(await result, "done");
    else await assert.rejects(result, { code: "LOCK_LOST" });
  }
});

test("options out of bounds are refused before anything is sent", async () => {
  const { clock, first } = setUp();
  const locks = lock(first, clock);
  const bad = { code: "BAD_OPTION" };
  await assert.rejects(locks.acquire(""), bad);
  await assert.rejects(locks.acquire([]), bad);
  await assert.rejects(locks.acquire(["a", "a"]), bad);
  await assert.rejects(locks.acquire("a", { delayMs: 60_001 }), bad);
  await assert.rejects(locks.acquire("a", { shared: true, permits: { take: 1, of: 1 } }), bad);
  await assert.rejects(locks.acquire("a", { permits: { take: 2, of: 1 } }), bad);
  await assert.rejects(locks.list({ limit: 0 }), bad);
  assert.deepEqual(first.commands, []);
});

test("a session that lives longer than an hour gets no lock, and the error names the option", async () => {
  const { log, clock } = setUp();
  const tooLong = new TestCaller(log, clock, 3, 3_600_001);
  await assert.rejects(lock(tooLong, clock).acquire("a"), {
    code: "BAD_OPTION",
    outcome: "not-applied",
    message: /sessionTtlMs/,
  });
  assert.deepEqual(tooLong.commands, []);
  assert.equal((await lock(new TestCaller(log, clock, 4, 3_600_000), clock).acquire("a")).state, "held");
});

test("the signal and the time limit of an acquisition that has ended do not end a later one", async () => {
  const { clock, first, second } = setUp();
  const controller = new AbortController();
  const held = await lock(first, clock).acquire("a", { signal: controller.signal, timeoutMs: 100 });
  const waiting = lock(second, clock).acquire("a");
  await settled();
  controller.abort();
  await passRenewed(clock, 200, first, second);
  await held.release();
  assert.equal((await waiting).state, "held");
  await assert.rejects(lock(first, clock).acquire("a", { signal: controller.signal }), { code: "ABORTED" });
  assert.equal((await lock(first, clock).acquire("b")).state, "held");
});

test("a number that no grant can have is no valid token, and the lowest one can be", async () => {
  const { log, clock, first } = setUp();
  log.revision = 0;
  const locks = lock(first, clock);
  await locks.acquire("a");
  const tokens = [1, 0, -1, 1.5, Number.NaN];
  assert.deepEqual(await Promise.all(tokens.map((token) => locks.validate("a", token))), [
    true,
    false,
    false,
    false,
    false,
  ]);
});

test("one lock request may take all permits of the largest semaphore", async () => {
  const { clock, first } = setUp();
  (await lock(first, clock).acquire("s", { permits: { take: 1_000_000, of: 1_000_000 } })).assertHeld();
});
