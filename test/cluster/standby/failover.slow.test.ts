import assert from "node:assert/strict";
import { test } from "node:test";
import { releaseTest, sampleRows } from "../../abridged.ts";
import { assertNothingLost, failOver, losePrimary, startLoad, startTwoSites, statusOf } from "./start.ts";

for (const mode of sampleRows(["protection", "availability"] as const)) {
  test(`in mode ${mode}, the standby takes over by itself, loses nothing, and keeps locks`, async (t) => {
    const sites = await startTwoSites(t, { mode, hasArbiter: true, rttMs: 80, failoverAfterMs: 3_000 });
    const ledger = await startLoad(sites);
    const { lock } = sites.connect();
    const held = await lock.acquire("held");
    assert.equal((await statusOf(sites)).failsOverByItself, true);
    losePrimary(sites);
    const lostMs = sites.world.nowMs;
    await ledger.untilWritten(2);
    assert.ok(sites.world.nowMs - lostMs < 8_000, `${sites.world.nowMs - lostMs} ms`);
    await assertNothingLost(sites, ledger);
    held.assertHeld();
    assert.equal(await sites.connect(sites.west).lock.tryAcquire("held"), null);
    assert.ok((await lock.acquire("other")).token > held.token + 1e9);
  });
}

test("the old primary is fenced, joins again with empty folders, and takes its role back", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, limits: { checkpointEntries: 20 } });
  const { world, east, west } = sites;
  const ledger = await startLoad(sites);
  losePrimary(sites);
  await world.sleep(1_000);
  assert.match((await failOver(sites)).losses[0]!.why, /may have run site fall-back/);
  assert.deepEqual(await failOver(sites, { isForced: true }), {
    timeline: 1,
    participants: [4, 5, 6],
    isOpen: true,
    losses: [],
  });
  const { primary, groups } = await sites.operate(
    (operator) => operator.until("all", (now) => !now.groups.moving && !now.groups["no-leader"]),
    west,
  );
  assert.deepEqual([primary, groups], ["west", { unprotected: [1, 2, 3] }]);
  await Promise.all(east.map((node) => sites.restart(node)));
  await world.until(() => east.every(({ isUp }) => !isUp));
  // The folder remembers it, even if no other node answers.
  const mend = world.isolate(east[0]!);
  await assert.rejects(east[0]!.start(), { code: "SUPERSEDED" });
  mend();
  for (const node of east) await sites.rejoin(node);
  await sites.untilReady();
  await sites.operate((operator) => operator.switchOver("east"));
  await sites.untilReady();
  // A second failover, to nodes that have restarted meanwhile.
  await Promise.all(west.map((node) => node.restart()));
  await ledger.untilWritten();
  losePrimary(sites);
  assert.equal((await failOver(sites, { isForced: true })).timeline, 2);
  await assertNothingLost(sites, ledger);
});

test("in mode performance, a failover says what survives, ends sessions and watches, and pauses locks", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, rttMs: 80 });
  const { world, east, west } = sites;
  const client = sites.connect(sites.cluster.nodes, 10_000);
  const ledger = await startLoad(sites, east);
  const followed = await sites.cluster.connect({ endpoints: [east[0]!.endpoint] }).kv.follow("ledger/");
  await client.kv.put("ephemeral", "", { ephemeral: true });
  await world.sleep(300);
  world.cut(east, west);
  const unknownLock = await client.lock.acquire("granted after the cut");
  await ledger.untilWritten();
  await ledger.stop();
  const refused = await failOver(sites);
  assert.deepEqual([refused.isOpen, sites.timelineOf(west[0]!)], [false, 0]);
  const { isOpen, losses } = await failOver(sites, { acceptsLoss: true, lockPauseMs: 5_000 });
  const openedMs = world.nowMs;
  assert.deepEqual(
    [isOpen, losses.map(({ revision }) => revision)],
    [true, refused.losses.map(({ revision }) => revision)],
  );
  const reader = sites.connect(west);
  const lost = await ledger.findLostKeys(reader);
  assert.ok(lost.length >= 5 && lost.length < ledger.acknowledged.size);
  assert.deepEqual(
    lost.filter(([, revision]) => revision <= losses[0]!.revision),
    [],
  );
  assert.equal(await reader.kv.get("ephemeral"), null);
  assert.equal(await reader.lock.tryAcquire("granted after the cut"), null);
  // The pause is part of the state.
  await Promise.all(west.map(async (node) => (await node.stop(), node.start())));
  const held = await reader.lock.acquire("granted after the cut");
  assert.ok(world.nowMs - openedMs > 3_500, `${world.nowMs - openedMs} ms`);
  assert.ok(held.token > unknownLock.token + 1e8);
  // The old primary still runs. A client that has met the new one does not return to it.
  const both = sites.cluster.connect({ endpoints: [west[0]!.endpoint] });
  await both.kv.get("a");
  const mend = world.cut(both, west);
  await assert.rejects(both.kv.get(lost[0]![0], { timeoutMs: 4_000 }), { code: "DEADLINE" });
  mend();
  losePrimary(sites);
  await world.until(() => followed.size === ledger.acknowledged.size - lost.length);
  assert.ok(unknownLock.signal.aborted || (await world.until(() => unknownLock.signal.aborted)));
});

releaseTest("a failover in the middle of a switchover loses nothing", async (t) => {
  const sites = await startTwoSites(t, { mode: "availability", hasArbiter: true, groups: 8, rttMs: 80 });
  const { world, west } = sites;
  const ledger = await startLoad(sites);
  void sites.operate((operator) => operator.switchOver("west")).catch(() => undefined);
  await world.until(() => west.some((node) => node.replica(2)?.state().role === "follower"));
  losePrimary(sites);
  await world.sleep(500);
  assert.deepEqual((await failOver(sites)).losses, []);
  await assertNothingLost(sites, ledger);
});

test("keyed groups that begin after the standby was set have it from their first entry", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, machines: [] });
  const { world, east, west } = sites;
  const writing = sites.connect().keyspace("late").put("a", "1", { timeoutMs: 30_000 });
  const replica = await world.until(() => east[0]!.replica(2));
  assert.deepEqual(
    replica.state().membership.members.nonVoters.map(({ node, isStandby }) => isStandby && node),
    [4, 5, 6],
  );
  await writing;
  await sites.untilReady();
  losePrimary(sites);
  await world.sleep(500);
  assert.deepEqual((await failOver(sites)).losses, []);
  assert.equal((await sites.connect(west).keyspace("late").get("a"))?.text, "1");
});

test("an operator gets the result of a failover, although another node names the new timeline first", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 3], machines: [] });
  const { world, west } = sites;
  losePrimary(sites);
  await world.sleep(1_000);
  const failing = failOver(sites, { acceptsLoss: true });
  await world.until(() => sites.timelineOf(west[0]!) === null);
  const late = world.hold(({ kind, from }) => kind === "reply" && from === west[0]);
  await world.sleep(1_200);
  late.end();
  assert.equal((await failing).isOpen, true);
});
