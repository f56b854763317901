import assert from "node:assert/strict";
import { test } from "node:test";
import { runOnce } from "@quorate/sim";
import { IS_ABRIDGED, releaseTest } from "../../../abridged.ts";
import { accounts, keysIn } from "../../../cluster/transactions/accounts.ts";
import { hasDataOnDisk } from "../../../../sim/src/world/facts/data-limits.ts";
import { areDefaults } from "../../../../sim/src/world/facts/low-limits.ts";
import { configOf } from "../../../../sim/src/campaign/faults/swarm.ts";
import { caseOf, namedPlanOf, planOf } from "../../../../sim/src/campaign/scenarios/draw.ts";
import { SCENARIOS } from "../../../../sim/src/campaign/scenarios/index.ts";
import { awaitRecovery } from "../../../../sim/src/world/recovery.ts";
import { runScenario } from "../../../../sim/src/campaign/scenarios/scenario.ts";
import { WORKLOADS } from "../../../../sim/src/campaign/scenarios/workloads/index.ts";

const SEED = 2;
/** It gives a run with workloads data on disk. */
const SEED_WITH_WORKLOADS = 7;

async function runCleanly(plan, seed = plan.workloads.length > 0 ? SEED_WITH_WORKLOADS : SEED) {
  const { config, schedule } = caseOf(seed, plan);
  const result = await runOnce(config, seed, schedule);
  assert.equal(result.violation, null);
  assert.ok(result.faultLines.size > 0);
  for (const name of plan.workloads) assert.ok(result.coverage[`work: calls of ${name}`] > 0, name);
  return result;
}

function planWithOneWorkload(scenario) {
  const dealt = namedPlanOf(scenario, SEED);
  return { ...dealt, workloads: dealt.workloads.slice(0, 1) };
}

// Campaigns repeat every 25th run, and so check the other scenarios.
const REPEATED = IS_ABRIDGED ? [] : ["standby", "health", "links"];
/** For each of these scenarios, every CI run has a cheaper test of its subject. */
const FOR_RELEASE = new Set([
  "embedded", // cluster/local-state.slow.test.ts
  "health", // health.slow.test.ts
  "losses", // the failover below
  "overload", // client/overload.test.ts
  "service", // cluster/ranges/moves.slow.test.ts, cluster/small-disks.slow.test.ts, cluster/rooms/dates.slow.test.ts
  "sites", // cluster/sites.slow.test.ts
  "standby", // model/standby.test.ts
]);

for (const { name } of SCENARIOS.filter((scenario) => !REPEATED.includes(scenario.name))) {
  const declare = FOR_RELEASE.has(name) ? releaseTest : test;
  void declare(`a run of the scenario ${name} meets faults and violates nothing`, () =>
    runCleanly(planWithOneWorkload(name)),
  );
}

for (const name of REPEATED)
  test(`a run of the scenario ${name} meets faults, violates nothing, and is the same twice`, async () => {
    const plan = planWithOneWorkload(name);
    assert.deepEqual(await runCleanly(plan), await runCleanly(plan));
  });

// This seed has the default limits. With data on disk, so many workloads take minutes.
releaseTest("all workloads can run together", () =>
  runCleanly({ scenario: "one-site", workloads: Object.keys(WORKLOADS), turn: 0 }, 3),
);

test("reducers with maps outlast crashes in the middle of their snapshots", async () => {
  // This seed has low limits.
  const { coverage } = await runCleanly(namedPlanOf("maps", 0), 7114);
  assert.ok(Object.keys(coverage).some((event) => /^crash while \w+ a map$/u.test(event)));
});

releaseTest("the check of lost effects reads a log whose pages have one entry", () =>
  runCleanly({ scenario: "losses", workloads: [], turn: 8 }, 8),
);

test("a failover loses leases, and grants their locks only after their time", async () => {
  const { coverage } = await runCleanly({ scenario: "losses", workloads: [], turn: 12 }, 12);
  assert.ok(coverage["lease lost with its entry"] > 0);
});

