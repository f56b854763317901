import assert from "node:assert/strict";
import { test } from "node:test";
import { SCENARIOS } from "../../../sim/src/scenarios/index.ts";
import { runScenario } from "../../../sim/src/scenarios/scenario.ts";
import { shrinkScenario } from "../../../sim/src/scenarios/shrink.ts";

const scenarioOf = (run) => ({ name: "test", invariants: {}, events: [], run });

for (const scenario of SCENARIOS) {
  test(`a run of the scenario ${scenario.name} violates nothing, and is the same twice`, async () => {
    const result = await runScenario(scenario, 1);
    assert.equal(result.violation, null);
    assert.deepEqual(await runScenario(scenario, 1), result);
  });
}

test("a failure of a scenario is shrunk to the faults that it needs", async () => {
  const scenario = scenarioOf(async (run) => {
    const struck = new Set();
    const strike = (kind) => () => ({ target: "nothing", end: () => struck.add(kind) });
    const always = { one: strike("one"), two: strike("two"), idle: strike("idle") };
    await run.disturb({ ms: 10_000, gapMs: 200, faults: {}, always });
    if (struck.has("one") && struck.has("two")) run.fail("Z1", "both struck");
  });
  const failure = await shrinkScenario(scenario, 1, await runScenario(scenario, 1), { runsMax: 200 });
  assert.ok(failure.faultsBefore > 20 && failure.minimal);
  assert.deepEqual(failure.faults.map(({ kind }) => kind).sort(), ["one", "two"]);
});

test("an error, an endless wait and a real clock in a scenario are violations", async () => {
  const invariantOf = async (run) => (await runScenario(scenarioOf(run), 1)).violation?.invariant;
  assert.equal(await invariantOf(({ world }) => world.sleep(1).then(() => assert.fail())), "X1");
  assert.equal(await invariantOf(({ world }) => world.sleep(1e9)), "K1");
  assert.equal(await invariantOf(() => new Promise(() => undefined)), "K1");
  assert.equal(await invariantOf(({ world }) => world.sleep(1).then(() => Date.now())), "X1");
});
