import assert from "node:assert/strict";
import { test } from "node:test";
import { lock, lockMachine } from "@quorate/lock";
import { LINEAGE, localLeaseMs } from "@quorate/machine";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

const TTL_MS = 900;
const LEASE_MS = localLeaseMs(TTL_MS);

/** Session 2 holds the lock, and session 1 waits. The waiter gets the event of its grant only after `deliver`. */
async function startWaiting(prepare = (_caller) => {}) {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  const caller = new TestCaller(log, clock, 1, TTL_MS);
  let deliver!: () => void;
  const delivered = new Promise<void>((resolve) => (deliver = resolve));
  const watch = caller.watch.bind(caller);
  caller.watch = async function* (...values) {
    for await (const reply of watch(...values)) {
      if (lockMachine.codecs.event.decode(reply.bytes).status.state === "held") await delivered;
      yield reply;
    }
  };
  prepare(caller);
  log.acquire(2, 1, [want("a")]);
  const acquired = lock(caller, clock).acquire("a", { timeoutMs: 0 });
  await settled();
  const handOver = async () => {
    log.apply(2, { kind: "cancel", claim: 1 });
    await settled();
  };
  const revoke = () => log.apply(3, { kind: "force", lock: "a", token: 0, now: false, reason: "" });
  return { clock, caller, acquired, handOver, deliver, revoke };
}

test("a hand-over costs the waiter no write, and its lease counts from its request", async () => {
  const { clock, caller, acquired, handOver, deliver } = await startWaiting();
  await handOver();
  await clock.pass(100);
  deliver();
  assert.equal((await acquired).remainingMs(), LEASE_MS - 100);
  assert.deepEqual(caller.commands, ["acquire"]);
});

test("a long wait costs no write, because the lease counts from the last renewal before the grant", async () => {
  const { clock, caller, acquired, handOver, deliver } = await startWaiting();
  for (let renewals = 0; renewals < 10; renewals++) {
    await clock.pass(300);
    caller.renew();
  }
  await clock.pass(200);
  await handOver();
  deliver();
  assert.equal((await acquired).remainingMs(), LEASE_MS - 200);
  assert.deepEqual(caller.commands, ["acquire"]);
});

test("a renewal after the grant does not prolong a revoked lock request, but makes its holder ask", async () => {
  const { clock, caller, acquired, handOver, deliver, revoke } = await startWaiting();
  await handOver();
  revoke();
  await clock.pass(300);
  caller.renew();
  deliver();
  const held = await acquired;
  await settled();
  assert.deepEqual([held.remainingMs(), held.revoked], [LEASE_MS - 300, true]);
});

for (const [what, loseTime] of [
  ["a slow network", (clock) => clock.pass(TTL_MS)],
  ["a sleep of the machine", (clock) => clock.sleep(TTL_MS)],
  ["a pause that only the wall clock counts", (clock) => (clock.wallAheadMs += TTL_MS)],
] as const)
  test(`after ${what}, the event of a revoked grant gives no lock`, async () => {
    const { clock, caller, acquired, handOver, deliver, revoke } = await startWaiting();
    await handOver();
    revoke();
    await loseTime(clock);
    caller.renew();
    deliver();
    await assert.rejects(acquired, { code: "LOCK_LOST" });
  });

test("a grant is confirmed if its watch has moved", async () => {
  const { caller, acquired, handOver, deliver } = await startWaiting((moving) => {
    const { watch } = moving;
    moving.watch = (machine, request, options) => (request(0), watch(machine, request, options));
  });
  await handOver();
  deliver();
  await acquired;
  assert.deepEqual(caller.commands, ["acquire", "confirm"]);
});

test("a grant is confirmed if the client has changed clusters", async () => {
  const lineage = { replacements: 0 };
  const { caller, acquired, handOver, deliver } = await startWaiting((each) => (each[LINEAGE] = lineage));
  lineage.replacements += 1;
  await handOver();
  deliver();
  await acquired;
  assert.deepEqual(caller.commands, ["acquire", "confirm"]);
});

test("work waits for a renewal and a confirmation if less than half of the leases is left", async () => {
  const { clock, caller, acquired, handOver, deliver } = await startWaiting();
  await handOver();
  await clock.pass(LEASE_MS / 2 + 1);
  deliver();
  await settled();
  caller.renew();
  assert.equal((await acquired).remainingMs(), LEASE_MS);
});

test("a client whose confirmations take more than half a lease still gets the lock", async () => {
  const { clock, caller, acquired, handOver, deliver } = await startWaiting();
  const call = caller.call.bind(caller);
  caller.call = async (...values) => {
    const reply = await call(...values);
    clock.sleep(0.6 * LEASE_MS);
    caller.renew();
    caller.call = caller.commands.length < 3 ? caller.call : () => new Promise(() => {});
    return reply;
  };
  await handOver();
  await clock.pass(LEASE_MS);
  caller.renew();
  deliver();
  (await acquired).assertHeld();
  assert.deepEqual(caller.commands, ["acquire", "confirm", "confirm"]);
});
