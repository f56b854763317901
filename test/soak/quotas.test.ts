import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import type { FoundModel } from "./find-models.ts";
import { soakModels } from "./models.ts";
import { type Plan, planSoak } from "./plan.ts";
import { Turns } from "./turns.ts";

const MODELS: readonly FoundModel[] = [
  { path: "pair.test.ts", name: "first", world: "small" },
  { path: "pair.test.ts", name: "second", world: "small" },
  { path: "single.test.ts", name: "third", world: "small" },
  { path: "disks.test.ts", name: "fourth", world: "cluster" },
];

test("a soak has quotas with and without a time, and keeps its own options from the simulator", () => {
  const plan = (line: string) => planSoak(line.split(" ")) as Plan;
  assert.deepEqual(plan("--seed 7 --shrink 0 --programs=400 --for 2m --jobs 2"), {
    firstSeed: 7,
    jobs: 2,
    seconds: 120,
    quotas: { properties: 2, smallModels: 400, clusterModels: 40, simulator: 400 },
    simulatorWords: ["--shrink", "0", "--jobs", "2"],
  });
  assert.equal(plan("--seed 7").seconds, 0);
  assert.ok(plan("--for 1s").quotas.clusterModels > 1);
  for (const wrong of ["--programs 0", "--programs", "--for 5"]) assert.match(plan(wrong) as never, /needs a/u);
});

test("each model gets its programs, although the time is over and each turn manages only one", async () => {
  const turns = new Turns(1, 2);
  turns.run = async ([path], _settings, unlisted) => {
    for (const { name } of MODELS.filter((model) => model.path === path)) {
      const report = { name, programs: 1, conditions: {}, failures: [] };
      appendFileSync(unlisted!["MODEL_REPORT"]!, `${JSON.stringify(report)}\n`);
    }
    return { command: "", hasPassed: true };
  };
  const summary = await soakModels(turns, MODELS, "small", 3, 0);
  assert.deepEqual(summary.sort(), ["first: 3 programs", "second: 3 programs", "third: 3 programs"]);
  assert.deepEqual(turns.failures, []);
});

test("a model whose process dies fails the soak, instead of being repeated for ever", async () => {
  const turns = new Turns(1, 1);
  turns.run = async () => ({ command: "", hasPassed: false });
  assert.deepEqual(await soakModels(turns, MODELS, "cluster", 3, 0), []);
  assert.equal(turns.failures[0]!.kind, "other");
  assert.match(turns.failures[0]!.what, /its process failed/u);
});
