import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeOperator } from "@quorate/cluster";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { startCluster } from "../virtual-cluster.ts";
import { ANY_SIZES, assertNothingLost, failOver, startLoad, startTwoSites, statusOf, type TwoSites } from "./start.ts";

/** Returns the voters and the standby replicas of each group, such as "123+456". */
function layoutOf({ cluster }: TwoSites): string[] {
  const states = cluster.nodes
    .filter(({ isUp }) => isUp)
    .flatMap((node) => [node.replica()!, ...node.assembled.keyedGroups.replicas].map((each) => each.state()));
  return states
    .filter(({ openBallot }) => openBallot !== 0)
    .sort((one, other) => one.group - other.group)
    .map(({ membership: { members } }) =>
      [members.voters, members.nonVoters.filter(({ isStandby }) => isStandby)]
        .map((list) => list.map(({ node }) => node).join(""))
        .join("+"),
    );
}

test("a switchover under load swaps the sites and fails no call, and the standby can be removed", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, rttMs: 80, failoverAfterMs: 3_000 });
  assert.deepEqual(layoutOf(sites), ["123+456", "123+456", "123+456"]);
  const ledger = await startLoad(sites);
  await sites.operate((operator) => operator.switchOver("west"));
  assert.deepEqual(layoutOf(sites), ["456+123", "456+123", "456+123"]);
  await sites.untilReady();
  await sites.operate((operator) => operator.remove());
  await sites.world.until(() => layoutOf(sites).every((layout) => layout.endsWith("+")));
  await assertNothingLost(sites, ledger);
  assert.deepEqual([ledger.failedCalls, sites.timelineOf(sites.west[0]!)], [0, 0]);
});

test("layouts that cannot work, and commands that would do harm, are refused", async (t) => {
  const sites = await startTwoSites(t, { mode: "availability", hasArbiter: false, sizes: [1, 2] });
  assert.deepEqual(
    layoutOf(sites).map((layout) => layout.length),
    [3, 3, 3],
  );
  await sites.operate(async (operator) => {
    await assert.rejects(operator.set({ standby: "east" }), /its own standby/);
    await assert.rejects(operator.set({ standby: "north" }), /no node is in site north/);
    await assert.rejects(operator.set({ primary: "west", standby: "east" }), /site switchover west/);
    await assert.rejects(operator.set({ failoverAfterMs: 5_000 }), /needs an arbiter/);
    await assert.rejects(operator.set({ arbiter: "ws://nowhere:7401" }), /cannot use the arbiter/);
    await assert.rejects(operator.set({ arbiter: sites.west[0]!.endpoint }), /must be another cluster/);
    await assert.rejects(operator.switchOver("north"), /neither the primary/);
    await assert.rejects(operator.failOver("west", { acceptsLoss: true }), /the primary works/);
    await assert.rejects(operator.failOver("east", { acceptsLoss: true }), /primary already/);
    await assert.rejects(operator.fallBack(false), /use --force/);
    assert.match((await operator.failOver("west", { isDryRun: true })).losses[0]!.why, /leaves no trace/);
    sites.west[1]!.kill();
    await assert.rejects(operator.switchOver("west"), /no answer from node 3/);
    await assert.rejects(operator.failOver("west", { acceptsLoss: true, isForced: true }), /majority of the 2 nodes/);
  });
});

test("mode availability falls back within 2 s and a few round trips, and no failover follows the cut", async (t) => {
  const sites = await startTwoSites(t, {
    mode: "availability",
    sizes: ANY_SIZES,
    hasArbiter: true,
    rttMs: 80,
    failoverAfterMs: 3_000,
  });
  const { world, east, west } = sites;
  const ledger = await startLoad(sites, east);
  const mend = world.cut(east, west);
  const cutMs = world.nowMs;
  await ledger.untilWritten(2);
  assert.ok(world.nowMs - cutMs < 2_000 + 3 * 80 + 300, `${world.nowMs - cutMs} ms`);
  await world.sleep(3_000);
  const status = await statusOf(sites, east);
  assert.ok(status.groups["fallen-back"]!.includes(1));
  assert.ok(status.lagMs > 2_000 && status.lagEntries > 10);
  const { isOpen, losses } = await failOver(sites);
  assert.deepEqual([isOpen, losses[0]!.why], [false, "it is out of sync"]);
  mend();
  await sites.untilReady();
  await assertNothingLost(sites, ledger);
  assert.deepEqual([ledger.failedCalls, sites.timelineOf(west[0]!)], [0, 0]);
});

test("three nodes that lead busy groups fall back within 2 s and about four round trips", async (t) => {
  const rttMs = 150;
  const sites = await startTwoSites(t, { mode: "availability", hasArbiter: true, rttMs, groups: 12 });
  const { world, east, west } = sites;
  const client = sites.connect();
  // A group whose leadership is being handed over at the cut pauses for longer.
  await world.sleep(3_000);
  const cutMs = world.nowMs + 1_500;
  const writers = Array.from({ length: 16 }, async (_, writer) => {
    let longestMs = 0;
    for (; world.nowMs < cutMs + 1_000; await world.sleep(20)) {
      const startedMs = world.nowMs;
      await (writer === 0 ? client.kv.put("key", "v") : client.keyed(counter).at(`key-${writer}`).call(null));
      longestMs = Math.max(longestMs, world.nowMs - startedMs);
    }
    return longestMs;
  });
  await world.sleep(cutMs - world.nowMs);
  world.cut(east, west);
  // A usual call takes one round trip.
  const pauseMs = Math.max(...(await Promise.all(writers))) - rttMs;
  // The nodes take turns at the arbiter, and the first may need a second turn for a group that was late.
  assert.ok(pauseMs > 1_800 && pauseMs <= 2_000 + 4.2 * rttMs, `${pauseMs} ms`);
});

