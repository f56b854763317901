import assert from "node:assert/strict";
import { test } from "node:test";
import { Budget } from "../../../packages/server/page/budget.ts";
import { LagMeter } from "../../../packages/server/page/lag.ts";

/** Returns what the meter says about an answer that takes no time. */
function answer(meter: LagMeter, atMs: number, node: number, slot: number, timeline = 0): number | null {
  return meter.measure({ node, chosen: slot, applied: slot, timeline }, atMs, atMs);
}

test("a node that keeps up has no lag, however long before the leader it is asked", () => {
  const meter = new LagMeter();
  const lags = new Set<number | null>();
  for (let nowMs = 0; nowMs < 20_000; nowMs += 500) {
    // One slot is chosen in each millisecond, and the follower's answer is 250 ms old.
    lags.add(answer(meter, nowMs, 1, nowMs + 250));
    lags.add(answer(meter, nowMs + 1, 2, nowMs));
  }
  assert.deepEqual([...lags], [null, 0]);
});

test("a node lags behind what a leader has reported before it failed, even by one slot", () => {
  const meter = new LagMeter();
  answer(meter, 0, 1, 200);
  assert.equal(answer(meter, 500, 3, 50), null, "it is too early to tell");
  for (let nowMs = 1_000; nowMs < 60_000; nowMs += 500) assert.equal(answer(meter, nowMs, 3, 50), 150);
  assert.equal(answer(meter, 60_000, 3, 199), 1);
  assert.equal(answer(meter, 60_500, 3, 200), 0);
});

test("after a failover, the slots of the old primary do not count", () => {
  const meter = new LagMeter();
  answer(meter, 0, 1, 200);
  assert.equal(answer(meter, 2_000, 4, 150, 1), 0);
});

test("a budget allows a burst, and then its rate", (context) => {
  let nowMs = 60_000;
  context.mock.method(performance, "now", () => nowMs);
  const budget = new Budget({ perSecond: 10, burst: 100 });
  budget.spend(100);
  assert.equal(budget.isAvailable, true);
  budget.spend(50);
  nowMs += 4_999;
  assert.equal(budget.isAvailable, false);
  nowMs += 1;
  assert.equal(budget.isAvailable, true);
});
