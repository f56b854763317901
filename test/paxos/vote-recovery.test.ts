import assert from "node:assert/strict";
import { test } from "node:test";
import { ballotOf } from "@quorate/paxos";
import { type Lab, labOf } from "./lab.ts";
import type { LabNode } from "./lab-node.ts";
import { majorityOf, member } from "./nodes.ts";

function elect(lab: Lab, node: LabNode): void {
  lab.turn(node, () => node.engine.campaignNow());
  lab.run(100);
  assert.equal(lab.leader, node);
}

function losePromise(lab: Lab, node: LabNode): void {
  lab.losePromise(node);
  lab.restart(node);
}

test("a node does not regain its vote while a leader can still count a vote that it has lost", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const [leader, damaged, other] = lab.nodes as [LabNode, LabNode, LabNode];
  elect(lab, leader);
  leader.syncs = false;
  lab.proposeOne(leader, "counted");
  lab.deliver(({ to }) => to === damaged.id);
  lab.deliver(({ to }) => to === leader.id);
  losePromise(lab, damaged);
  for (let step = 0; step < 20; step++) {
    lab.pass(10);
    while (lab.wire.length > 0) {
      lab.pick(({ message }) => message.kind === "accept");
      lab.deliver(() => true);
    }
  }
  lab.isolate(leader.id);
  leader.syncs = true;
  lab.sync(leader, Infinity);
  // The judge objects if the two others now choose something else in that slot.
  lab.run(2_000);
  lab.cuts.clear();
  lab.run(2_000);
  assert.deepEqual([lab.texts(other.id), damaged.durable.promisedLost], [["counted"], false]);
});

test("a node regains its vote only with a promise that covers each candidate which may hold its lost one", () => {
  const lab = labOf(majorityOf(1, 2, 3, 4, 5));
  const [leader, damaged, candidate] = [1, 2, 5].map((id) => lab.node(id)) as [LabNode, LabNode, LabNode];
  elect(lab, leader);
  for (let round = 0; round < 10; round++) lab.turn(candidate, () => candidate.engine.campaignNow());
  lab.deliver(({ from, to }) => from.node === candidate.id && to === damaged.id);
  lab.deliver(({ to }) => to === candidate.id);
  const { promised } = damaged.durable;
  lab.isolate(candidate.id);
  losePromise(lab, damaged);
  lab.run(3_000);
  assert.equal(damaged.durable.promisedLost, true);
  lab.cuts.clear();
  lab.run(3_000);
  assert.equal(damaged.durable.promisedLost, false);
  assert.ok(damaged.durable.promised >= promised);
});

test("a candidate gives up its ballot if a snapshot hides that it was removed and added again", () => {
  const lab = labOf(majorityOf(1, 2, 3, 4, 5));
  const [leader, candidate] = [1, 5].map((id) => lab.node(id)) as [LabNode, LabNode];
  elect(lab, leader);
  lab.isolate(candidate.id);
  for (const members of [majorityOf(1, 2, 3, 4), majorityOf(1, 2, 3, 4, 5)]) {
    lab.turn(leader, () => assert.equal(leader.engine.changeMembers(members, { force: true }), null));
    lab.run(100);
  }
  for (const node of lab.nodes) lab.checkpoint(node);
  lab.cuts.clear();
  lab.turn(candidate, () => candidate.engine.campaignNow());
  const { promised } = candidate.durable;
  lab.settle();
  assert.equal(candidate.membership.slot, leader.membership.slot);
  assert.ok(candidate.events.some((event) => event.kind === "resigned" && event.ballot === promised));
  lab.elect();
});

test("a node does not depose the leader while another voter's faulty slot would block the election", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const faulty = lab.node(3);
  elect(lab, faulty);
  lab.isolate(faulty.id);
  for (const text of "abcdef") lab.proposeOne(faulty, text);
  lab.damage(faulty, faulty.durable.accepted.at(-1)!.slot, false, false);
  const leader = lab.elect();
  const damaged = lab.node(3 - leader.id);
  lab.cuts.clear();
  lab.restart(faulty);
  lab.run(300);
  losePromise(lab, damaged);
  lab.run(3_000);
  assert.deepEqual([lab.leader?.id, damaged.durable.promisedLost], [leader.id, true]);
  for (const text of "ghijkl") lab.proposeOne(leader, text);
  lab.run(3_000);
  assert.equal(damaged.durable.promisedLost, false);
});

test("a candidate does not count a promise that answers an earlier prepare of its ballot, from a higher slot", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const candidate = lab.node(1);
  lab.turn(candidate, () => candidate.engine.campaignNow());
  for (const flying of lab.pick(({ message }) => message.kind === "prepare"))
    lab.arrive({ ...flying, message: { ...flying.message, slotFrom: 2 } });
  lab.settle();
  assert.equal(candidate.openBallot, 0);
  assert.equal(lab.elect().id, candidate.id);
});

