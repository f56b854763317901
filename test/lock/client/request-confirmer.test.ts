import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { lockMachine } from "@quorate/lock";
import { RequestConfirmer, RETRY_MS } from "../../../packages/lock/src/client/request-confirmer.ts";
import { CONFIRMED_REQUESTS_MAX } from "../../../packages/lock/src/machine/limits.ts";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

function setUp(count = 1) {
  const clock = new TestClock();
  const caller = new TestCaller(new LogOfOne(), clock, 1);
  const confirmer = new RequestConfirmer(caller, clock, caller.lease);
  const held = Array.from({ length: count }, (_, index) => {
    const lockRequest = {
      claim: index + 1,
      statuses: 0,
      checks: 0,
      handleStatus: () => lockRequest.statuses++,
      checkClocks: () => lockRequest.checks++,
    };
    confirmer.add(lockRequest);
    return lockRequest;
  });
  return { clock, caller, confirmer, held };
}

test("one timer lets all locks read their clocks each second, as long as there are any", async () => {
  const { clock, confirmer, held } = setUp(2);
  await clock.pass(3_000);
  assert.deepEqual(
    held.map(({ checks }) => checks),
    [3, 3],
  );
  for (const lockRequest of held) confirmer.remove(lockRequest);
  assert.equal(clock.timers, 0);
  confirmer.add(held[0]);
  await clock.pass(1_000);
  assert.equal(held[0].checks, 4);
});

test("a check that ends the last lock leaves no timer, and one that replaces it leaves one", async () => {
  for (const [isReplaced, timers] of [
    [false, 0],
    [true, 1],
  ] as const) {
    const { clock, confirmer, held } = setUp();
    held[0].checkClocks = () => {
      confirmer.remove(held[0]);
      if (isReplaced) confirmer.add({ claim: 2 });
    };
    await clock.pass(1_000);
    assert.equal(clock.timers, timers);
  }
});

test("the checks go on after a listener has thrown in one, because a lock has no other timer until its last second", async () => {
  const { clock, held } = setUp();
  const { checkClocks } = held[0];
  held[0].checkClocks = () => {
    held[0].checkClocks = checkClocks;
    throw new Error("a listener has failed");
  };
  await assert.rejects(clock.pass(1_000), /a listener has failed/);
  await clock.pass(1_000);
  assert.equal(held[0].checks, 1);
});

test("many lock requests are confirmed in as few commands as the limit allows", async () => {
  for (const [count, commands] of [
    [CONFIRMED_REQUESTS_MAX, 1],
    [CONFIRMED_REQUESTS_MAX + 1, 2],
  ] as const) {
    const { caller, confirmer, held } = setUp(count);
    confirmer.confirm();
    await settled();
    assert.equal(caller.commands.length, commands);
    assert.ok(held.every(({ statuses }) => statuses === 1));
  }
});

test("a reply that does not fit the request confirms nothing, and is remembered until a retry succeeds", async () => {
  for (const result of [
    { kind: "busy", delayedUntilMs: 0 },
    { kind: "confirmed", session: 1, statuses: [] },
  ] as const) {
    const { clock, caller, confirmer, held } = setUp();
    const { call } = caller;
    caller.call = async () => ({ bytes: lockMachine.codecs.result.encode(result) });
    confirmer.confirm();
    await settled();
    assert.deepEqual([confirmer.lastError.code, held[0].statuses], ["BAD_COMMAND", 0]);
    caller.call = call;
    await clock.pass(RETRY_MS);
    assert.deepEqual([confirmer.lastError, held[0].statuses], [null, 1]);
  }
});

test("a cancellation is retried after each error, except that of a closed client", async () => {
  for (const [error, attempts] of [
    [new QuorateError("OVERLOADED", "busy", { outcome: "not-applied" }), 3],
    [new TypeError("a bug"), 3],
    [new QuorateError("CLOSED", "closed", { outcome: "not-applied" }), 1],
  ] as const) {
    const { clock, caller, confirmer } = setUp(0);
    let calls = 0;
    caller.call = async () => {
      calls++;
      throw error;
    };
    confirmer.withdraw(1);
    await clock.pass(2 * RETRY_MS);
    assert.deepEqual([calls, confirmer.lastError], [attempts, error]);
  }
});