test("a standby node with a new disk gets the replicas of its old one", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 1] });
  const { world, east, west } = sites;
  await sites.rejoin(west[0]!);
  const incarnation = west[0]!.assembled.incarnation();
  const isOnNewDisk = (group: number) => {
    const { nonVoters } = east[0]!.replica(group)!.state().membership.members;
    return nonVoters.some((member) => member.isStandby && member.incarnation === incarnation);
  };
  for (const endMs = world.nowMs + 60_000; ![1, 2, 3].every(isOnNewDisk); await world.sleep(1_000))
    assert.ok(world.nowMs < endMs, "a group still counts on the old disk");
});

test("mode protection waits for its standby without ending sessions or failing over, until an operator falls back", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, failoverAfterMs: 3_000 });
  const { world, east, west } = sites;
  const client = sites.connect(east, 8_000);
  await client.kv.put("ephemeral", "", { ephemeral: true });
  client.process.stop();
  const mend = world.cut(east, west);
  const writer = sites.connect(east);
  await assert.rejects(writer.kv.put("a", "", { timeoutMs: 10_000 }), { code: "NO_LEADER" });
  assert.deepEqual(
    west.map((node) => sites.timelineOf(node)),
    [0, 0, 0],
  );
  // The permit reaches a node that the operator does not.
  const leader = await sites.cluster.leader();
  void sites
    .operate(
      (operator) => operator.fallBack(false),
      east.filter((node) => node !== leader),
    )
    .catch(() => undefined);
  assert.notEqual(await writer.kv.get("ephemeral"), null);
  await writer.kv.put("b", "");
  mend();
  await sites.untilReady();
  await world.sleep(1_000);
  world.cut(east, west);
  await assert.rejects(writer.kv.put("c", "", { timeoutMs: 3_500 }), { code: "DEADLINE" });
});

test("the loss of the arbiter, or of a link to it, stops nothing", async (t) => {
  const sites = await startTwoSites(t, {
    mode: "availability",
    sizes: ANY_SIZES,
    hasArbiter: true,
    failoverAfterMs: 3_000,
  });
  const { world, east, west, arbiter } = sites;
  const ledger = await startLoad(sites);
  for (const site of [east, west]) {
    const mend = world.cut(site, arbiter);
    await world.sleep(4_500);
    mend();
  }
  // An empty arbiter gets the marks again.
  arbiter[0]!.wipe();
  await arbiter[0]!.start();
  for (let round = 0; (await failOver(sites, { isDryRun: true })).losses.length > 0; round++) {
    assert.ok(round < 20, "the marks do not return");
    await world.sleep(1_000);
  }
  await assertNothingLost(sites, ledger);
  assert.deepEqual([ledger.failedCalls, sites.timelineOf(west[0]!)], [0, 0]);
});

test("a primary that reaches neither the standby nor the arbiter acknowledges nothing", async (t) => {
  const sites = await startTwoSites(t, {
    mode: "availability",
    sizes: ANY_SIZES,
    hasArbiter: true,
    failoverAfterMs: 3_000,
    leaseMs: 1_000,
  });
  const { world, east, west, arbiter } = sites;
  const ledger = (await startLoad(sites, east)).run(sites.connect(west));
  world.cut(east, west);
  const mendArbiter = world.cut(east, arbiter);
  await world.until(() => sites.timelineOf(west[0]!) === 1);
  mendArbiter();
  await world.sleep(4_000);
  assert.match(east.map((node) => node.assembled.status().standbyProblem).join(), /recorded a failover/);
  await assertNothingLost(sites, ledger);
});

test("a lost standby replica is replaced on a spare node", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, sizes: [1, 4], repairAfterMs: 3_000 });
  const lost = sites.cluster.node(Number(layoutOf(sites)[0]!.at(-1)));
  lost.kill();
  await sites.world.until(() =>
    layoutOf(sites).every((layout) => layout.length === 5 && !layout.includes(`${lost.id}`)),
  );
  await sites.untilReady();
});

test("an added group gets three voters although only the standby has three nodes that answer", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [3, 1], machines: [] });
  const { world, east } = sites;
  const client = sites.connect();
  await client.keyspace("orders").put("a", "1", { timeoutMs: 30_000 });
  east[2]!.kill();
  await world.sleep(1_000);
  const operator = new RangeOperator(client, { clock: client.process.clock, timeoutMs: 20_000 });
  void operator.addGroups(1).catch(() => undefined);
  const { firstMembers } = await world.until(() => east[0]!.assembled.keyedGroups.catalog!.groups[2]);
  assert.deepEqual(
    firstMembers.map(({ node }) => node),
    [1, 2, 3],
  );
});

test("an arbiter can be set although it needs seconds for its first answer", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, sizes: [1, 1], machines: [] });
  const { world } = sites;
  const [arbiter] = (await startCluster(t, { world, nodes: 1, cluster: "arbiter" })).nodes;
  arbiter!.process.stop();
  void world.sleep(3_000).then(() => arbiter!.process.resume());
  const settings = await sites.operate((operator) => operator.set({ arbiter: arbiter!.endpoint }));
  assert.equal(settings.arbiter, arbiter!.endpoint);
});
