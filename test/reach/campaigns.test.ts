import assert from "node:assert/strict";
import { test } from "node:test";
import { SCENARIOS } from "../../sim/src/scenarios/index.ts";
import { campaignsOf, SCENARIO_SEEDS } from "./campaigns.ts";

test("the default run and all scenarios share the seeds, and each seed runs once", () => {
  assert.deepEqual(Object.keys(SCENARIO_SEEDS).sort(), SCENARIOS.map(({ name }) => name).sort());
  const campaigns = campaignsOf("--seed 5 --seeds 1000 --out here".split(" "));
  assert.deepEqual(campaigns[0], "--seed 5 --seeds 800 --out here".split(" "));
  const seeds = campaigns.flatMap((words) => {
    const [first, count] = ["--seed", "--seeds"].map((flag) => Number(words[words.indexOf(flag) + 1]));
    return Array.from({ length: count }, (_, index) => first + index);
  });
  assert.deepEqual([seeds.length, new Set(seeds).size, Math.min(...seeds), Math.max(...seeds)], [1000, 1000, 5, 1004]);
});

test("other command lines are only split at each plus", () => {
  for (const line of ["--seeds 100 + --seeds 3", "--scenario ranges --seeds 100", "--for 1m", "--seeds many"])
    assert.deepEqual(
      campaignsOf(line.split(" ")),
      line.split(" + ").map((part) => part.split(" ")),
    );
});
