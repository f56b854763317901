import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decisionCodec,
  detachedCodec,
  STANDBY_TOPICS,
  timelineOf,
} from "../../../packages/cluster/src/standby/messages.ts";
import { NodeFailover } from "../../../packages/cluster/src/standby/node-failover.ts";
import { diskOf, failure, fakeCluster, fakeNode, fakeReplica } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { DECISION, fakeHost, FIRST, holdingsOf, sitesCatalog, USUAL } from "./fake-sites.ts";

const LOSSY = { ...DECISION, marks: [] };

/** The participants 4 and 5. */
function start(groupCount = 0) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const warnings: string[] = [];
  const [four, five] = [4, 5].map((node) => {
    const host = fakeHost(node);
    const context = { ...fakeNode(clock, cluster, { node, warn: (_kind: string, what) => warnings.push(what) }), host };
    const restart = () =>
      new NodeFailover({
        ...context,
        main: fakeReplica({ group: 1 }),
        readCatalog: async () => sitesCatalog({}, groupCount),
      } as never);
    return Object.assign(restart(), { host, restart });
  });
  const connect = () => {
    cluster.on[STANDBY_TOPICS.detach] = async ({ at, content }) =>
      detachedCodec.encode(await (at === 4 ? four : five)!.detach(decisionCodec.decode(content)));
  };
  const cut = () => void (cluster.on[STANDBY_TOPICS.detach] = failure("NO_REPLICA"));
  connect();
  return { clock, cluster, warnings, four: four!, five: five!, connect, cut };
}

test("participants pass the decision on, store their reports, and open the same timeline (standby rule 7)", async () => {
  const { clock, four, five, warnings } = start();
  assert.deepEqual(
    [four.detached, await four.survey()],
    [null, { timeline: FIRST, pausedFor: null, holdings: holdingsOf(4), opened: null }],
  );
  assert.deepEqual(await four.detach(DECISION), { decision: DECISION, holdings: null });
  await clock.pass(1_000);
  const takeover = {
    start: { revision: 0, isLossy: false, lockPauseMs: null },
    groups: [{ group: 1, voters: DECISION.participants, end: null, lacksStandby: false }],
    participants: DECISION.participants,
  };
  for (const { timeline, problem, host } of [four, five]) {
    assert.deepEqual({ ...timeline, notes: "" }, { ...timelineOf(DECISION), isOpen: true, takeover, notes: "" });
    assert.deepEqual([problem, host.writes], ["", 3]);
  }
  await four.detach({ ...DECISION, acceptsLoss: true });
  assert.deepEqual([four.detached, warnings.length], [{ decision: DECISION, holdings: holdingsOf(4) }, 2]);
});

test("a node takes part only with its own disk, and in one failover for each number", async () => {
  const { four, cut } = start();
  cut();
  const otherDisk = { ...DECISION, participants: [{ node: 4, incarnation: 9 }] };
  await assert.rejects(four.detach(otherDisk), /node 4 is no participant/);
  const otherNode = { ...DECISION, participants: [{ ...diskOf(4), node: 6 }] };
  await assert.rejects(four.detach(otherNode), /node 4 is no participant/);
  const [first, rival] = await Promise.allSettled([four.detach(DECISION), four.detach({ ...DECISION, site: "north" })]);
  assert.deepEqual([first.status, rival.status], ["fulfilled", "rejected"]);
  assert.deepEqual((await four.survey()).pausedFor, DECISION);
});

test("a node that has joined a timeline later cannot report for its failover", async () => {
  const { four } = start();
  Object.assign(four.host.timelines.current, timelineOf(DECISION));
  await assert.rejects(four.detach(DECISION), /is in timeline 1 of another failover/);
});

test("a decision that cannot be stored is refused, and can be stored later", async () => {
  const { four } = start();
  four.host.writeError = failure("DISK_FULL");
  await assert.rejects(four.detach(DECISION), { code: "DISK_FULL" });
  await assert.rejects(four.survey(), /node 4 cannot take part/, "the others may go on without it");
  four.host.writeError = null;
  assert.deepEqual((await four.detach(DECISION)).decision, DECISION);
});

