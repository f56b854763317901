import assert from "node:assert/strict";
import { test } from "node:test";
import { type HeldLock, lock } from "@quorate/lock";
import { localLeaseMs } from "@quorate/machine";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

const TTL_MS = 900;
/** How long the client may rely on one confirmation. */
const SPAN_MS = localLeaseMs(TTL_MS);
/** The lock delay. */
const DELAY_MS = 500;

interface Scene {
  readonly log: LogOfOne;
  readonly clock: TestClock;
  readonly caller: TestCaller;
  readonly held: HeldLock;
  /** Every state that was reported, and "signal" when the abort signal fired. */
  readonly told: string[];
}

async function hold(clock = new TestClock()): Promise<Scene> {
  const log = new LogOfOne();
  const caller = new TestCaller(log, clock, 1, TTL_MS);
  const held = await lock(caller, clock).acquire("a", { delayMs: DELAY_MS });
  const told: string[] = [];
  held.onState((state) => told.push(state));
  held.signal.addEventListener("abort", () => told.push("signal"));
  return { log, clock, caller, held, told };
}

test("without renewals a lock is held, then in jeopardy, then lost, and the signal fires before the log may expire the session", async () => {
  const { clock, held, told } = await hold();
  await clock.pass((SPAN_MS * 2) / 3 - 1);
  assert.deepEqual(told, []);
  await clock.pass(2);
  assert.deepEqual(told, ["jeopardy"]);
  held.assertHeld();
  await clock.pass(SPAN_MS / 3 - 2);
  held.assertHeld();
  await clock.pass(1.01);
  assert.deepEqual(told, ["jeopardy", "signal", "lost"]);
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
  assert.ok(SPAN_MS < TTL_MS);
  await clock.pass(DELAY_MS);
  assert.equal(clock.timers, 0);
});

test("with a coarse uptime, the state may be ahead of the timers, but the signal fires within the lease", async () => {
  const clock = new TestClock();
  clock.uptimeMs = () => Math.floor(clock.nowMs() / 10) * 10;
  // The next step of the uptime looks like a sleep of 9 ms.
  await clock.pass(9);
  const { held, told } = await hold(clock);
  const endMs = clock.nowMs() + SPAN_MS;
  const lastStepBeforeJeopardyMs = Math.floor((endMs - SPAN_MS / 3) / 10) * 10;
  await clock.pass(lastStepBeforeJeopardyMs - clock.nowMs());
  assert.deepEqual(told, []);
  assert.equal(held.state, "jeopardy");
  await clock.until(() => held.signal.aborted);
  assert.deepEqual(told, ["jeopardy", "signal", "lost"]);
  assert.ok(clock.nowMs() <= endMs && clock.nowMs() > endMs - 10);
});

test("a renewed session alone does not prolong the local lease of the lock", async () => {
  const { clock, caller, told } = await hold();
  caller.heldBack.add("confirm");
  for (let count = 0; count < 9; count++) {
    await clock.pass(100);
    caller.renew();
  }
  assert.deepEqual(told, ["jeopardy", "signal", "lost"]);
});

test("the local lease counts from when the question left, not from when the answer came", async () => {
  const { clock, caller, held } = await hold();
  await clock.pass(300);
  caller.heldBack.add("confirm");
  // Renew the session for long enough that only the lock's own confirmation limits the local lease.
  caller.renew(10 * TTL_MS);
  await clock.pass(200);
  caller.letGo();
  await settled();
  assert.equal(Math.round(held.remainingMs()), Math.round(SPAN_MS - 200));
  assert.deepEqual(caller.commands, ["acquire", "confirm"]);
});

test("an answer that comes after the local lease ended revives nothing", async () => {
  const { log, clock, caller, held, told } = await hold();
  caller.heldBack.add("confirm");
  caller.renew();
  await settled();
  await clock.pass(870);
  assert.equal(held.state, "lost");
  caller.renew();
  caller.letGo();
  await settled();
  assert.deepEqual(told, ["jeopardy", "signal", "lost"]);
  await clock.pass(DELAY_MS);
  assert.equal(log.status(1, held.claim), "none", "a lock that nobody holds is given back");
});

test("assertHeld compares clocks, so a blocked event loop does not hide the loss", async () => {
  const { clock, held, told } = await hold();
  clock.freeze(SPAN_MS + 1);
  assert.deepEqual(told, []);
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
  assert.equal(held.signal.aborted, true);
});

test("sleep of the machine shortens the local lease by as much", async () => {
  const { clock, held, told } = await hold();
  clock.sleep(SPAN_MS / 2);
  held.assertHeld();
  assert.equal(Math.round(held.remainingMs()), Math.round(SPAN_MS / 2));
  clock.sleep(SPAN_MS / 2);
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
  assert.deepEqual(told, ["signal", "lost"], "though the monotonic clock stood still");
});

test("a confirmation that was sent before the machine slept is believed for less by the sleep", async () => {
  const { clock, caller, held } = await hold();
  await clock.pass(100);
  caller.heldBack.add("confirm");
  caller.renew(10 * TTL_MS);
  await settled();
  clock.sleep(150);
  caller.letGo();
  await settled();
  assert.equal(Math.round(held.remainingMs()), Math.round(SPAN_MS - 150));
});

test("a small step of the wall clock, or one back, leaves a lock held", async () => {
  const { clock, caller, held, told } = await hold();
  for (const ms of [25, 300, -300, -3_600_000]) {
    clock.step(ms);
    held.assertHeld();
    await clock.pass(20);
  }
  assert.deepEqual(told, []);
  assert.deepEqual(caller.commands, ["acquire"]);
});

