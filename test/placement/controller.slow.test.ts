import assert from "node:assert/strict";
import { test } from "node:test";
import { ControlledCluster } from "./controlled-cluster.ts";

const MINUTE = 60_000;
const GROUPS = Array.from({ length: 12 }, (_, index) => ({ bytes: 20e6 + index * 1e6, commandsPerSecond: 50 }));
const FIVE = { zones: ["", "", "", "", ""], groups: GROUPS };

function countVotersOn(cluster: ControlledCluster, node: number): number {
  return cluster.model.groups.filter(({ members }) => members.voters.some((voter) => voter.node === node)).length;
}

test("one controller acts; when it closes or dies, another one continues", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(10_000);
  const first = cluster.holder;
  assert.notEqual(first, 0);
  assert.equal(cluster.status().node, first);
  const others = [...cluster.controllers.values()].map((controller) => controller.status(0));
  assert.deepEqual(
    others.filter(({ token }) => token > 0).map(({ node }) => node),
    [first],
  );
  assert.equal(cluster.openClients, 1);
  await cluster.controllers.get(first)!.close();
  assert.deepEqual([cluster.holder, cluster.openClients], [0, 0]);
  await cluster.run(10_000);
  const second = cluster.holder;
  assert.ok(second !== 0 && second !== first);
  cluster.kill(second);
  await cluster.run(10_000);
  assert.ok(![0, first, second].includes(cluster.holder));
});

test("a dead node does not stop the rounds, and its replicas are made again", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const dead = cluster.nodeOf(cluster.holder === 1 ? 2 : 1);
  cluster.model.stop(dead);
  cluster.kill(dead.node);
  await cluster.run(4 * MINUTE);
  assert.ok(countVotersOn(cluster, dead.node) > 0);
  await cluster.run(10 * MINUTE);
  assert.equal(countVotersOn(cluster, dead.node), 0);
  for (const group of cluster.model.groups) {
    assert.equal(group.members.voters.length, 3);
    for (const voter of group.members.voters) assert.ok(cluster.model.hasCaughtUp(group, voter));
  }
});

test("a follower that sends heartbeats but never answers is replaced", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const deaf = cluster.holder === 1 ? 2 : 1;
  cluster.nodeOf(deaf).state = "drained";
  await cluster.run(MINUTE);
  cluster.unanswered.add(deaf);
  await cluster.run(4 * MINUTE);
  assert.ok(countVotersOn(cluster, deaf) > 0);
  await cluster.run(10 * MINUTE);
  assert.equal(countVotersOn(cluster, deaf), 0);
});

test("a node that crashes during each start is replaced", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const crashing = cluster.holder === 1 ? 2 : 1;
  cluster.nodeOf(crashing).state = "drained";
  await cluster.run(MINUTE);
  cluster.starting.add(crashing);
  await cluster.run(4 * MINUTE);
  assert.ok(countVotersOn(cluster, crashing) > 0);
  await cluster.run(10 * MINUTE);
  assert.equal(countVotersOn(cluster, crashing), 0);
});

test("a node that crashes soon after each start is replaced", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const crashing = cluster.nodeOf(cluster.holder === 1 ? 2 : 1);
  const crashFor = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 20_000) {
      cluster.model.stop(crashing);
      await cluster.run(5_000);
      cluster.model.start(crashing);
      await cluster.run(15_000);
    }
  };
  await crashFor(4 * MINUTE);
  assert.ok(countVotersOn(cluster, crashing.node) > 0);
  await crashFor(10 * MINUTE);
  assert.equal(countVotersOn(cluster, crashing.node), 0);
});

test("nodes that return together after a long outage keep their replicas, also if they had crashed before", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(10 * MINUTE);
  const returning = cluster.model.nodes.filter(({ node }) => node !== cluster.holder).slice(0, 2);
  const startAll = async (): Promise<void> => {
    for (const node of returning) {
      cluster.model.start(node);
      cluster.starting.add(node.node);
    }
    await cluster.run(20_000);
    cluster.starting.clear();
  };
  const stepsBefore = cluster.model.done.length;
  for (const outageMs of [MINUTE, 10 * MINUTE]) {
    for (const node of returning) cluster.model.stop(node);
    await cluster.run(outageMs);
    await startAll();
  }
  await cluster.run(10 * MINUTE);
  const steps = cluster.model.done.slice(stepsBefore).map(([, step]) => step);
  assert.deepEqual(
    steps.filter(({ kind }) => kind === "change"),
    [],
  );
});

test("a node that only the controller cannot reach keeps its replicas, and hands over when it is drained", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const unreached = cluster.holder === 1 ? 2 : 1;
  const before = countVotersOn(cluster, unreached);
  cluster.brokenLink = [cluster.holder, unreached];
  await cluster.run(20 * MINUTE);
  assert.equal(countVotersOn(cluster, unreached), before);
  const isLeading = (): boolean => cluster.model.groups.some(({ leader }) => leader === unreached);
  assert.ok(isLeading());
  cluster.nodeOf(unreached).state = "drained";
  await cluster.run(10_000);
  assert.ok(!isLeading());
});

const SIXTEEN = { zones: Array.from({ length: 16 }, () => ""), groups: GROUPS };

