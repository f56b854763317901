import assert from "node:assert/strict";
import { test } from "node:test";
import type { Members } from "@quorate/paxos";
import { Handover } from "../../packages/paxos/src/leader/handover.ts";
import { majorityOf, member } from "./nodes.ts";
import { Actions, chooseMembers, chooseTo, coreOf, limitsOf, peerOf, THREE } from "./parts.ts";

/** Returns a leader whose log has chosen the slots 1 to 5, the last one with a change to `members`. */
function createLeader(members: Members = THREE) {
  const core = coreOf(THREE, {}, limitsOf({ windowSlots: 1 }));
  const actions = new Actions();
  const handover = new Handover(core, actions);
  chooseTo(core, 4);
  chooseMembers(core, members);
  handover.onMembershipChange();
  return { core, handover, successors: actions.successors };
}

test("leadership goes only to another voter that answers, and lacks at most four windows", () => {
  for (const [node, peer, plannedAtSlot, why] of [
    [2, { answeredMs: -300, chosenTo: 1 }, 5, /^accepted/u],
    [2, { answeredMs: -301, chosenTo: 1 }, 5, /has not answered/u],
    [2, { answeredMs: 0, chosenTo: 0 }, 5, /lacks too many entries/u],
    [2, { answeredMs: 0, chosenTo: 5 }, 0, /members have changed/u],
    [1, { answeredMs: 0, chosenTo: 5 }, 5, /not another voter/u],
    [4, { answeredMs: 0, chosenTo: 5 }, 5, /not another voter/u],
  ] as const) {
    const { core, handover } = createLeader();
    peerOf(core, node, peer);
    assert.match(handover.startTransfer(node, { plannedAtSlot })?.why ?? "accepted", why);
  }
});

function createTransfer() {
  const leader = createLeader();
  const successor = peerOf(leader.core, 2, { answeredMs: 0, chosenTo: 5, acceptedTo: 5 });
  leader.handover.startTransfer(2, {});
  return { ...leader, successor };
}

test("the leader resigns once its successor has really answered, and has the whole log", () => {
  for (const { what, nextSlot = 6, peer = {}, expected } of [
    { what: "it has all", peer: { chosenTo: 3 }, expected: [2] },
    { what: "it lacks a proposal", nextSlot: 7, expected: [] },
    { what: "it lacks an entry of an earlier leader", peer: { chosenTo: 2 }, expected: [] },
    { what: "its answer is presumed", peer: { isAnswerPresumed: true }, expected: [] },
  ]) {
    const { handover, successor, successors } = createTransfer();
    Object.assign(successor, peer);
    handover.resignOnceCaughtUp({ startSlot: 4, nextSlot });
    assert.deepEqual(successors, expected, what);
  }
});

test("a transfer is cancelled after an election timeout, or if the successor is removed", () => {
  const late = createTransfer();
  const successorAt = (nowMs: number) => (
    (late.core.nowMs = nowMs),
    late.handover.checkDeadlines(),
    late.handover.successor
  );
  assert.deepEqual([299, 300].map(successorAt), [2, 0]);
  const { core, handover, successors } = createTransfer();
  chooseMembers(core, majorityOf(1, 3));
  handover.resignOnceCaughtUp({ startSlot: 4, nextSlot: 6 });
  assert.deepEqual([handover.successor, successors], [0, []]);
});

test("a leader that is no voter any more must resign after two election timeouts", () => {
  for (const [members, nowMs, mustResign] of [
    [majorityOf(2, 3), 599, false],
    [majorityOf(2, 3), 600, true],
    [THREE, 600, false],
  ] as const) {
    const { core, handover } = createLeader(members);
    core.nowMs = nowMs;
    assert.equal(handover.checkDeadlines(), mustResign);
  }
});

test("a removed leader resigns once a quorum knows the change, in favour of the informed voter with most votes", () => {
  const { core, handover, successors } = createLeader(majorityOf(2, 3, 4));
  peerOf(core, 2, { chosenTo: 4, acceptedTo: 9 });
  peerOf(core, 3, { chosenTo: 5, acceptedTo: 5 });
  handover.resignIfRemoved();
  assert.deepEqual(successors, []);
  for (const acceptedTo of [6, 4]) {
    peerOf(core, 4, { chosenTo: 5, acceptedTo });
    handover.resignIfRemoved();
  }
  assert.deepEqual(successors, [4, 3]);
});

test("a switchover needs a quorum of new voters that the next heartbeat can tell that the change is chosen", () => {
  const switched: Members = {
    ...majorityOf(4, 5),
    nonVoters: [{ ...member(1), isStandby: true }],
    standby: { mode: "protection", arbiter: "" },
  };
  for (const [members, ackFrom, peer, isReady] of [
    [switched, 5, { acceptedTo: 5, chosenTo: 4 }, true],
    [switched, 5, { acceptedTo: 4, chosenTo: 4 }, false],
    [switched, 5, { acceptedTo: 5, chosenTo: 3 }, false],
    [{ ...switched, ...majorityOf(1, 4, 5) }, 5, { acceptedTo: 5, chosenTo: 4 }, false],
    [switched, 6, { acceptedTo: 5, chosenTo: 5 }, false],
    [{ ...switched, nonVoters: [] }, 5, { acceptedTo: 5, chosenTo: 4 }, false],
    [{ ...majorityOf(4, 5), nonVoters: [member(1)] }, 5, { acceptedTo: 5, chosenTo: 4 }, false],
  ] as const) {
    const { core, handover } = createLeader(members);
    peerOf(core, 4, { acceptedTo: 5, chosenTo: 5 });
    peerOf(core, 5, peer);
    assert.equal(handover.findSwitchoverSuccessor(ackFrom) !== 0, isReady);
  }
});