test("a wall clock set ahead by more than the local lease puts a lock in jeopardy until the log has confirmed it", async () => {
  const { clock, caller, held, told } = await hold();
  caller.heldBack.add("confirm");
  clock.step(20_000);
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST", message: /in doubt/ });
  assert.deepEqual([held.state, held.remainingMs(), held.signal.aborted], ["jeopardy", 0, false]);
  await settled();
  assert.deepEqual(caller.commands, ["acquire", "confirm"], "the log is asked at once, and once");
  caller.renew();
  caller.letGo();
  await settled();
  held.assertHeld();
  assert.deepEqual(told, ["jeopardy", "held"]);
});

test("a lock in doubt is lost as soon as the log says so, and when its local lease has ended for certain", async () => {
  const ended = await hold();
  ended.clock.step(20_000);
  assert.equal(ended.held.state, "jeopardy");
  ended.caller.end();
  assert.deepEqual(ended.told, ["jeopardy", "signal", "lost"]);

  const silent = await hold();
  silent.caller.heldBack.add("confirm");
  silent.clock.step(20_000);
  await silent.clock.pass(SPAN_MS - 1);
  assert.equal(silent.held.state, "jeopardy");
  await silent.clock.pass(2);
  assert.deepEqual(silent.told, ["jeopardy", "signal", "lost"]);
});

test("the local lease ends before the release leaves, and a second release sends nothing", async () => {
  const { caller, held, told } = await hold();
  caller.heldBack.add("release");
  const released = held.release();
  assert.deepEqual(told, ["released"]);
  assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" });
  void held.release();
  caller.letGo();
  await released;
  assert.deepEqual(caller.commands, ["acquire", "release"]);
  assert.equal(held.signal.aborted, false);
});

test("a client that loses a lock while its session lives keeps it closed for the lock delay", async () => {
  for (const isForced of [true, false]) {
    const { log, clock, caller, held } = await hold();
    if (isForced) log.apply(4, { kind: "force", lock: "a", token: 0, now: false, reason: "test" });
    log.acquire(2, 1, [want("a")]);
    await clock.pass(SPAN_MS);
    assert.equal(held.state, "lost");
    caller.renew();
    await clock.pass(DELAY_MS - 1);
    assert.equal(log.status(2, 1), "queued");
    await clock.pass(2);
    assert.match(log.status(2, 1), /^held/);
  }
});

test("a client leaves the lock delay to the log if the session ends after the loss of the lock", async () => {
  const { clock, caller, held } = await hold();
  await clock.pass(SPAN_MS);
  assert.equal(held.state, "lost");
  caller.end();
  assert.equal(clock.timers, 0);
  assert.deepEqual(caller.commands, ["acquire"]);
});

test("a confirmation that fails is asked again while the local lease lasts", async () => {
  const { log, clock, caller, held } = await hold();
  const { machine } = log;
  let failures = 2;
  log.machine = new Proxy(machine, {
    get: (target, name) => {
      if (name !== "apply") return Reflect.get(target, name).bind?.(target);
      return (...apply: Parameters<typeof machine.apply>) => {
        if (failures-- > 0) throw new Error("not now");
        return target.apply(...apply);
      };
    },
  });
  await clock.pass(200);
  caller.renew();
  await clock.pass(450);
  assert.equal(held.state, "held");
  // The local lease counts from the session's renewal 450 ms ago. Without the confirmation, it
  // would count from the acquisition 650 ms ago.
  assert.equal(Math.round(held.remainingMs()), Math.round(SPAN_MS - 450));
});

test("a status with another token, or without a grant, ends the lock at once although its local lease lasts", async () => {
  for (const [state, laterBy] of [
    ["held", 1],
    ["queued", 0],
  ]) {
    const { caller, held } = await hold();
    held.handleStatus({ claim: held.claim, state, token: held.token + laterBy, untilMs: 0 }, caller.lease.clock.read());
    assert.throws(() => held.assertHeld(), { code: "LOCK_LOST", reason: "lock-revoked" });
  }
});

test("a released lock has no time left, and a late status does not make it lost", async () => {
  const { caller, held, told } = await hold();
  held.assertHeldUntilRelease();
  await held.release();
  held.handleStatus({ claim: held.claim, state: "none", token: 0, untilMs: 0 }, caller.lease.clock.read());
  assert.deepEqual([held.remainingMs(), told], [0, ["released"]]);
});

test("a release succeeds if the session ends first, because that frees the lock, too", async () => {
  const { caller, held } = await hold();
  caller.heldBack.add("release");
  const released = held.release();
  caller.end();
  await assert.doesNotReject(released);
});

test("a lock in doubt asks the log once, however often its state is read", async () => {
  const { clock, caller, held } = await hold();
  caller.heldBack.add("confirm");
  clock.step(20_000);
  assert.deepEqual([held.state, held.state], ["jeopardy", "jeopardy"]);
  caller.letGo();
  await settled();
  assert.deepEqual(caller.commands, ["acquire", "confirm"]);
});

test("reading the state sets no new timer, unless a sleep has made the next check due earlier", async (t) => {
  const { clock, held } = await hold();
  const timers = clock.timers;
  const after = t.mock.method(clock, "after");
  assert.deepEqual([held.state, held.state, after.mock.callCount()], ["held", "held", 0]);
  clock.sleep(100);
  assert.deepEqual([held.state, after.mock.callCount(), clock.timers], ["held", 1, timers]);
});
