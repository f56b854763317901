import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { runnerFaultsOf, spend } from "../../../sim/src/world/runners.ts";
import { startApp } from "./app-cluster.ts";

const GROUP = 2;
const counters = room({
  name: "counters",
  state: { count: 0 },
  methods: {
    add(c, workMs) {
      spend(workMs);
      return ++c.state.count;
    },
  },
});

function freezeRunners({ process }) {
  for (const runner of runnerFaultsOf(process.clock).living) runner.freeze();
}

test("a node replaces a runner that stands still, and hands over if that recurs", async (t) => {
  const { q, cluster, world } = await startApp(t, { counters }, { groups: 1, takesTime: true });
  const counter = q.room(counters).at("a", { timeoutMs: 15_000 });
  await counter.add(0);
  const leader = await cluster.leader(GROUP);

  freezeRunners(leader);
  assert.equal(await counter.add(0), 2);
  assert.match(leader.assembled.status().appProblems, /runner .* stood still for 5 s/);
  assert.equal(leader.assembled.status().slowMethods, 0, "the call is not blamed");
  await world.sleep(2_000);
  assert.equal((await cluster.leader(GROUP)).id, leader.id);

  freezeRunners(leader);
  assert.equal(await counter.add(0), 3);
  await world.sleep(2_000);
  assert.notEqual((await cluster.leader(GROUP)).id, leader.id);
});

test("neither a long call nor an idle time counts as a stall", async (t) => {
  const options = { nodes: 1, groups: 1, takesTime: true, runnerLimits: { methodMsMax: 20_000 } };
  const { q, cluster, world } = await startApp(t, { counters }, options);
  assert.equal(await q.room(counters).at("a", { timeoutMs: 15_000 }).add(12_000), 1);
  await world.sleep(10_000);
  assert.equal(cluster.nodes[0].assembled.status().lostRunners, 1, "only the fast runner has ended");
});
