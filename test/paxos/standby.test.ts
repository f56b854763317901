import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBatch } from "@quorate/machine";
import { decodeMembers, encodeMembers, findLogEnd, type Members, type StandbyMode } from "@quorate/paxos";
import { type Lab, labOf, type LabOptions } from "./lab.ts";
import { majorityOf, member } from "./nodes.ts";

const FIRST_BATCH = encodeBatch(0, [
  { request: { session: 2, number: 1 }, releasedTo: 0, machine: "texts", command: new Uint8Array(1) },
]);

const standby = (node: number) => ({ ...member(node), isStandby: true as const });

function twoSites(mode: StandbyMode = "protection", leaseMs = 0): Members {
  return { ...majorityOf(1, 2, 3), nonVoters: [4, 5, 6].map(standby), standby: { mode, arbiter: "a:1" }, leaseMs };
}

function start(members = twoSites(), options: LabOptions = {}) {
  const lab = labOf(members, options);
  const leader = lab.elect();
  lab.run(200);
  return { lab, leader, progress: () => leader.engine.standby! };
}

function fallBack(lab: Lab, leader = lab.leader!) {
  lab.run(2_200);
  assert.equal(leader.engine.standby!.state, "waiting");
  lab.turn(leader, () => leader.engine.fallBack(leader.engine.standby!.mark!));
}

/** Lets `ids` take over, as their hosts would. */
function takeOver(lab: Lab, ids: readonly number[]) {
  lab.cuts.clear();
  lab.isolate(...ids);
  lab.wire = [];
  const takeover = {
    timeline: 1,
    voters: ids.map((id) => member(id)),
    end: findLogEnd(ids.map((id) => lab.node(id).engine.knownMembers.tail)),
    firstBatch: FIRST_BATCH,
  };
  for (const node of ids.map((id) => lab.node(id))) lab.turn(node, () => node.engine.takeOver(takeover));
  return () => ids.map((id) => lab.node(id)).find(({ openBallot }) => openBallot > 0);
}

/** Returns the slots of the batches that the old primary has proposed. */
const oldBatchesAt = (lab: Lab, id: number) =>
  [...lab.node(id).log.values()].flatMap((entry) =>
    entry.kind === "batch" && entry.origin % 1024 <= 3 ? [entry.slot] : [],
  );

test("members without a standby keep their bytes, and those with one survive their encoding", () => {
  assert.equal(encodeMembers(majorityOf(1, 2, 3))[0], 1);
  assert.equal(encodeMembers(majorityOf(1, 2, 3)).length, 18 + 3 * 14);
  const mixed = { ...twoSites("availability"), nonVoters: [standby(4), member(5)], timeline: 7 };
  for (const members of [twoSites(), mixed, { ...majorityOf(4), timeline: 1 }])
    assert.deepEqual(decodeMembers(encodeMembers(members)), members);
  const bytes = encodeMembers(mixed);
  for (const [index, byte] of [
    [18 + 5 * 14 + 4, 9],
    [18 + 5 * 14 + 5, 2],
    [bytes.length - 1, 32],
  ] as const)
    assert.equal(decodeMembers(bytes.with(index, byte)), null);
});

test("a change may neither flag a voter nor leave the timeline", () => {
  const { leader } = start();
  assert.match(leader.engine.changeMembers({ ...twoSites(), voters: [standby(1)] })!.why, /cannot be a standby/);
  assert.match(leader.engine.changeMembers({ ...twoSites(), timeline: 1 })!.why, /only a failover/);
});

test("standby rule 1: a slot is chosen only when a majority of the standby replicas has it", () => {
  const { lab, leader } = start();
  lab.isolate(5, 6);
  lab.proposeOne(leader, "a");
  lab.run(500);
  assert.deepEqual(lab.texts(leader.id), []);
  lab.cuts.clear();
  lab.isolate(6);
  lab.run(200);
  assert.deepEqual(lab.texts(leader.id), ["a"]);
});

test("standby rule 1: without the standby, the leader confirms no read and its lease ends", () => {
  const { lab, leader } = start(twoSites("availability", 500));
  lab.read(leader, 1, true);
  assert.equal(leader.reads.length, 1);
  lab.isolate(4, 5, 6);
  lab.run(600);
  lab.read(leader, 2, true);
  lab.run(600);
  assert.equal(leader.reads.length, 1);
});

test("an asynchronous leader never waits, and measures the lag", () => {
  const { lab, leader, progress } = start(twoSites("performance"));
  lab.isolate(4, 5, 6);
  lab.propose(leader, leader.openBallot, "a", "b");
  lab.run(5_000);
  assert.deepEqual(lab.texts(leader.id), ["a", "b"]);
  assert.deepEqual([progress().state, progress().lagSlots, progress().mark], ["asynchronous", 2, null]);
  assert.ok(Math.abs(progress().lagMs - 5_000) < 50);
  lab.cuts.clear();
  lab.run(300);
  assert.deepEqual([progress().lagSlots, progress().lagMs], [0, 0]);
});

