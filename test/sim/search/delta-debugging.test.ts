import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { reduceList } from "../../../sim/src/search/delta-debugging.ts";

/** Reduces the numbers below `length`, for a failure that needs those of `needed`. */
async function reduce(length, needed, options = {}) {
  let list = Array.from({ length }, (_, index) => index);
  let runs = 0;
  const tryWithout = async (from, count) => {
    const candidate = list.toSpliced(from, count);
    const fails = needed.every((item) => candidate.includes(item));
    runs += 1;
    if (fails) list = candidate;
    return fails;
  };
  await reduceList({ list: () => list, tryWithout, isOver: () => runs >= (options.runsMax ?? Infinity), ...options });
  return { list, runs };
}

test("exactly the items that a failure needs remain, from either end", async () => {
  const needs = fc.array(fc.boolean(), { maxLength: 40 });
  const order = fc.constantFrom("last to first", "first to last");
  await fc.assert(
    fc.asyncProperty(needs, order, async (needs, order) => {
      const needed = needs.flatMap((isNeeded, index) => (isNeeded ? [index] : []));
      assert.deepEqual((await reduce(needs.length, needed, { order })).list, needed);
    }),
  );
});

test("one item of a thousand is found in a number of runs that grows with the logarithm", async () => {
  const { list, runs } = await reduce(1000, [317]);
  assert.deepEqual(list, [317]);
  assert.ok(runs <= 21, `${runs} runs`);
});

test("no run begins once the budget is over, and no group is smaller than the last size", async () => {
  assert.equal((await reduce(1000, [317], { runsMax: 3 })).runs, 3);
  assert.deepEqual((await reduce(8, [5], { lastSize: 2 })).list, [4, 5]);
});

test("the reduction ends even if other items take the place of each removed one", async () => {
  let runs = 0;
  await reduceList({ list: () => [1, 2, 3, 4], tryWithout: async () => ++runs > 0, isOver: () => runs > 100 });
  assert.equal(runs, 1 + 2 + 4);
});
