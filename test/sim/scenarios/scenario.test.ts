import assert from "node:assert/strict";
import { test } from "node:test";
import { runOnce } from "@quorate/sim";
import { caseOf, namedPlanOf, planOf } from "../../../sim/src/scenarios/draw.ts";
import { SCENARIOS } from "../../../sim/src/scenarios/index.ts";
import { awaitRecovery } from "../../../sim/src/scenarios/recovery.ts";
import { runScenario } from "../../../sim/src/scenarios/scenario.ts";
import { WORKLOADS } from "../../../sim/src/scenarios/workloads/index.ts";

const SEED = 2;

async function runTwice(plan) {
  const { config, schedule } = caseOf(SEED, plan);
  const result = await runOnce(config, SEED, schedule);
  assert.equal(result.violation, null);
  assert.deepEqual(await runOnce(config, SEED, schedule), result);
}

for (const { name } of SCENARIOS.keys())
  test(`a run of the scenario ${name} violates nothing, and is the same twice`, () =>
    runTwice(namedPlanOf(name, SEED)));

test("all workloads can run together", () =>
  runTwice({ scenario: "one-site", workloads: Object.keys(WORKLOADS), turn: 0 }));

test("a campaign gives every workload to every scenario that takes workloads", () => {
  const plans = Array.from({ length: 6_000 }, (_, seed) => planOf(seed)).filter((plan) => plan !== null);
  for (const { name, workloadShare } of SCENARIOS.keys()) {
    const own = plans.filter(({ scenario }) => scenario === name);
    const workloads = new Set(own.flatMap((plan) => plan.workloads));
    assert.deepEqual(workloads, new Set(workloadShare > 0 ? Object.keys(WORKLOADS) : []), name);
    assert.equal(new Set(own.map(({ turn }) => turn)).size, own.length, `${name} takes its stories in turn`);
  }
});

test("a fault that aims at a step strikes there, and counts as a meeting", async () => {
  const { config } = caseOf(SEED, { scenario: "one-site", workloads: ["bank"], turn: 0 });
  const fault = { kind: "kill", step: "decide", gapMs: 0, forMs: 100, node: 1, peer: 0, randomBits: 0 };
  const { faultLines, coverage, violation } = await runOnce(config, SEED, [fault]);
  assert.equal(violation, null);
  assert.match(faultLines.get(0), /at decide, node \d is killed/u);
  assert.ok(coverage["met decide under kill"] > 0);
});

test("a write that is lost on a node which is down leaves no disk to replace", async () => {
  const { config } = caseOf(SEED, namedPlanOf("one-site", SEED));
  const fault = { kind: "lost-write", gapMs: 0, forMs: 100, node: 1, peer: 0, randomBits: 0 };
  const scenario = {
    async run(run) {
      const cluster = await run.startCluster({ nodes: 3 });
      await cluster.connect().kv.put("key", "value");
      cluster.dataLossGuard.lossesMax = 1;
      cluster.node(2).kill();
      await run.disturb({ ms: 200, clusters: [cluster] });
      await awaitRecovery(cluster);
    },
  };
  const { faultLines, violation } = await runScenario(scenario, config, SEED, [fault]);
  assert.match(faultLines.get(0), /disk of node 2/u);
  assert.equal(violation, null);
});

test("an error, an endless wait and a real clock in a scenario are violations", async () => {
  const { config } = caseOf(SEED, namedPlanOf("one-site", SEED));
  const invariantOf = async (run) => (await runScenario({ run }, config, SEED, [])).violation?.invariant;
  assert.equal(await invariantOf(({ world }) => world.sleep(1).then(() => assert.fail())), "X1");
  assert.equal(await invariantOf(({ world }) => world.sleep(1e9)), "K1");
  assert.equal(await invariantOf(() => new Promise(() => undefined)), "K1");
  assert.equal(await invariantOf(({ world }) => world.sleep(1).then(() => Date.now())), "X1");
});
