import assert from "node:assert/strict";
import { test } from "node:test";
import { runCampaign, COVERAGE_EVENTS } from "@quorate/sim";
import { describeWork, findMissed, findUnreached } from "../../../sim/src/campaign/work.ts";
import { IS_ABRIDGED } from "../../abridged.ts";

test("a campaign counts its runs, takes some of them twice, and tells what they covered", async () => {
  const seen: number[] = [];
  const result = await runCampaign({
    seed: 14,
    seeds: 3,
    seconds: IS_ABRIDGED ? 1 : 0,
    calmSeconds: 0,
    nodes: 3,
    without: ["blackout"],
    plant: "none",
    forMs: Infinity,
    shrink: { runsMax: 0 },
    progress: (runs) => seen.push(runs),
    failed: ({ failure }) => assert.fail(failure.witness),
  });
  assert.deepEqual(seen, [1, 2, 3]);
  assert.equal(result.runs, 3);
  assert.equal(result.violations, 0);
  assert.equal(result.repeatedRuns, 1);
  assert.equal(result.divergedRuns, 0);
  assert.ok(result.simulatedSeconds >= 9);
  assert.ok(result.events > 1000 && result.operations > 0);
  assert.ok(COVERAGE_EVENTS.every((name) => name in result.coverage));
  assert.equal(result.coverage["work: runs of models"], 3);
  assert.deepEqual(Object.keys(result.cpuSeconds), ["models"]);
  assert.ok(result.coverage["work: calls of models"] > result.coverage["work: calls under faults of models"]);
});

const FREE = { seconds: 0, nodes: 0, without: [], plant: "none" } as const;
const SHORT = { runs: 10, simulatedSeconds: 4999 };
const LONG = { runs: 10, simulatedSeconds: 5000 };
const workOf = (part, work) =>
  Object.fromEntries(Object.entries({ runs: 10, ...work }).map(([what, count]) => [`work: ${what} of ${part}`, count]));

test("a campaign fails for a workload with too few successful calls, and for a scenario without faults", () => {
  const missed = (part, work) => findMissed(workOf(part, work), SHORT, FREE).join();
  assert.equal(missed("lists", { calls: 2000, "calls under faults": 200 }), "");
  assert.match(missed("lists", { calls: 220, "calls under faults": 200 }), /^lists has had 220 calls in 10 runs/u);
  assert.match(missed("bank", { calls: 2000 }), /^bank has had 0 calls under faults in 10 runs/u);
  assert.match(missed("standby", { calls: 2000 }), /^standby has had 0 faults in 10 runs/u);
  assert.equal(missed("bank", { runs: 1, calls: 1 }), "", "faults may stop nearly all calls of one run");
  assert.match(missed("bank", { runs: 1 }), /^bank has had 0 calls in/u);
});

test("a campaign fails if one workload does next to nothing under faults, however much the others do", () => {
  const busy = workOf("lists", { calls: 20_000, "calls under faults": 19_000 });
  const missedWith = (calls) =>
    findMissed({ ...busy, ...workOf("bank", { calls: 2000, "calls under faults": calls }) }, SHORT, FREE);
  assert.deepEqual(missedWith(20), ["bank has had 20 calls under faults in 10 runs, but needs 35"]);
  assert.deepEqual(missedWith(35), []);
});

test("the table of a campaign has the calls under faults per CPU second of each workload, and of all", () => {
  const counts = {
    ...workOf("lists", { calls: 500, "calls under faults": 400 }),
    ...workOf("bank", { calls: 90, "calls under faults": 50 }),
    ...workOf("models", { calls: 9000, "calls under faults": 8000 }),
  };
  const table = describeWork(counts, { lists: 4, bank: 5, models: 10 });
  assert.match(table, /lists +10 +- +500 +400 +4\.0 +100\.0$/mu);
  assert.match(table, /all workloads +- +- +590 +450 +9\.0 +50\.0$/mu);
});

test("only a long campaign fails for a condition that never held, unless its runs were restricted", () => {
  const work = workOf("models", { calls: 2000, "calls under faults": 2000 });
  const never = ["ballot rejected", "moment inbox-full"];
  const counts = { ...work, ...Object.fromEntries(findUnreached(work).map((name) => [name, +!never.includes(name)])) };
  assert.deepEqual(findMissed(counts, SHORT, FREE), []);
  assert.deepEqual(findMissed(counts, LONG, FREE), never);
  for (const restriction of [{ nodes: 1 }, { without: ["kill"] }, { plant: "reads-are-stale" }, { aim: "opened" }])
    assert.deepEqual(findMissed(counts, LONG, { ...FREE, ...restriction }), []);
});