test("a node regains its vote under a leader whose ballot is lower than that of a removed one", () => {
  const lab = labOf(majorityOf(1, 2, 3, 4, 5));
  const [removed, damaged, leader] = [1, 3, 4].map((id) => lab.node(id)) as [LabNode, LabNode, LabNode];
  elect(lab, leader);
  // Nodes 1 and 2 vote for their removal, but do not hear that it is chosen.
  lab.turn(leader, () => assert.equal(leader.engine.changeMembers(majorityOf(3, 4, 5), { force: true }), null));
  lab.deliver(({ to }) => to <= 2);
  lab.deliver(({ from }) => from.node <= 2);
  lab.wire = [];
  // Node 1 proposes the change again, in a high ballot that node 3 promises and then loses.
  lab.cuts.clear();
  lab.isolate(1, 2, 3);
  for (let round = 0; round < 5; round++) lab.turn(removed, () => removed.engine.campaignNow());
  lab.deliver(({ message }) => message.kind === "prepare");
  lab.deliver(({ message }) => message.kind === "promise");
  const late = lab.pick(({ to, message }) => to === damaged.id && message.kind === "heartbeat");
  assert.ok(late.length > 0 && removed.durable.promised > leader.openBallot);
  lab.crash(removed);
  lab.crash(lab.node(2));
  lab.wire = [];
  losePromise(lab, damaged);
  for (const flying of late) lab.arrive(flying);
  lab.cuts.clear();
  lab.run(3_000);
  assert.ok(lab.leader!.openBallot < removed.durable.promised);
  assert.equal(damaged.durable.promisedLost, false);
});

test("a read index counts only if it comes from the process that was heard leading", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const [leader, damaged] = lab.nodes as [LabNode, LabNode];
  elect(lab, leader);
  lab.proposeOne(leader, "chosen");
  lab.run(100);
  lab.checkpoint(damaged);
  losePromise(lab, damaged);
  lab.pass(50);
  // An earlier disk of node 1 has led in a higher ballot. Its heartbeat is the only one that arrives.
  const { from, to, message } = lab.pick((flying) => flying.to === damaged.id).at(-1)!;
  assert.ok(message.kind === "heartbeat");
  const earlier = { ...from, incarnation: from.incarnation - 100 };
  lab.arrive({ from: earlier, to, message: { ...message, ballot: ballotOf(9, leader.id) } });
  assert.ok(lab.wire.some((flying) => flying.message.kind === "read-request"));
  while (lab.wire.length > 0) {
    lab.pick((flying) => flying.to === damaged.id && flying.message.kind === "heartbeat");
    lab.deliver(() => true);
  }
  assert.equal(damaged.durable.promisedLost, true, "the present leader can still count a lost vote");
  lab.run(3_000);
  assert.equal(damaged.durable.promisedLost, false);
});

test("a node does not wait for a read index that the next leader's log never reaches", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const [leader, damaged, next] = lab.nodes as [LabNode, LabNode, LabNode];
  elect(lab, leader);
  losePromise(lab, damaged);
  lab.pass(50);
  while (!lab.wire.some(({ message }) => message.kind === "read-bound")) lab.arrive(lab.wire.shift()!);
  // As after a failover that has lost entries.
  const [answer] = lab.pick(({ message }) => message.kind === "read-bound");
  assert.ok(answer?.message.kind === "read-bound");
  lab.arrive({ ...answer, message: { ...answer.message, bound: 1_000 } });
  lab.turn(next, () => next.engine.campaignNow());
  lab.run(3_000);
  assert.equal(damaged.durable.promisedLost, false);
});

/** Runs the lab while every message takes `delayMs`. */
function runWithDelay(lab: Lab, ms: number, delayMs: number): void {
  const delayed = [];
  for (const endMs = lab.nowMs + ms; lab.nowMs < endMs; lab.pass(10)) {
    while (delayed[0]?.dueMs <= lab.nowMs) lab.arrive(delayed.shift().flying);
    delayed.push(...lab.wire.splice(0).map((flying) => ({ flying, dueMs: lab.nowMs + delayMs })));
  }
}

for (const { ballot, campaigns } of [
  { ballot: "lower", campaigns: 0 },
  { ballot: "higher", campaigns: 8 },
])
  test(`a node regains its vote although a removed leader with a ${ballot} ballot never resigns`, () => {
    const standby = { nonVoters: [{ ...member(6), isStandby: true }], standby: { mode: "protection", arbiter: "" } };
    const lab = labOf({ ...majorityOf(1, 2, 3), ...standby }, { spare: [4, 5] });
    const [removed, damaged, leader] = [1, 3, 4].map((id) => lab.node(id));
    const changeTo = (members) =>
      lab.turn(damaged, () => assert.equal(damaged.engine.changeMembers(members, { force: true }), null));
    const campaign = (node, times) => {
      for (let round = 0; round < times; round++) lab.turn(node, () => node.engine.campaignNow());
      lab.run(100);
    };
    elect(lab, damaged);
    // Nodes 1 and 2 vote for their removal, but do not hear that it is chosen. Their next leader waits for the standby.
    changeTo(majorityOf(3));
    lab.deliver(() => true);
    lab.deliver(({ to }) => to === damaged.id);
    lab.wire = [];
    lab.isolate(1, 2);
    lab.crash(lab.node(6));
    lab.run(50);
    changeTo(majorityOf(3, 4, 5));
    lab.run(1_000);
    campaign(removed, campaigns);
    campaign(leader, 3);
    losePromise(lab, damaged);
    assert.ok(
      [1, 2].some((id) => lab.node(id).leader === id),
      "a removed node still leads",
    );
    lab.cuts.clear();
    runWithDelay(lab, 3_000, 20);
    assert.equal(damaged.durable.promisedLost, false);
  });
