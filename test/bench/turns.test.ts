import assert from "node:assert/strict";
import { test } from "node:test";
import { reportOf, type Tally } from "../../bench/peers/turn-report.ts";
import { type Player, takeTurns } from "../../bench/peers/turns.ts";

/** Each turn takes a second, and a second of CPU time. */
function tallyOf(callsByTurn: readonly number[]): Tally {
  const turns = callsByTurn.map((calls) => ({ calls, seconds: 1, cpuMicros: [1e6], lateCpuMicros: 0 }));
  const processes = [{ cpuMicros: turns.length * 1e6, peakMiB: 1, fullCollections: 0 }];
  return { turns, processes, figures: {} };
}

function ratioOf(own: readonly number[], other: readonly number[]): Record<string, unknown> {
  const round = new Map(Object.entries({ own: tallyOf(own), other: tallyOf(other) }));
  return { ...reportOf("load", "phase", [round]).ratios[0] };
}

test("a drift that hits both sides alike changes neither their ratio nor its spread", () => {
  const { rate, cpu, rateSpreadPercent } = ratioOf([200, 400, 800, 100], [100, 200, 400, 50]);
  assert.deepEqual({ rate, cpu, rateSpreadPercent }, { rate: 2, cpu: 0.5, rateSpreadPercent: 0 });
});

test("the spread is twice the standard error of the pairs", () => {
  // The logarithms of the two ratios are ±ln(1.1), which is also their standard error.
  assert.equal(ratioOf([110, 100], [100, 110])["rateSpreadPercent"], 21);
  assert.equal(ratioOf([110], [100])["rateSpreadPercent"], NaN);
});

test("a turn without calls lowers the rate, and so does one without a partner", () => {
  assert.equal(ratioOf([100, 100, 100, 0], [100, 100, 100, 100])["rate"], 0.75);
  assert.equal(ratioOf([100, 100, 100, 20], [100, 100])["rate"], 0.8);
});

test("sides take turns in alternating order, until each has had its time", async () => {
  const order: string[] = [];
  const playerOf = (name: string, secondsByTurn: number[]): Player => {
    const takeTurn = async (): Promise<{ calls: number; seconds: number }> => {
      order.push(name);
      return { calls: 1, seconds: secondsByTurn.shift()! };
    };
    const running = {
      client: null,
      servers: [],
      takeTurn,
      takeFigures: assert.fail,
      [Symbol.asyncDispose]: assert.fail,
    };
    return { name, running, seconds: 1.5 };
  };
  await takeTurns([playerOf("a", [0.5, 1]), playerOf("b", [0.5, 0.5, 0.5])], { callers: 1, seconds: 1.5 });
  assert.deepEqual(order, ["a", "b", "b", "a", "b"]);
});
