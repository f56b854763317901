import assert from "node:assert/strict";
import { test } from "node:test";
import { MajorityClock } from "../../../packages/cluster/src/dates/majority-clock.ts";
import { startClocks } from "./clocks.ts";

function start(...clocks: Parameters<typeof startClocks>) {
  const run = startClocks(...clocks);
  const majority = new MajorityClock(run.context);
  /** Returns the bounds relative to the clock of node 1, and their spread. */
  const measure = async (nodes = [1, 2, 3]) => {
    const { earliestMs, latestMs, spreadMs } = await run.clock.finish(majority.measure(nodes));
    return [earliestMs - run.clock.wallAheadMs, latestMs - run.clock.wallAheadMs, spreadMs];
  };
  return { ...run, majority, measure };
}

test("no minority of the clocks decides the date (rule 45)", async () => {
  assert.deepEqual(await start({ 2: 900, 3: 50_000 }).measure(), [900, 900, 0]);
  assert.deepEqual(await start({ 2: 900 }).measure(), [0, 900, 900]);
  assert.deepEqual(await start({}).measure([1]), [0, 0, 0]);
  await assert.rejects(start({}).measure(), { code: "OVERLOADED" });
  await assert.rejects(start({ 2: 0 }).measure([1, 2, 3, 4]), { code: "OVERLOADED" });
});

test("a minority of the nodes tells the date if it is a quorum, as it may be with zones", async () => {
  const { clock, majority } = start({ 2: 0, 4: 50_000, 5: 0 });
  const bounds = await clock.finish(majority.measure([1, 2, 3, 4, 5, 6, 7, 8, 9], (nodes) => nodes.length === 4));
  assert.deepEqual([bounds.earliestMs, bounds.latestMs], [clock.wallAheadMs, clock.wallAheadMs]);
});

test("the delay of an answer widens the bounds, and does not count as disagreement", async () => {
  assert.deepEqual(await start({ 2: 0 }, { 2: 400 }).measure(), [0, 400, 0]);
});

test("a slow node is waited for only if the majority differs, and not for long", async () => {
  for (const [aheadMs, delayMs, tookMs] of [
    [100, 300, 0],
    [450, 300, 300],
    [450, 3_000, 500],
  ] as const) {
    const { clock, measure } = start({ 2: aheadMs, 3: 0 }, { 3: delayMs });
    await measure();
    clock.assertSoonAfter(tookMs);
  }
});

test("a clock that is more than 2 s from the majority is reported, and so are clocks without a majority", async () => {
  for (const [aheadMs, expected] of [
    [{ 2: 0, 3: 2_000 }, /^$/],
    [{ 2: 0, 3: 2_001 }, /^the clock of node 3 is 2 s ahead of the majority[^|]*$/],
    [{ 2: -9_000, 3: 0 }, /^the clock of node 2 is 9 s behind the majority[^|]*$/],
    [{ 2: 2_000 }, /^$/],
    [{ 2: 2_001 }, /^the clocks of nodes 1, 2 differ by 2 s[^|]*$/],
  ] as const) {
    const { majority, measure } = start(aheadMs);
    await measure();
    assert.match([...majority.problems.values()].join("|"), expected);
  }
});

test("a wrong clock causes one warning each time that it goes wrong", async () => {
  const { aheadMs, warnings, majority, measure } = start();
  for (const [ms, problems, count] of [
    [9_000, 1, 1],
    [8_000, 1, 1],
    [0, 0, 1],
    [9_000, 1, 2],
  ]) {
    aheadMs[3] = ms;
    await measure();
    assert.deepEqual([majority.problems.size, warnings.length], [problems, count]);
  }
});

test("while no majority agrees, a clock that was found wrong is not cleared", async () => {
  for (const [ms, expected] of [
    [2_001, [3, 0]],
    [2_000, []],
  ] as const) {
    const { aheadMs, majority, measure } = start({ 2: 0, 3: 9_000 });
    await measure();
    delete aheadMs[2];
    aheadMs[3] = ms;
    await measure();
    assert.deepEqual([...majority.problems.keys()], expected);
  }
});
