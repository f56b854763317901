import assert from "node:assert/strict";
import { test } from "node:test";
import { backUp, restore } from "../../../sim/src/campaign/scenarios/registers/restore.ts";
import { assertNothingLost, failOver, losePrimary, startLoad, startTwoSites, type TwoSites } from "./start.ts";

const SMALL = { sizes: [1, 1], groups: 4, electionTimeoutMs: 600 } as const;

/** Begins a switchover, and resolves as soon as both sites know that some group has its voters in the west. */
async function untilHalfSwitched(sites: TwoSites): Promise<void> {
  const { world, cluster, west } = sites;
  void sites.operate((operator) => operator.switchOver("west")).catch(() => undefined);
  const hasMoved = (group: number) =>
    cluster.nodes.every((node) => node.replica(group)!.state().membership.members.voters[0]!.node === west[0]!.id);
  await world.until(() => [1, 2].some(hasMoved));
}

test("without an arbiter, only the standby of the main group can finish a switchover without a loss", async (t) => {
  const sites = await startTwoSites(t, { ...SMALL, mode: "protection", hasArbiter: false });
  const ledger = await startLoad(sites);
  await untilHalfSwitched(sites);
  sites.world.cut(sites.east, sites.west);
  const [east, west] = await Promise.all(
    (["east", "west"] as const).map((site) =>
      sites.operate((operator) => operator.failOver(site, { isForced: true }), sites[site]),
    ),
  );
  assert.deepEqual([east!.isOpen, west!.isOpen], [false, true]);
  assert.match(east!.losses[0]!.why, /other site could take over/);
  await assertNothingLost(sites, ledger);
});

for (const [lost, left] of [
  ["east", "west"],
  ["west", "east"],
] as const) {
  test(`if site ${lost} dies in the middle of a switchover, site ${left} takes over by itself`, async (t) => {
    const sites = await startTwoSites(t, { ...SMALL, mode: "protection", hasArbiter: true, failoverAfterMs: 3_000 });
    const ledger = await startLoad(sites);
    await untilHalfSwitched(sites);
    sites[lost][0]!.losePower();
    await sites.world.until(() => sites.timelineOf(sites[left][0]!) === 1, 10_000);
    await assertNothingLost(sites, ledger, sites[left]);
  });
}

test("a link that is cut in the middle of a switchover causes no failover", async (t) => {
  const sites = await startTwoSites(t, { ...SMALL, mode: "protection", hasArbiter: true, failoverAfterMs: 3_000 });
  await untilHalfSwitched(sites);
  const mend = sites.world.cut(sites.east, sites.west);
  await sites.world.sleep(10_000);
  mend();
  assert.deepEqual(
    sites.cluster.nodes.map((node) => sites.timelineOf(node)),
    [0, 0],
  );
});

for (const fate of ["empty", "from a backup"]) {
  test(`an arbiter that comes back ${fate} does not let the old primary continue`, async (t) => {
    const sites = await startTwoSites(t, { ...SMALL, groups: 1, mode: "availability", hasArbiter: true });
    const { world, east, west, arbiterCluster } = sites;
    const backup = await backUp(arbiterCluster!);
    const client = sites.connect(east);
    await client.kv.put("before", "");
    world.cut(east, west);
    const mend = world.cut(east, sites.arbiter);
    assert.deepEqual((await failOver(sites, { isForced: true })).losses, []);
    const mendWest = world.cut(west, sites.arbiter);
    if (fate === "empty") sites.arbiter[0]!.wipe();
    await (fate === "empty" ? sites.arbiter[0]!.start() : restore(arbiterCluster!, backup));
    mend();
    await assert.rejects(client.kv.put("after", "", { timeoutMs: 15_000 }), { code: "DEADLINE" });
    assert.match(`${east[0]!.assembled.status().standbyProblem}`, /has lost its data/);
    mendWest();
    await world.until(() => sites.superseded.has(east[0]!), 20_000);
  });
}

test("an arbiter that has lost its data vouches for nothing until both sites have adopted it", async (t) => {
  const sites = await startTwoSites(t, { ...SMALL, groups: 1, mode: "availability", hasArbiter: true });
  const ledger = await startLoad(sites);
  const mend = sites.world.cut(sites.east, sites.arbiter);
  sites.arbiter[0]!.wipe();
  await sites.arbiter[0]!.start();
  await sites.world.sleep(3_000);
  const dryRun = async () => (await failOver(sites, { isDryRun: true })).losses;
  assert.match((await dryRun())[0]!.why, /has lost its data/);
  mend();
  await sites.world.until(async () => (await sites.world.sleep(1_000), (await dryRun()).length === 0), 20_000);
  losePrimary(sites);
  assert.deepEqual((await failOver(sites, { isForced: true })).losses, []);
  await assertNothingLost(sites, ledger);
});
