import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { lock, lockMachine } from "@quorate/lock";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

function setUp() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const caller = new TestCaller(log, clock, 1);
  return { log, clock, caller, locks: lock(caller, clock) };
}

/** Lets the next call fail after the log has applied it. */
function loseNextReply(caller, error) {
  const { call } = caller;
  caller.call = async (...values) => {
    caller.call = call;
    await caller.call(...values);
    throw error;
  };
}

test("a refusal by the log names its reason, and leaves no lock request to cancel", async () => {
  const { log, caller, locks } = setUp();
  log.liveSessions.delete(1);
  await assert.rejects(locks.acquire("a"), { code: "SESSION_ENDED", detail: { reason: "no-session", lock: "a" } });
  await settled();
  assert.deepEqual(caller.commands, ["acquire"]);
});

test("a fresh grant waits until the client may rely on its session again", async () => {
  const { clock, caller, locks } = setUp();
  await clock.pass(900);
  const acquired = locks.acquire("a");
  await settled();
  caller.renew();
  (await acquired).assertHeld();
});

test("an acquisition gives up after three sessions have ended under it, and cancels its lock request", async () => {
  const { log, caller, locks } = setUp();
  caller.session = async () => ({ ...caller.lease, id: 99 });
  await assert.rejects(locks.acquire("a"), { code: "SESSION_ENDED" });
  await settled();
  assert.deepEqual([caller.commands, log.status(1, 1)], [["acquire", "acquire", "acquire", "cancel"], "none"]);
});

test("after an error that may have left a lock request, the request is cancelled; only an unknown outcome is settled first", async () => {
  const request = { session: 1, number: 7 };
  for (const [error, settledNumbers] of [
    [new TypeError("a bug"), []],
    [new QuorateError("TOO_LARGE", "the result was dropped", { outcome: "applied", request }), []],
    [new QuorateError("DEADLINE", "no reply", { outcome: "unknown", request }), [7]],
  ]) {
    const { log, caller, locks } = setUp();
    loseNextReply(caller, error);
    await assert.rejects(locks.acquire("a"), (thrown) => thrown === error);
    await settled();
    assert.deepEqual([log.status(1, 1), caller.settledNumbers], ["none", settledNumbers]);
  }
});

test("the cancellation is retried while no session can be had, unless the client is closed", async () => {
  for (const [code, status] of [
    ["OVERLOADED", /^none/],
    ["CLOSED", /^held/],
  ]) {
    const { log, clock, caller, locks } = setUp();
    let sessions = 0;
    caller.session = async () => {
      if (++sessions === 2) throw new QuorateError(code, "no session", { outcome: "not-applied" });
      return caller.lease;
    };
    loseNextReply(caller, new TypeError("a bug"));
    await assert.rejects(locks.acquire("a"), TypeError);
    await clock.pass(200);
    assert.match(log.status(1, 1), status);
  }
});

test("a waiter sends nothing while it is queued or delayed, unless it has asked for onDelayed", async () => {
  const { log, caller, locks } = setUp();
  caller.read = assert.fail;
  log.acquire(2, 1, [want("a")], { delayMs: 500 });
  const acquired = locks.acquire("a");
  await settled();
  log.endSessions(2);
  await settled();
  assert.deepEqual(caller.commands, ["acquire"]);
  log.advanceTo(500);
  (await acquired).assertHeld();
});

for (const state of ["queued", "delayed"])
  test(`an outdated event neither grants nor ends a lock request that is still ${state}`, async () => {
    const { log, caller, locks } = setUp();
    const watch = caller.watch.bind(caller);
    caller.watch = async function* (...values) {
      const status = { claim: 1, state: "none", token: 0, untilMs: 0 };
      yield { bytes: lockMachine.codecs.event.encode({ kind: "claim", status }) };
      yield* watch(...values);
    };
    log.acquire(2, 1, [want("a")], { delayMs: 500 });
    if (state === "delayed") log.endSessions(2);
    const acquired = locks.acquire("a");
    await settled();
    assert.equal(log.status(1, 1), state);
    log.apply(3, { kind: "force", lock: "a", token: 0, now: true, reason: "" });
    (await acquired).assertHeld();
  });

for (const [what, error, isAborted, expected] of [
  [
    "a deadline of the request",
    new QuorateError("DEADLINE", "late", { outcome: "not-applied" }),
    false,
    { code: "DEADLINE", detail: { lock: "a" } },
  ],
  ["a foreign error", new Error("aborted"), false, { code: "DEADLINE" }],
  ["a refusal", new QuorateError("DENIED", "no right", { outcome: "not-applied" }), false, { code: "DENIED" }],
  ["the caller's signal", new QuorateError("ABORTED", "fired", { outcome: "not-applied" }), true, { code: "ABORTED" }],
] as const)
  test(`the time limit together with ${what} gives ${expected.code}`, async () => {
    const { clock, caller, locks } = setUp();
    const controller = new AbortController();
    caller.call = async (_machine, _command, { signal }) => {
      await once(signal, "abort");
      if (isAborted) controller.abort();
      throw error;
    };
    const rejected = assert.rejects(locks.acquire("a", { timeoutMs: 50, signal: controller.signal }), expected);
    await clock.pass(50);
    await rejected;
  });