test("rooms that read their node's id are stopped, also if only a former leader knows that they differ", async () => {
  const { coverage } = await runCleanly(namedPlanOf("stops", 1), 4);
  for (const event of ["keeper is not the leader", "call of a stopped machine refused", "machine resumed"])
    assert.ok(coverage[event] > 0, event);
});

test("a restore ends the leases of its backup", async () => {
  const { coverage } = await runCleanly(namedPlanOf("locks", 2), 2);
  assert.ok(coverage["lease ended by a restore"] > 0);
});

test("about a quarter of the runs with workloads have data on disk, also those of this file", () => {
  const plan = planWithOneWorkload("one-site");
  const isOnDisk = (seed) => hasDataOnDisk(caseOf(seed, plan).config.lowLimits);
  const count = Array.from({ length: 200 }, (_, seed) => seed).filter(isOnDisk).length;
  assert.ok(count > 35 && count < 65, `${count} of 200`);
  assert.ok(isOnDisk(SEED_WITH_WORKLOADS));
});

const PLANS = Array.from({ length: 9_000 }, (_, seed) => planOf(seed));
const workloadsOf = (plans) => new Set(plans.flatMap((plan) => plan?.workloads ?? []));
const ALL = new Set(Object.keys(WORKLOADS));

test("any 30 seeds in a row draw every workload", () => {
  for (let seed = 0; seed + 30 <= PLANS.length; seed++)
    assert.deepEqual(workloadsOf(PLANS.slice(seed, seed + 30)), ALL, `from seed ${seed} on`);
});

test("every workload runs with every other one, and in every scenario that takes workloads", () => {
  for (const name of ALL) assert.deepEqual(workloadsOf(PLANS.filter((plan) => plan?.workloads.includes(name))), ALL);
  for (const { name } of SCENARIOS) {
    const own = PLANS.filter((plan) => plan?.scenario === name);
    assert.deepEqual(workloadsOf(own), ["one-site", "standby", "sites"].includes(name) ? ALL : new Set(), name);
    assert.ok(own.length > 0 && own.every(({ turn }, index) => turn === index), `${name} takes its stories in turn`);
  }
});

test("enough runs have the default limits, under which time and repeated work are judged", () => {
  const seeds = Array.from({ length: 900 }, (_, seed) => seed);
  const shareOf = (configs) => configs.filter(({ lowLimits }) => areDefaults(lowLimits)).length / configs.length;
  const options = { seconds: 0, nodes: 0, without: [], plant: "none" } as const;
  assert.ok(shareOf(seeds.filter((seed) => planOf(seed) === null).map((seed) => configOf(seed, options))) > 1 / 6);
  assert.ok(shareOf(seeds.filter(planOf).map((seed) => caseOf(seed, planOf(seed)).config)) > 1 / 8);
});

const KILL_AT_DECIDE = { kind: "kill", step: "decide", gapMs: 0, forMs: 100, node: 1, peer: 0, randomBits: 0 };

test("a fault that aims at a step strikes there", async () => {
  const { config } = caseOf(SEED, namedPlanOf("one-site", SEED));
  const scenario = {
    async run(run) {
      const cluster = await run.startCluster({ nodes: 3, groups: 3, machines: [accounts] });
      const q = cluster.connect();
      const [from, to] = [2, 3].map((group) => q.keyed(accounts).at(keysIn(group)[0]));
      await from.call(1);
      await Promise.all([
        run.disturb({ ms: 500, clusters: [cluster] }),
        q.atomic().call(from, -1).call(to, 1).commit(),
      ]);
      await awaitRecovery(cluster);
    },
  };
  const { faultLines, violation } = await runScenario(scenario, config, SEED, [KILL_AT_DECIDE]);
  assert.equal(violation, null);
  assert.match(faultLines.get(0), /at decide, node \d is killed/u);
});

releaseTest("a fault that aims at a step of a workload strikes there", async () => {
  const { config } = caseOf(SEED, { scenario: "one-site", workloads: ["bank"], turn: 0 });
  const { faultLines, violation } = await runOnce(config, SEED, [KILL_AT_DECIDE]);
  assert.equal(violation, null);
  assert.match(faultLines.get(0), /at decide, node \d is killed/u);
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
