import assert from "node:assert/strict";
import { test } from "node:test";
import { CALLS_UNDER_FAULTS_MIN, LoadQuota } from "../../../../sim/src/campaign/scenarios/mix/load-quota.ts";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";
import { ALL_LOW_VALUES } from "../../../../sim/src/world/facts/low-limits.ts";

const ON_DISK = { "rows.dataBytesMax": 0 };
const ALL_LOW = Object.fromEntries([...ALL_LOW_VALUES].map(([name, [value]]) => [name, value]));

function createQuota(lowLimits) {
  const world = { lowLimits, coverage: new Coverage(), areFaultsActive: true, time: { eventsRun: 0 } };
  return { world, quota: new LoadQuota({ world, plan: { workloads: ["bank", "lists"] } } as never) };
}

/** Counts rounds of equal cost. Each workload of `busy` completes enough calls in each. */
async function countRounds(lowLimits, busy = ["bank", "lists"]) {
  const { world, quota } = createQuota(lowLimits);
  let rounds = 0;
  for (; quota.allowsRound; rounds++)
    await quota.spendOn(async () => {
      world.time.eventsRun += 10_000;
      for (const name of busy)
        for (let call = 0; call < CALLS_UNDER_FAULTS_MIN; call++) world.coverage.countCall(name, true);
    });
  return rounds;
}

test("a run gets more rounds if its calls are cheap", async () => {
  const cheap = await countRounds({});
  assert.equal(await countRounds({ "log.readsMax": 2 }), cheap);
  for (const costly of [ON_DISK, ALL_LOW]) assert.ok((await countRounds(costly)) < cheap / 2);
});

test("a costly run gets further rounds while one of its workloads starves, but not without end", async () => {
  assert.equal(await countRounds(ON_DISK, ["lists"]), await countRounds({}));
});

test("the crowd calls only between the first fault of a round and the end of its faults or of the quota", async () => {
  const { world, quota } = createQuota({});
  await quota.spendOn(async () => {
    assert.equal(quota.allowsCrowd, false, "before the first fault");
    quota.faultStruck();
    assert.equal(quota.allowsCrowd, true);
    world.areFaultsActive = false;
    assert.equal(quota.allowsCrowd, false, "after the faults");
  });
  world.areFaultsActive = true;
  await quota.spendOn(async () => {
    assert.equal(quota.allowsCrowd, false, "a fault of an earlier round does not count");
    quota.faultStruck();
    world.time.eventsRun += 1_000_000;
    assert.equal(quota.allowsCrowd, false, "after the quota");
  });
});
