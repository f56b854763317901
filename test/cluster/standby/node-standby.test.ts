import assert from "node:assert/strict";
import { test } from "node:test";
import { CONTROLLER_LOCK, standbyReportCodec, TOPICS } from "@quorate/placement";
import {
  addressesCodec,
  arbiterIdCodec,
  detachedCodec,
  forceCodec,
  STANDBY_TOPICS,
  timelineOf,
} from "../../../packages/cluster/src/standby/messages.ts";
import { NodeStandby } from "../../../packages/cluster/src/standby/node-standby.ts";
import { diskOf, failure, fakeCluster, fakeNode, fakeReplica, membershipOf, NO_BYTES } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import {
  DECISION,
  fakeArbiterCluster,
  fakeForcedNote,
  fakeHost,
  holdingsOf,
  membersOf,
  sitesCatalog,
} from "./fake-sites.ts";

const standbyOf = (mode: string) => ({ membership: { members: membersOf([4], [1], { mode, arbiter: "" } as never) } });
const progressOf = (state: string, lagSlots = 0, lagMs = 0) => ({
  standby: { state, lagSlots, lagMs, mark: { ballot: 5, membersSlot: 1, number: 1, isInSync: false } },
});

/** Node 4, which leads the main group. */
function start({ state = {}, timeline = {}, options = {}, serves = true } = {}) {
  const [clock, cluster, store, host] = [new TestClock(), fakeCluster(), fakeArbiterCluster(), fakeHost(4, timeline)];
  const main = fakeReplica({ group: 1, leader: 4, membership: membershipOf([4]), ...state });
  const [replicas, opened] = [[main], [] as number[]];
  main.on.catalog = sitesCatalog();
  const node = fakeNode(clock, cluster, { node: 4, replicas: () => replicas });
  const standby = new NodeStandby({
    ...node,
    ...{ cluster: "shop", hasSite: false, connectArbiter: store.connect, endpoints: () => ["node:4"] },
    catalog: () => null,
    forcedNote: fakeForcedNote(),
    openGroup: (group: number) => opened.push(group),
    ...options,
  } as never);
  if (serves) standby.start(host as never, main as never);
  const ask = async (topic: string, content: Uint8Array = NO_BYTES) => standby.topics[topic]!(content);
  const report = async () => standbyReportCodec.decode(await ask(TOPICS.standby));
  const tryArbiter = () => ask(STANDBY_TOPICS.tryArbiter, addressesCodec.encode({ addresses: "arbiter:7401" }));
  const close = () => Promise.all([node.close(), standby.close()]);
  return { close, clock, cluster, store, host, main, replicas, opened, standby, ask, report, tryArbiter };
}

test("a node has a timer only with a site, a standby or a failover, and tells of timelines only with the last two", async () => {
  for (const { setup, hasTimer, number } of [
    { setup: {}, hasTimer: false },
    { setup: { options: { hasSite: true } }, hasTimer: true },
    { setup: { state: standbyOf("performance") }, hasTimer: true, number: 0 },
    { setup: { timeline: { number: 2 } }, hasTimer: true, number: 2 },
  ]) {
    const { clock, standby, close } = start(setup);
    await clock.pass(2_000);
    assert.deepEqual([clock.timers > 0, standby.status()["timeline"]], [hasTimer, number]);
    assert.deepEqual(standby.timelineForClients(), number === undefined ? null : { clusterId: 255, number });
    await close();
    assert.equal(clock.timers, 0);
  }
});

test("a node that does not serve yet, or has stopped, does nothing", async () => {
  const { clock, standby, report } = start({ serves: false });
  standby.wake();
  assert.deepEqual([standby.status(), standby.timelineForClients(), clock.timers], [{}, null, 0]);
  await assert.rejects(report(), { code: "NOT_FORMED" });
  const stopped = start();
  await stopped.close();
  stopped.standby.wake();
  assert.equal(stopped.clock.timers, 0);
  await assert.rejects(stopped.tryArbiter(), { code: "CLOSED" });
});

test("the status has the greatest lag, the sum of the entries, and the groups that are out of sync", () => {
  const { replicas, standby } = start({ state: { ...standbyOf("protection"), ...progressOf("in-sync", 1, 30) } });
  for (const state of ["asynchronous", "waiting", "catching-up", "fallen-back"])
    replicas.push(fakeReplica({ ...standbyOf("protection"), ...progressOf(state, 2, 20) }));
  const expected = { timeline: 0, standbyLagMs: 30, standbyLagEntries: 9, groupsOutOfSync: 3, standbyProblem: "" };
  assert.deepEqual(standby.status(), { ...expected, standbyRisks: "" });
});

test("an operator's permit lets a waiting leader continue, and ends even if the standby is removed", async () => {
  const { clock, main, ask, report } = start({ state: { ...standbyOf("protection"), ...progressOf("waiting") } });
  await clock.pass();
  assert.deepEqual([main.trace(), (await report()).mayFallBack], ["", false]);
  await ask(STANDBY_TOPICS.fallBack, forceCodec.encode({ isForced: true }));
  await clock.pass();
  const { mayFallBack, isForced } = await report();
  assert.deepEqual([main.trace(), mayFallBack, isForced], ["fallBack", true, true]);
  main.set({ membership: membershipOf([4]), standby: null });
  await clock.pass(2_000);
  assert.equal((await report()).mayFallBack, false);
});

