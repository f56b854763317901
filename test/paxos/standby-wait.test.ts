import assert from "node:assert/strict";
import { test } from "node:test";
import type { Members, StandbyMode } from "@quorate/paxos";
import { AcceptPhase } from "../../packages/paxos/src/leader/accept-phase.ts";
import type { Peer } from "../../packages/paxos/src/peers.ts";
import { LagTimes } from "../../packages/paxos/src/standby/lag-times.ts";
import { StandbyWait } from "../../packages/paxos/src/standby/standby-wait.ts";
import { member } from "./nodes.ts";
import { chooseMembers, chooseTo, coreOf, entryOf, HIGH, limitsOf, OWN, peerOf, takeEvents, THREE } from "./parts.ts";

const withStandby = (mode: StandbyMode = "availability", arbiter = "a", nodes = [4]): Members => ({
  ...THREE,
  nonVoters: nodes.map((node) => ({ ...member(node), isStandby: true })),
  standby: { mode, arbiter },
});

/** Returns a leader whose only standby replica is node 4. It may lag by four slots. */
function createLeader(members = withStandby()) {
  const core = coreOf(members, {}, limitsOf({ windowSlots: 1 }));
  const accepts = new AcceptPhase(core, OWN, 1);
  const wait = new StandbyWait(core, OWN);
  /** Updates what is known about the standby, ticks, and returns the state. */
  const tick = (nowMs: number, standby: Partial<Peer> = {}, { isOpen = true, isResting = false } = {}) => {
    core.nowMs = nowMs;
    peerOf(core, 4, standby);
    wait.tick(accepts, isOpen, isResting);
    return wait.progress.state;
  };
  return { core, accepts, wait, tick };
}

/** Returns a leader that has fallen back at 2,000 ms, and then chosen ten slots. */
function createFallenBack() {
  const leader = createLeader();
  leader.tick(0);
  leader.tick(2_000);
  assert.ok(leader.wait.fallBack(leader.wait.progress.mark!));
  chooseTo(leader.core, 10);
  return leader;
}

test("a leader waits for its standby only in a synchronous mode, and only if it has replicas", () => {
  const cases = [withStandby("protection"), withStandby("performance"), withStandby("protection", "a", []), THREE];
  assert.deepEqual(
    cases.map((members) => createLeader(members).wait.isRequired),
    [true, false, false, false],
  );
});

test("an open leader reports once that it is in sync, when the standby knows all that was chosen before", () => {
  const { core, wait, tick } = createLeader();
  chooseTo(core, 3);
  assert.equal(tick(0, { chosenTo: 3 }, { isOpen: false }), "catching-up");
  chooseTo(core, 5);
  tick(10);
  chooseTo(core, 6);
  tick(40, { chosenTo: 4 });
  assert.deepEqual(wait.progress, { state: "catching-up", standbyTo: 4, lagSlots: 2, lagMs: 30, mark: null });
  tick(50, { chosenTo: 5 });
  tick(60);
  const mark = { ballot: OWN, membersSlot: 0, number: 1, isInSync: true };
  assert.deepEqual(
    [wait.progress, takeEvents(core)],
    [{ state: "in-sync", standbyTo: 5, lagSlots: 0, lagMs: 0, mark }, ["mark-requested"]],
  );
});

test("after 2 s of silence a leader asks once to fall back, and is overdue 2 s later, unless the standby returns", () => {
  const { wait, tick } = createLeader();
  assert.deepEqual([tick(100, { answeredMs: 100 }), tick(2_099), tick(2_100)], ["in-sync", "in-sync", "waiting"]);
  assert.deepEqual(
    [4_099, 4_100].map((nowMs) => (tick(nowMs), wait.isOverdue)),
    [false, true],
  );
  assert.deepEqual(wait.progress.mark, { ballot: OWN, membersSlot: 0, number: 2, isInSync: false });
  assert.deepEqual([tick(4_200, { answeredMs: 4_200 }), wait.isOverdue], ["in-sync", false]);
});

test("a standby that answers, but casts no new vote while it lacks proposals, counts as silent", () => {
  const { accepts, tick } = createLeader();
  for (const slot of [1, 2]) accepts.recordProposal(entryOf(slot));
  const answer = (nowMs: number, acceptedTo: number) => tick(nowMs, { answeredMs: nowMs, acceptedTo });
  assert.deepEqual(
    [answer(500, 1), answer(2_499, 1), answer(2_500, 1), answer(2_600, 2), answer(9_000, 2)],
    ["in-sync", "in-sync", "waiting", "in-sync", "in-sync"],
  );
});

test("a new leader counts the silence of the standby's nodes before its election", () => {
  const { tick } = createLeader();
  assert.deepEqual([tick(499, { silentSinceMs: -1_500 }), tick(500)], ["in-sync", "waiting"]);
});