test("a participant reports only replicas that are whole and at rest, and all say what they wait for", async () => {
  const { clock, four, five } = start();
  const [replica] = five.host.replicas as object[];
  five.host.replicas = "its log is damaged";
  await four.detach(DECISION);
  await clock.pass(100);
  assert.equal(four.problem, "the failover waits, because the replicas of node 5 have not come to rest");
  assert.equal(five.problem, "the failover waits, because node 5 cannot take part: its log is damaged");
  five.host.replicas = [{ ...replica, isSettled: false }];
  await clock.pass(1_000);
  assert.equal(five.problem, "the failover waits, because its replicas have not come to rest");
  five.host.replicas = [replica];
  await clock.pass(1_000);
  assert.deepEqual([four.timeline.isOpen, five.timeline.isOpen], [true, true]);
});

test("a silent participant is asked with backoff, however often the decision arrives", async () => {
  const { clock, cluster, four, cut } = start();
  cut();
  for (let count = 0; count < 100; count++, await clock.pass(10)) await four.detach(DECISION);
  assert.equal(four.problem, "the failover waits, because failed with NO_REPLICA");
  assert.ok(cluster.take().length < 10);
});

test("after a restart, a participant continues with the report that it has stored", async () => {
  const { clock, four, cut } = start();
  cut();
  await four.detach(DECISION);
  await clock.pass();
  four.host.replicas = [];
  assert.deepEqual(four.restart().detached, { decision: DECISION, holdings: holdingsOf(4) });
});

test("a loss waits until one participant hears that it is accepted", async () => {
  const { clock, four, five, cut, connect } = start();
  await four.detach(LOSSY);
  await clock.pass(1_000);
  assert.match(four.problem, /writes may be lost. To continue, run: quorate site failover west --accept-loss$/);
  cut();
  for (let count = 0; count < 2; count++) await five.detach({ ...LOSSY, acceptsLoss: true });
  await five.detach(LOSSY);
  assert.deepEqual([five.detached!.decision.acceptsLoss, five.host.writes], [true, 3]);
  connect();
  await four.collect(LOSSY);
  assert.equal(four.detached!.decision.acceptsLoss, true);
  await clock.pass(1_000);
  assert.deepEqual([four.timeline.takeover!.start.isLossy, five.timeline.isOpen], [true, true]);
});

test("a group of the catalog that all participants have left starts empty above their slots", async () => {
  const { clock, four, five } = start(1);
  five.host.left = [{ group: 2, slot: 30 }];
  await four.detach({ ...DECISION, acceptsLoss: true });
  await clock.pass(1_000);
  assert.equal(four.timeline.takeover!.groups[1]!.emptyAt, 31);
});

test("a step of a failover that was replaced meanwhile stores nothing", async () => {
  const { clock, four, cluster } = start();
  const next = { ...DECISION, number: 2, isRetry: true, participants: [4, 6].map(diskOf) };
  cluster.on[STANDBY_TOPICS.detach] = async ({ at }) => {
    if (at === 6) return failure("NO_REPLICA");
    await four.detach(next);
    return detachedCodec.encode({ decision: DECISION, holdings: holdingsOf(5) });
  };
  await four.detach(DECISION);
  await clock.pass(100);
  assert.deepEqual([four.timeline.number, four.timeline.isOpen], [2, false]);
});

test("a node takes part in the next failover too, and reports which groups have not opened since the last", async () => {
  const { clock, four, five } = start();
  await four.detach(DECISION);
  await clock.pass(1_000);
  const [replica] = five.host.replicas as { chosen: object }[];
  five.host.replicas = [{ ...replica, chosen: { ...replica!.chosen, members: { ...USUAL, timeline: 1 } } }];
  five.host.silences = [1, 2, 6].map((node) => ({ node, silentMs: 900.4 / node }));
  await four.detach({ ...DECISION, number: 2, base: timelineOf(DECISION), acceptsLoss: true });
  await clock.pass(1_000);
  const reports = [four, five].map(({ detached, timeline }) => ({ ...detached!.holdings!.groups[0]!, ...timeline }));
  assert.deepEqual(
    reports.map(({ number, isOpen, isProvisional, silentMs }) => [number, isOpen, isProvisional, silentMs]),
    [
      [2, true, true, null],
      [2, true, false, 450],
    ],
  );
});