test("groups that wait are served without a wake, also after the main group has lost its standby", async () => {
  for (const mainHasStandby of [true, false]) {
    const { clock, replicas, tryArbiter } = start({
      state: mainHasStandby ? standbyOf("performance") : {},
      options: { hasSite: true },
    });
    if (!mainHasStandby) await tryArbiter();
    await clock.pass();
    replicas.push(fakeReplica({ ...standbyOf("availability"), ...progressOf("waiting") }));
    await clock.until(() => replicas[1]!.take("fallBack").length > 0);
  }
});

test("a node keeps one connection to an arbiter, until it is unused for long or the node stops", async () => {
  const { clock, store, standby, tryArbiter } = start({ options: { hasSite: true } });
  const { id } = arbiterIdCodec.decode(await tryArbiter());
  await clock.pass(1_000);
  assert.deepEqual(arbiterIdCodec.decode(await tryArbiter()), { id });
  assert.deepEqual([store.connections, store.open], [1, 1]);
  await clock.until(() => store.open === 0);
  await tryArbiter();
  await standby.close();
  await standby.close();
  assert.deepEqual([store.connections, store.open], [2, 0]);
});

test("a node of the same cluster is no arbiter, and a program may be unable to use one", async () => {
  await assert.rejects(start({ options: { endpoints: () => ["arbiter:7401"] } }).tryArbiter(), /node of this cluster/);
  await assert.rejects(start({ options: { connectArbiter: undefined } }).tryArbiter(), /cannot connect to an arbiter/);
});

const NOTES = Buffer.from(detachedCodec.encode({ decision: DECISION, holdings: null })).toString("hex");

function afterFailover(groups: object[] = [], more: object = {}) {
  const takeover = { start: { isLossy: true }, participants: DECISION.participants, groups };
  const state = { membership: { members: { ...membershipOf([4]).members, timeline: 1 } } };
  return start({ state, timeline: { number: 1, id: 7, notes: NOTES, takeover, ...more } });
}

test("a node that restarts during a failover continues it, and serves no timeline to clients", async () => {
  const { clock, cluster, host, standby, report } = afterFailover([], {
    ...timelineOf(DECISION),
    isOpen: false,
    takeover: null,
  });
  cluster.on[STANDBY_TOPICS.detach] = failure("NO_REPLICA");
  await clock.pass(1_000);
  const { isPaused, problem } = await report();
  assert.deepEqual(
    [isPaused, problem, standby.timelineForClients()],
    [true, "the failover waits, because failed with NO_REPLICA", null],
  );
  cluster.on[STANDBY_TOPICS.detach] = detachedCodec.encode({ decision: DECISION, holdings: holdingsOf(5) });
  await clock.pass(1_000);
  assert.deepEqual([host.timelines.current.isOpen, cluster.take("fail-over").length > 0], [true, true]);
});

test("the leader of the new timeline frees the controller's lock and records the failover, until the catalog has it", async () => {
  const { clock, cluster, main, report } = afterFailover();
  main.set({ openBallot: 0 });
  await clock.pass(2_000);
  assert.equal(cluster.trace(), "");
  main.set({ openBallot: 5 });
  cluster.on["fail-over"] = failure("DEADLINE");
  await clock.until(() => cluster.sent.length > 0);
  const timeline = { number: 1, id: 7, isLossy: true };
  assert.deepEqual(cluster.take(), [
    { kind: "forceRelease", name: CONTROLLER_LOCK },
    { kind: "fail-over", to: "west", participants: DECISION.participants, timeline },
  ]);
  assert.equal((await report()).problem, "the catalog has not recorded the failover: failed with DEADLINE");
  main.on.catalog = sitesCatalog({ timeline: { ...timeline, number: 0 } });
  await clock.until(() => cluster.take("fail-over").length > 0);
  main.on.catalog = sitesCatalog({ timeline });
  await clock.pass(2_000);
  assert.deepEqual([cluster.trace(), cluster.open, (await report()).problem], ["", 0, ""]);
});

test("a node that has joined after a failover has nothing to finish", async () => {
  for (const joined of [{ takeover: null }, { notes: "" }]) {
    const { clock, main, report } = afterFailover([], joined);
    await clock.pass(1_000);
    assert.deepEqual([main.trace(), (await report()).problem], ["", ""]);
  }
});

test("a voter opens the groups of which no replica has survived, until it has them", async () => {
  const { clock, host, main, opened } = afterFailover([
    { group: 4, voters: [diskOf(5)] },
    ...[5, 6].map((group) => ({ group, emptyAt: 31 })),
  ]);
  const catalog = sitesCatalog({ timeline: { number: 1, id: 7 } }, 6);
  // Group 2 is missing, 3 is stored, 4 has another voter, 5 and 6 were left, and 7 began after the failover.
  Object.assign(catalog.groups[5]!, { timeline: 1 });
  main.on.catalog = catalog;
  host.stored = [1, 3, 5, 6];
  host.left = [30, 31].map((slot, index) => ({ group: 5 + index, slot }));
  await clock.until(() => opened.length > 2);
  assert.deepEqual(opened, [2, 5, 2, 5]);
});

test("the status names the problem with the marks, or else that of the automatic failover", async () => {
  const withArbiter = { membership: { members: membersOf([4], [1]) } };
  for (const [progress, expected] of [
    [progressOf("waiting"), /^the arbiter a cannot store marks/],
    [{}, /^this program cannot connect to an arbiter/],
  ] as const) {
    const { clock, report } = start({ state: { ...withArbiter, ...progress }, options: { connectArbiter: undefined } });
    await clock.pass(2_000);
    assert.match((await report()).problem, expected);
  }
});
