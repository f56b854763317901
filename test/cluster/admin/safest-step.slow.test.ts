import assert from "node:assert/strict";
import { test } from "node:test";
import { readClusterView } from "@quorate/cluster";
import { describeStandby, findFewerCopies, findRemovalObstacle } from "@quorate/placement";
import { startCluster } from "../virtual-cluster.ts";
import { failOver, losePrimary, startTwoSites, statusOf } from "../standby/start.ts";

for (const [mode, advice] of [
  ["protection", /nothing is lost.*quorate site failover west --force$/],
  ["performance", /^Starting the primary again loses nothing.*add --accept-loss$/],
] as const) {
  test(`with the primary dead in mode ${mode}, the status and the refusal name the safest step`, async (t) => {
    const sites = await startTwoSites(t, { mode, hasArbiter: false, groups: 1, sizes: [1, 1] });
    losePrimary(sites);
    const status = await statusOf(sites, sites.west);
    assert.equal(status.lagMs, null);
    assert.match(describeStandby(status).at(-1)!, /east does not answer.*quorate site failover west$/);
    const refused = await failOver(sites);
    assert.match(await sites.operate((operator) => operator.adviseOnLoss("west", refused), sites.west), advice);
  });
}

test("a change that leaves fewer voters or copies is recognized", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, groups: 1, sizes: [3, 1] });
  const { view } = await readClusterView(sites.connect(), { timeoutMs: 10_000 });
  assert.equal(findFewerCopies(view, {}), null);
  assert.match(findFewerCopies(view, { roles: { primary: "west", standby: "east" } })!, /from 3 voters to 1$/);
  assert.match(findFewerCopies(view, { roles: null })!, /from 4 copies to 3$/);
  assert.match(findFewerCopies(view, { without: 4 })!, /from 4 copies to 3$/);
  assert.match(findRemovalObstacle(view, 1)!, /would lose a replica/);
});

for (const { nodes, fewer } of [
  { nodes: 3, fewer: "Group 1 would go from 3 voters to 2" },
  { nodes: 4, fewer: null },
  { nodes: 5, fewer: "Group 1 would go from 5 voters to 4" },
]) {
  test(`the removal of one of ${nodes} voters needs a confirmation only if fewer failures are survived`, async (t) => {
    const cluster = await startCluster(t, { nodes });
    await cluster.world.sleep(3_000);
    const { view } = await readClusterView(cluster.connect(), { timeoutMs: 10_000 });
    assert.equal(findFewerCopies(view, { without: nodes }), fewer);
  });
}
