import assert from "node:assert/strict";
import { test } from "node:test";
import { MAJORITY, type Members } from "@quorate/paxos";
import { MemberChange } from "../../packages/paxos/src/membership/member-change.ts";
import { nextStep } from "../../packages/paxos/src/membership/member-plan.ts";
import { majorityOf, member } from "./nodes.ts";
import { chooseMembers, chooseTo, coreOf, flexibleOf, limitsOf, peerOf, THREE } from "./parts.ts";

const withNonVoters = (members: Members, ...nodes: number[]): Members => ({
  ...members,
  nonVoters: nodes.map((node) => member(node)),
});

/** Returns a leader with ten chosen slots. A member can vote if it lacks at most four. */
function createLeader(members: Members, answering: readonly number[]) {
  const core = coreOf(members, {}, limitsOf({ windowSlots: 1 }));
  const change = new MemberChange(core);
  chooseTo(core, 10);
  /** Sets the time, at which these nodes answer. Those in `lagging` lack a slot. */
  const answer = (nowMs: number, nodes: readonly number[], lagging: readonly number[] = []) => {
    core.nowMs = nowMs;
    for (const node of nodes) peerOf(core, node, { answeredMs: nowMs, chosenTo: core.learner.chosenTo });
    for (const node of lagging) peerOf(core, node, { answeredMs: nowMs, chosenTo: 9 });
  };
  /** Like `answer`, and returns what the leader then does. */
  const stepAt = (nowMs: number, nodes: readonly number[], lagging: readonly number[] = []) => {
    answer(nowMs, nodes, lagging);
    const next = change.nextMembership();
    assert.equal(change.isStepReady, next !== null);
    const [event] = core.events.takeAll();
    assert.equal(change.target === null, event !== undefined);
    return event?.kind === "change-given-up" ? `gives up node ${event.node}` : next === null ? "waits" : "proposes";
  };
  const request = (target: Members, force = false, isStepProposed = false) =>
    change.request(target, true, isStepProposed, { force })?.why ?? "accepted";
  answer(0, answering);
  return { core, change, stepAt, request };
}

test("a request is refused if it or its first step is invalid, changes the timeline, or comes too early", () => {
  const { change, request } = createLeader(THREE, [2, 3]);
  assert.match(request(majorityOf(2, 1)), /must ascend/u);
  assert.match(request({ ...THREE, timeline: 1 }), /only a failover/u);
  assert.match(change.request(THREE, false, false, {})!.why, /not open yet/u);
  assert.match(
    createLeader(majorityOf(1), []).request({ ...THREE, voters: [{ ...member(1), incarnation: 5 }] }),
    /at least one voter/u,
  );
  assert.equal(change.target, null);
});

test("a request needs voters for both phases that answer and can vote, unless it is forced", () => {
  for (const [target, peer, why] of [
    [majorityOf(1, 2), { answeredMs: -299, chosenTo: 6 }, /^accepted/u],
    [majorityOf(1, 2), { answeredMs: -300, chosenTo: 6 }, /1, 2, there is no answer now from 2, so/u],
    [majorityOf(1, 2), { answeredMs: 0, chosenTo: 5 }, /1, 2, too many entries are missing at 2, so/u],
    [flexibleOf(3, 1), { answeredMs: 0, chosenTo: 10 }, /no answer now from 3/u],
    [flexibleOf(1, 3), { answeredMs: 0, chosenTo: 10 }, /no answer now from 3/u],
    [majorityOf(1, 4), { answeredMs: 0, chosenTo: 10 }, /^accepted/u],
  ] as const) {
    const [asked, forced] = [false, true].map((force) => {
      const { core, request } = createLeader(THREE, []);
      peerOf(core, 2, peer);
      return request(target, force);
    });
    assert.match(asked!, why);
    assert.equal(forced, "accepted");
  }
});

test("a second request may only remove the non-voter that the first one waits for", () => {
  const members = withNonVoters(THREE, 4, 5);
  const { request } = createLeader(members, [2, 3, 4]);
  request(withNonVoters(majorityOf(1, 2, 3, 4), 5));
  assert.match(request(withNonVoters(THREE, 4)), /waits until node 4 has caught up/u);
  assert.match(request(withNonVoters(THREE, 5), false, true), /in progress$/u);
  assert.equal(request(withNonVoters(THREE, 5)), "accepted");
  assert.match(request(THREE), /in progress$/u);
});

test("a request ends once its members are in force", () => {
  const { core, change, request, stepAt } = createLeader(THREE, [2, 3]);
  request(majorityOf(1, 2));
  assert.equal(stepAt(0, []), "proposes");
  chooseMembers(core, majorityOf(1, 2));
  assert.deepEqual([change.nextMembership(), change.target, change.isStepReady], [null, null, false]);
});

test("a step waits for real answers, and is given up after four election timeouts in a row without a quorum", () => {
  const { core, request, stepAt } = createLeader(THREE, [2, 3]);
  request(majorityOf(1, 2));
  peerOf(core, 3, { isAnswerPresumed: true });
  assert.equal(stepAt(299, [2]), "waits");
  assert.deepEqual(
    [stepAt(600, []), stepAt(700, [2]), stepAt(1_000, []), stepAt(2_199, []), stepAt(2_200, [])],
    ["waits", "proposes", "waits", "waits", "gives up node 2"],
  );
  peerOf(core, 2, { answeredMs: 2_200 });
  request(majorityOf(1, 2));
  assert.equal(stepAt(2_500, []), "waits");
});

