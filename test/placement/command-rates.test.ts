import assert from "node:assert/strict";
import { test } from "node:test";
import { CommandRates } from "../../packages/placement/src/node/command-rates.ts";

function rateAfter(rates: CommandRates, nowMs: number, count: number): number {
  return rates.measure(nowMs, new Map([[2, count]])).get(2)!;
}

test("a steady load is measured as it is, at any interval", () => {
  for (const everyMs of [250, 5_000, 120_000]) {
    const rates = new CommandRates();
    assert.equal(rateAfter(rates, 0, 1_000), 0);
    let rate = 0;
    for (let nowMs = everyMs; nowMs <= 600_000; nowMs += everyMs) rate = rateAfter(rates, nowMs, 1_000 + nowMs / 10);
    assert.ok(Math.abs(rate - 100) < 2, `${rate} per second`);
  }
});

test("a short burst counts as a mean over about half a minute", () => {
  const rates = new CommandRates();
  rateAfter(rates, 0, 0);
  const after = rateAfter(rates, 1_000, 3_000);
  assert.ok(after > 60 && after < 150, `${after} per second`);
  assert.ok(rateAfter(rates, 121_000, 3_000) < 10);
});

test("a replica that begins again has no load at first", () => {
  const rates = new CommandRates();
  rateAfter(rates, 0, 0);
  rateAfter(rates, 5_000, 9_000);
  assert.equal(rateAfter(rates, 10_000, 50), 0);
  assert.equal(rateAfter(rates, 10_000, 50), 0);
});