test("standby rule 2: a leader falls back only by the permission for its latest request", () => {
  const { lab, leader, progress } = start();
  lab.isolate(4, 5, 6);
  lab.run(2_200);
  const first = progress().mark!;
  assert.equal(first.isInSync, false);
  lab.cuts.clear();
  lab.run(200);
  assert.equal(progress().state, "in-sync");
  lab.isolate(4, 5, 6);
  lab.proposeOne(leader, "a");
  lab.run(2_200);
  lab.turn(leader, () => leader.engine.fallBack(first));
  assert.deepEqual(lab.texts(leader.id), []);
  lab.turn(leader, () => leader.engine.fallBack(progress().mark!));
  assert.deepEqual(lab.texts(leader.id), ["a"]);
});

test("standby rule 2: the permission ends with its ballot, and with a change of the arbiter", () => {
  const { lab, leader, progress } = start();
  lab.isolate(4, 5, 6);
  fallBack(lab);
  const mark = progress().mark!;
  lab.turn(leader, () => leader.engine.changeMembers({ ...twoSites(), standby: { mode: "protection", arbiter: "b" } }));
  lab.run(200);
  assert.equal(progress().state, "catching-up");
  lab.turn(leader, () => leader.engine.campaignNow());
  lab.run(2_200);
  lab.turn(leader, () => leader.engine.fallBack({ ...mark, number: progress().mark!.number }));
  assert.equal(lab.leader, null);
  lab.turn(leader, () => leader.engine.fallBack(progress().mark!));
  assert.equal(lab.leader, leader);
});

test("a leader that can neither reach its standby nor fall back closes after 4 s, and no other one opens", () => {
  const { lab, leader } = start();
  lab.isolate(4, 5, 6);
  lab.run(3_800);
  assert.equal(lab.leader, leader);
  lab.run(400);
  const { highest } = (lab.run(1_000), lab);
  lab.run(10_000);
  assert.deepEqual([lab.leader, lab.highest], [null, highest]);
  lab.cuts.clear();
  lab.elect(300);
});

test("a standby that answers heartbeats but stores nothing counts as silent, and ends no fall-back", () => {
  const { lab, leader, progress } = start();
  for (const id of [4, 5, 6]) lab.node(id).syncs = false;
  lab.proposeOne(leader, "a");
  fallBack(lab);
  lab.run(3_000);
  assert.equal(progress().state, "fallen-back");
  for (const id of [4, 5, 6]) lab.node(id).syncs = true;
  lab.run(300);
  assert.equal(progress().state, "in-sync");
});

test("standby rule 4: a new leader reports in sync only once the standby has the slots below its start", () => {
  const { lab, leader } = start();
  lab.isolate(4, 5, 6);
  fallBack(lab);
  lab.proposeOne(leader, "while fallen back");
  lab.run(100);
  lab.cuts.clear();
  lab.wire = [];
  lab.turn(leader, () => leader.engine.campaignNow());
  const { arrive } = lab;
  lab.arrive = (flying) => (flying.message.kind === "learn" ? undefined : arrive.call(lab, flying));
  lab.run(1_000);
  assert.deepEqual([lab.leader, leader.engine.standby!.state], [leader, "catching-up"]);
  lab.arrive = arrive;
  lab.run(300);
  assert.equal(leader.engine.standby!.state, "in-sync");
  assert.deepEqual(lab.texts(5), ["while fallen back"]);
});

test("standby rule 5: the mark names the membership in force", () => {
  const { lab, leader, progress } = start(twoSites(), { spare: [7] });
  lab.turn(leader, () => leader.engine.changeMembers({ ...twoSites(), nonVoters: [4, 5, 7].map(standby) }));
  lab.run(1_000);
  assert.deepEqual(leader.membership.members.nonVoters, [4, 5, 7].map(standby));
  assert.deepEqual([progress().state, progress().mark!.membersSlot], ["in-sync", leader.membership.slot]);
});

test("a switchover is one change, after which the old voters protect the new leader", () => {
  const { lab, leader } = start();
  lab.proposeOne(leader, "before");
  const swapped = { ...twoSites(), voters: [4, 5, 6].map((id) => member(id)), nonVoters: [1, 2, 3].map(standby) };
  lab.turn(leader, () => assert.equal(leader.engine.changeMembers(swapped), null));
  lab.run(300);
  assert.ok(lab.leader!.id >= 4);
  lab.isolate(1, 2);
  lab.proposeOne(lab.leader!, "after");
  lab.run(300);
  assert.deepEqual(lab.texts(lab.leader!.id), ["before"]);
});