/** Returns a large cluster whose nodes have run for longer than a repair waits, and a node with replicas. */
async function startSixteen(): Promise<{ cluster: ControlledCluster; node: number; voters: number }> {
  const cluster = new ControlledCluster(SIXTEEN);
  await cluster.run(10 * MINUTE);
  const { node } = cluster.model.groups[0]!.members.voters.find((voter) => voter.node !== cluster.holder)!;
  return { cluster, node, voters: countVotersOn(cluster, node) };
}

test("a large cluster reports only the silences of a dead node, whose replicas are replaced no sooner than usual", async () => {
  const { cluster, node, voters } = await startSixteen();
  assert.equal(cluster.silences, 0);
  cluster.model.stop(cluster.nodeOf(node));
  cluster.kill(node);
  await cluster.run(MINUTE);
  cluster.reports = cluster.silences = 0;
  await cluster.run(3 * MINUTE);
  assert.equal(cluster.silences, cluster.reports);
  assert.equal(countVotersOn(cluster, node), voters);
  assert.ok(cluster.model.groups.every(({ members }) => members.nonVoters.length === 0));
  await cluster.run(10 * MINUTE);
  assert.equal(countVotersOn(cluster, node), 0);
});

test("in a large cluster, a node that stops answering causes no step in the first round", async () => {
  const { cluster, node } = await startSixteen();
  const stepsBefore = cluster.model.done.length;
  cluster.unanswered.add(node);
  await cluster.run(MINUTE);
  assert.deepEqual(cluster.model.done.slice(stepsBefore), []);
});

test("in a large cluster, a node that only the controller cannot reach keeps its replicas", async () => {
  const { cluster, node, voters } = await startSixteen();
  cluster.brokenLink = [cluster.holder, node];
  await cluster.run(20 * MINUTE);
  assert.equal(countVotersOn(cluster, node), voters);
});

test("a controller goes on after errors, and says what is wrong", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  cluster.hasCatalog = false;
  await cluster.run(MINUTE);
  assert.equal(cluster.status().problem, "no leader");
  assert.ok(cluster.status().planAgeMs! >= MINUTE - 5_000);
  cluster.hasCatalog = true;
  await cluster.run(10_000);
  assert.equal(cluster.status().problem, "");
  assert.ok(cluster.status().planAgeMs! <= 5_000);
});

test("the last step of each group is explained, also if the group has refused it", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const drained = cluster.nodeOf(3);
  const led = cluster.model.groups.filter(({ leader }) => leader === 3);
  assert.ok(led.length > 0);
  drained.state = "drained";
  await cluster.run(6_000);
  for (const { group, leader } of led) {
    const { lastStep } = cluster.status(group);
    assert.match(lastStep!.why, new RegExp(`^node 3 is drained: node ${leader} leads$`, "u"));
    assert.deepEqual([lastStep!.group, lastStep!.refusal], [group, ""]);
  }
  const [group] = cluster.model.groups.filter(({ leader }) => leader === 1);
  cluster.nodeOf(1).state = "drained";
  cluster.model.apply = () => false;
  await cluster.run(6_000);
  assert.equal(cluster.status(group!.group).lastStep!.refusal, "refused");
});

test("a leaving node is removed from the catalog as soon as it has no replicas", async () => {
  const cluster = new ControlledCluster(FIVE);
  await cluster.run(MINUTE);
  const leaving = cluster.nodeOf(5);
  leaving.state = "leaving";
  await cluster.run(5_000);
  assert.equal(leaving.state, "leaving");
  await cluster.run(5 * MINUTE);
  assert.equal(leaving.state, "removed");
  assert.equal(countVotersOn(cluster, 5), 0);
});

test("without keyed groups, no node takes the lock, until one is drained", async () => {
  const cluster = new ControlledCluster({ zones: ["", "", ""], groups: GROUPS.slice(0, 1), firstGroup: 1 });
  await cluster.run(MINUTE);
  assert.equal(cluster.acquisitions, 0);
  const [main] = cluster.model.groups;
  const drained = cluster.nodeOf(main!.leader);
  drained.state = "drained";
  await cluster.run(15_000);
  assert.notEqual(main!.leader, drained.node);
});

/** Returns a cluster with 1,000 idle groups, right after a round of its controller. */
async function startLargeIdleCluster(): Promise<ControlledCluster> {
  const groups = Array.from({ length: 1_000 }, () => ({ bytes: 0, commandsPerSecond: 0 }));
  const cluster = new ControlledCluster({ zones: ["", "", ""], groups });
  do await cluster.run(5_000);
  while (cluster.status().steps.length > 0 || cluster.status().planAgeMs! < 10_000);
  for (const before = cluster.reports; cluster.reports === before;) await cluster.run(1_000);
  return cluster;
}

test("while nothing has to move, 1,000 groups are reported only twice a minute", async () => {
  const cluster = await startLargeIdleCluster();
  const before = cluster.reports;
  await cluster.run(MINUTE);
  assert.equal(cluster.reports - before, 2 * cluster.model.nodes.length);
});

test("a controller that leaves out rounds still drains a node in its next round", async () => {
  const cluster = await startLargeIdleCluster();
  const countLed = (): number => cluster.model.groups.filter(({ leader }) => leader === 2).length;
  const before = countLed();
  cluster.nodeOf(2).state = "drained";
  await cluster.run(7_000);
  assert.ok(countLed() < before, `node 2 still leads ${countLed()} of ${before} groups`);
});
