import assert from "node:assert/strict";
import { test } from "node:test";
import type { Violation } from "../../../../sim/src/world/facts/catalogue.ts";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";
import { DenseChecker } from "../../../../sim/src/campaign/invariants/dense.ts";
import { eventually, STUCK_MS, type Waiter } from "../../../../sim/src/world/facts/patience.ts";

const SECOND = { ms: 1_000, promise: "it takes a second" };

function createWaiter(hasDefaultLimits: boolean): Waiter {
  const waiter = {
    hasDefaultLimits,
    nowMs: 0,
    violation: null as Violation | null,
    report: (invariant, witness) => void (waiter.violation ??= { invariant, witness, atMs: waiter.nowMs }),
    sleep: async (ms: number) => void (waiter.nowMs += ms),
  };
  return waiter;
}

test("a slow run passes, and waits only as long as it needs", async () => {
  const waiter = createWaiter(true);
  await eventually(waiter, "K1", () => (waiter.nowMs < 100_000 ? "no leader" : ""));
  assert.equal(waiter.violation, null);
  assert.ok(waiter.nowMs < 103_000);
});

test("a stuck run fails with its last problem, after few polls, and before idle sessions expire", async () => {
  const waiter = createWaiter(false);
  let polls = 0;
  await eventually(waiter, "K1", () => (++polls === 1 ? "no leader" : ["P5", "no replica"]));
  assert.equal(waiter.violation?.invariant, "P5");
  assert.equal(waiter.violation.witness, "stuck for 180000 ms: no replica");
  assert.ok(waiter.nowMs >= STUCK_MS && waiter.nowMs < 300_000);
  assert.ok(polls < 300);
});

test("a promised time counts only with the default limits", async () => {
  const witnessOf = async (waiter: Waiter): Promise<string | undefined> => {
    await eventually(waiter, "W2", () => (waiter.nowMs < 5_000 ? "no answer" : ""), { within: SECOND });
    return waiter.violation?.witness;
  };
  assert.equal(await witnessOf(createWaiter(true)), "slower than 1000 ms, although it takes a second: no answer");
  assert.equal(await witnessOf(createWaiter(false)), undefined);
});

for (const { hasDefaultLimits, calls, callMs, violates } of [
  { hasDefaultLimits: true, calls: 30, callMs: 200, violates: undefined },
  { hasDefaultLimits: true, calls: 30, callMs: 201, violates: "K10" },
  { hasDefaultLimits: true, calls: 4, callMs: 500, violates: undefined },
  { hasDefaultLimits: true, calls: 4, callMs: 501, violates: "K10" },
  { hasDefaultLimits: false, calls: 1, callMs: 100_000, violates: undefined },
  { hasDefaultLimits: false, calls: 1, callMs: STUCK_MS, violates: "K1" },
])
  test(`a dense phase of ${calls} × ${callMs} ms under ${hasDefaultLimits ? "default" : "low"} limits violates ${violates ?? "nothing"}`, async () => {
    const waiter = createWaiter(hasDefaultLimits);
    const caller = async (timed) => {
      for (let count = 0; count < calls; count++) await timed("a call", () => waiter.sleep(callMs));
    };
    await new DenseChecker(waiter, new Coverage()).run(1_000, [caller]);
    assert.equal(waiter.violation?.invariant, violates);
  });