test("standby rule 7: a paused replica answers nobody", () => {
  const { lab, leader } = start();
  for (const node of [lab.node(4), lab.node(5)]) lab.turn(node, () => node.engine.pause());
  lab.proposeOne(leader, "a");
  lab.run(1_000);
  assert.deepEqual(lab.texts(leader.id), []);
});

test("standby rule 9: an election waits for all participants, because only one may have a chosen entry", () => {
  const { lab, leader } = start(twoSites("performance"), { isJudged: false });
  lab.isolate(4, 5);
  lab.proposeOne(leader, "only at 6");
  lab.run(100);
  const findLeader = takeOver(lab, [4, 5, 6]);
  for (const id of [4, 5]) lab.cuts.add(`6 ${id}`);
  lab.run(3_000);
  assert.equal(findLeader(), undefined);
  for (const id of [4, 5]) lab.cuts.delete(`6 ${id}`);
  lab.run(3_000);
  assert.deepEqual(findLeader()!.membership.members, { ...majorityOf(4, 5, 6), timeline: 1 });
  for (const id of [4, 5, 6]) assert.equal(oldBatchesAt(lab, id).length, 1);
});

test("standby rule 9: a membership of the old timeline that is chosen during the takeover gives no vote", () => {
  const { lab, leader } = start(twoSites(), { isJudged: false });
  lab.turn(leader, () => leader.engine.changeMembers({ ...twoSites(), leaseMs: 100 }));
  lab.deliver(({ message }) => message.kind === "accept");
  assert.equal(lab.node(4).engine.knownMembers.undecided.length, 1);
  const findLeader = takeOver(lab, [4, 5]);
  lab.run(1_000);
  assert.deepEqual(findLeader()!.membership.members, { ...majorityOf(4, 5), leaseMs: 100, timeline: 1 });
  // The disk has the members of the log, not their provisional reading.
  assert.deepEqual(lab.node(4).durable.memberships.at(-2)!.members, { ...twoSites(), leaseMs: 100 });
});

test("standby rule 9: the new leader opens only when the lease of the old one has ended", () => {
  const { lab } = start(twoSites("protection", 2_000), { isJudged: false });
  const findLeader = takeOver(lab, [4, 5]);
  lab.run(1_900);
  assert.equal(findLeader(), undefined);
  lab.run(1_000);
  assert.notEqual(findLeader(), undefined);
});

test("standby rule 9: entries above a lost one take no effect", () => {
  const { lab, leader } = start(twoSites("performance"), { isJudged: false });
  lab.isolate(4, 5, 6);
  lab.proposeOne(leader, "lost");
  lab.run(100);
  lab.cuts.clear();
  const { arrive } = lab;
  lab.arrive = (flying) => (flying.message.kind === "learn" ? undefined : arrive.call(lab, flying));
  lab.turn(leader, () => leader.engine.campaignNow());
  lab.run(100);
  // The second batch is not anchored, and must not hide the loss from the third.
  lab.propose(leader, leader.openBallot, "depends on it", "follows at once");
  lab.run(100);
  lab.proposeOne(leader, "anchored again");
  lab.run(100);
  assert.ok(lab.node(4).durable.accepted.some(({ kind }) => kind === "batch"));
  lab.arrive = arrive;
  const findLeader = takeOver(lab, [4, 5, 6]);
  lab.run(2_000);
  assert.deepEqual(oldBatchesAt(lab, findLeader()!.id), []);
});

test("standby rule 9: a vote that was never chosen does not hide that its slot is lost", () => {
  const { lab, leader: first } = start(twoSites("performance"), { isJudged: false });
  const others = [1, 2, 3].filter((id) => id !== first.id);
  lab.isolate(...others);
  for (const text of ["stale", "stale", "stale"]) lab.proposeOne(first, text);
  lab.run(20);
  lab.turn(first, () => first.engine.stepDown());
  lab.run(2_000);
  const second = others.map((id) => lab.node(id)).find(({ openBallot }) => openBallot > 0)!;
  lab.proposeOne(second, "lost");
  lab.run(100);
  lab.cuts.clear();
  lab.isolate(first.id);
  const { arrive } = lab;
  lab.arrive = (flying) => (flying.message.kind === "learn" ? undefined : arrive.call(lab, flying));
  lab.turn(second, () => second.engine.campaignNow());
  lab.run(100);
  lab.proposeOne(second, "depends on it");
  lab.run(100);
  const dependent = lab.node(4).durable.accepted.at(-1)!;
  assert.deepEqual([dependent.kind, dependent.origin], ["batch", second.openBallot]);
  lab.arrive = arrive;
  const findLeader = takeOver(lab, [4, 5, 6]);
  lab.run(2_000);
  assert.equal(findLeader()!.log.get(dependent.slot)!.kind, "noop");
});