test("an idle time is no silence, unless the nodes of the standby were dead", () => {
  for (const [isAlive, state] of [
    [true, "in-sync"],
    [false, "waiting"],
  ] as const) {
    const { tick } = createLeader();
    assert.deepEqual([tick(5_000, { isAlive }, { isResting: true }), tick(9_000)], ["in-sync", state]);
  }
  const { tick } = createLeader();
  assert.deepEqual([tick(0, { isAlive: true }), tick(2_000)], ["in-sync", "waiting"]);
});

test("a restart of the timers ends the wait", () => {
  const { wait, tick } = createLeader();
  tick(2_000);
  wait.restartTimers();
  assert.deepEqual([wait.progress.state, tick(3_999), tick(4_000)], ["catching-up", "in-sync", "waiting"]);
});

test("a leader falls back only for its latest request to do so, and only once", () => {
  const { wait, tick } = createLeader();
  const mark = { ballot: OWN, membersSlot: 0, number: 2, isInSync: false };
  assert.equal(wait.fallBack(mark), false);
  tick(0);
  assert.equal(wait.fallBack(wait.progress.mark!), false);
  tick(2_000);
  assert.deepEqual(
    [{ ...mark, number: 1 }, { ...mark, ballot: HIGH }, mark, mark].map((each) => wait.fallBack(each)),
    [false, false, true, false],
  );
  assert.deepEqual([tick(9_000), wait.isOverdue, wait.isRequired], ["fallen-back", false, false]);
});

test("a fall-back outlasts a change of members only with the same mode and arbiter, and with replicas", () => {
  for (const [members, state] of [
    [withStandby("availability", "a", [4, 5]), "fallen-back"],
    [withStandby("protection"), "catching-up"],
    [withStandby("availability", "b"), "catching-up"],
    [withStandby("availability", "a", []), "asynchronous"],
  ] as const) {
    const { core, wait } = createFallenBack();
    chooseMembers(core, members);
    wait.onMembershipChange();
    assert.deepEqual([wait.progress.state, wait.progress.mark !== null], [state, state === "fallen-back"]);
  }
});

test("after a change of members, the standby must know the change before it is in sync", () => {
  const { core, wait, tick } = createLeader();
  tick(0);
  chooseMembers(core, withStandby());
  wait.onMembershipChange();
  assert.deepEqual([tick(1), tick(2, { chosenTo: 1 })], ["catching-up", "in-sync"]);
});

test("a fall-back ends if the leader is open, and the standby lacks nothing and has answered within a second", () => {
  for (const [answeredMs, isOpen, state] of [
    [4_000, true, "in-sync"],
    [3_999, true, "fallen-back"],
    [5_000, false, "fallen-back"],
  ] as const)
    assert.equal(createFallenBack().tick(5_000, { chosenTo: 10, answeredMs }, { isOpen }), state);
});

test("under load, a fall-back ends once the standby reaches a slot within a second, and can vote again", () => {
  for (const [passedMs, standbyTo, chosenTo, state] of [
    [1_000, 10, 13, "catching-up"],
    [1_001, 10, 13, "fallen-back"],
    [1_000, 10, 14, "fallen-back"],
    [1_000, 9, 10, "fallen-back"],
  ] as const) {
    const { core, tick } = createFallenBack();
    assert.equal(tick(5_000, { chosenTo: 9, answeredMs: 5_000 }), "fallen-back");
    chooseTo(core, chosenTo);
    assert.equal(tick(5_000 + passedMs, { chosenTo: standbyTo, answeredMs: 5_000 + passedMs }), state);
  }
});

test("the progress of a standby is that of a majority of its replicas", () => {
  const { core, wait } = createLeader(withStandby("performance", "", [4, 5, 6, 7]));
  [7, 2, 9, 5].forEach((chosenTo, index) => peerOf(core, 4 + index, { chosenTo }));
  assert.equal(wait.progress.standbyTo, 5);
});

test("the age of a lag is exact for the oldest slot, and coarser beyond 128 samples", () => {
  const times = new LagTimes();
  for (let slot = 1; slot <= 128; slot++) for (const nowMs of [slot * 10, slot * 10 + 5]) times.record(slot, 0, nowMs);
  const ages = () => [0, 1, 129].map((slot) => times.ageAbove(slot, 2_000));
  assert.deepEqual(ages(), [1_990, 1_980, 0]);
  times.record(129, 0, 1_290);
  assert.deepEqual(ages(), [1_990, 1_970, 0]);
  times.record(129, 129, 1_300);
  assert.deepEqual(ages(), [0, 0, 0]);
});

test("a fall-back that has ended is not resumed by a change of members", () => {
  const { core, wait, tick } = createFallenBack();
  tick(5_000, { chosenTo: 10, answeredMs: 5_000 });
  chooseMembers(core, withStandby("availability", "a", [4, 5]));
  wait.onMembershipChange();
  assert.equal(wait.isRequired, true);
});