test("a forced step is proposed without a quorum", () => {
  const { request, stepAt } = createLeader(THREE, []);
  request(majorityOf(1, 2), true);
  assert.equal(stepAt(0, []), "proposes");
});

/** Returns a leader that should replace voter 3 by node 4. */
function createReplacement(force = false) {
  const leader = createLeader(withNonVoters(THREE, 4), [2, 3]);
  leader.request(majorityOf(1, 2, 4), force);
  assert.equal(leader.stepAt(0, [2, 3]), "waits");
  return leader;
}

test("a new voter must finish a round of catching up within an election timeout", () => {
  assert.equal(createReplacement().stepAt(300, [2, 3, 4]), "proposes");
  const { stepAt } = createReplacement();
  assert.deepEqual(
    [stepAt(301, [2, 3, 4]), stepAt(601, [2, 3]), stepAt(601, [2, 3], [4])],
    ["waits", "proposes", "waits"],
  );
});

test("a new voter that has all slots, but has not answered for an election timeout, has not caught up", () => {
  const { stepAt } = createReplacement();
  assert.deepEqual([stepAt(301, [2, 3, 4]), stepAt(602, [2, 3]), stepAt(603, [2, 3])], ["waits", "waits", "waits"]);
});

test("a new voter is given up after ten slow rounds, and a new request begins to count anew", () => {
  const { request, stepAt } = createReplacement();
  const outcomes = Array.from({ length: 10 }, (_, round) => stepAt(301 * (round + 1), [2, 3, 4]));
  assert.deepEqual(outcomes.slice(8), ["waits", "gives up node 4"]);
  request(majorityOf(1, 2, 4));
  assert.equal(stepAt(3_010, [2, 3, 4]), "proposes");
});

test("a new voter is given up after ten election timeouts of silence, unless the change is forced", () => {
  for (const [force, outcome] of [
    [false, "gives up node 4"],
    [true, "proposes"],
  ] as const) {
    const { stepAt } = createReplacement(force);
    assert.deepEqual([stepAt(3_000, [2, 3]), stepAt(3_001, [2, 3])], ["waits", outcome]);
  }
});

test("the leader waits for new voters that lag, unless the group loses nothing without them", () => {
  for (const [current, target, answering, lagging, ...outcomes] of [
    // It survives more failures than now.
    [withNonVoters(THREE, 4, 5), majorityOf(1, 2, 3, 4, 5), [2, 4, 5], [], "proposes"],
    [withNonVoters(majorityOf(1, 2, 3, 6), 4, 5), majorityOf(1, 2, 3, 4, 5), [2, 3, 4], [5], "proposes"],
    // It survives as many, and keeps its voters.
    [withNonVoters(majorityOf(1, 2), 4), majorityOf(1, 2, 4), [2], [4], "proposes"],
    // It survives as many, and the new voter has failed, or still lags.
    [withNonVoters(THREE, 4), majorityOf(1, 2, 4), [2], [], "waits", "proposes"],
    [withNonVoters(THREE, 4), majorityOf(1, 2, 4), [2], [4], "waits", "waits"],
    [withNonVoters(THREE, 4, 5), majorityOf(1, 2, 3, 4, 5), [2, 3], [5], "waits", "waits"],
    // It has no quorum, as it has none now.
    [withNonVoters(THREE, 4), majorityOf(1, 2, 3, 4), [], [], "waits", "gives up node 4"],
  ] as const) {
    const { request, stepAt } = createLeader(current, answering);
    request(target, true);
    assert.deepEqual(
      outcomes.map((_, index) => stepAt(index * 3_001, answering, lagging)),
      outcomes,
    );
  }
});

test("a new disk of a voter first joins as a non-voter, and the sizes of flexible quorums then no longer apply", () => {
  const newDisk = { ...member(3), incarnation: 5 };
  const replaced = (members: Members): Members => ({ ...members, voters: [member(1), member(2), newDisk] });
  const zones: Members = { ...THREE, quorum: { ...MAJORITY, kind: "zones" } };
  for (const [current, target, members] of [
    [flexibleOf(3, 1), replaced(flexibleOf(3, 1)), { ...majorityOf(1, 2), nonVoters: [newDisk] }],
    [zones, replaced(zones), { ...zones, voters: [member(1), member(2)], nonVoters: [newDisk] }],
    [withNonVoters(flexibleOf(3, 1), 5), majorityOf(1, 4), withNonVoters(flexibleOf(3, 1), 4, 5)],
  ] as const)
    assert.deepEqual(nextStep(current, target, assert.fail), { kind: "propose", members });
});

test("a change without new voters waits for nobody, and nodes differ even if their disks have the same number", () => {
  assert.deepEqual(nextStep(THREE, majorityOf(1, 2), assert.fail), { kind: "propose", members: majorityOf(1, 2) });
  const twin = { ...member(3), node: 4 };
  const step = nextStep(THREE, { ...THREE, voters: [member(1), member(2), twin] }, assert.fail);
  assert.deepEqual(step, { kind: "propose", members: { ...THREE, nonVoters: [twin] } });
});
