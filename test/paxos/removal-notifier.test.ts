import assert from "node:assert/strict";
import { test } from "node:test";
import type { DurableState, EngineConfig, Members } from "@quorate/paxos";
import { CatchUp } from "../../packages/paxos/src/learner/catch-up.ts";
import { RemovalNotifier } from "../../packages/paxos/src/membership/leaving.ts";
import { majorityOf, member } from "./nodes.ts";
import {
  Actions,
  changeOf,
  chooseMembers,
  chooseTo,
  coreOf,
  entryOf,
  HIGH,
  LOW,
  peerOf,
  reportOf,
  takeEvents,
  takeKinds,
  THREE,
} from "./parts.ts";

const OTHERS = majorityOf(2, 3, 4);
const DEMOTED = { ...OTHERS, nonVoters: [member(1)] };
const ASKS = ["pre-vote 2,3,4"];

function createNode(members = THREE, durable: Partial<DurableState> = {}, config: Partial<EngineConfig> = {}) {
  const core = coreOf(members, durable, config);
  const notifier = new RemovalNotifier(core, new CatchUp(core, new Actions(), 0), durable.chosenTo ?? 0);
  return {
    core,
    notifier,
    change: (next: Members) => (chooseMembers(core, next), notifier.onMembershipChange()),
    /** Returns the messages and events of a tick. */
    tickAt: (nowMs: number) => ((core.nowMs = nowMs), notifier.tick(), [...takeKinds(core), ...takeEvents(core)]),
    /** Lets these nodes answer, and returns what is sent to them. */
    answer: (nodes: number[], chosenTo = core.learner.chosenTo) => (
      nodes.forEach((node) => notifier.recordAnswer(peerOf(core, node), chosenTo)),
      takeKinds(core)
    ),
    hearOfLeader: (fields = {}) => notifier.hear(reportOf(9, { claimedBallot: HIGH, membersSlot: 2, ...fields })),
  };
}

test("a removed node asks every election timeout, and reports its removal once, when a quorum knows it", () => {
  const { notifier, change, tickAt, answer } = createNode();
  assert.deepEqual([tickAt(0), notifier.dueMs], [[], Infinity]);
  change(OTHERS);
  assert.deepEqual([tickAt(0), notifier.dueMs, tickAt(299)], [ASKS, 300, []]);
  assert.deepEqual([answer([2], 0), answer([3, 3, 9], 5), tickAt(300)], [["learn 2"], [], ASKS]);
  answer([2]);
  assert.deepEqual([tickAt(600), tickAt(900), notifier.dueMs], [["removed"], [], Infinity]);
  change(majorityOf(2, 3));
  assert.deepEqual(tickAt(1_200), []);
});

test("a non-voter asks too, and asks anew when it is removed, also for the second time", () => {
  const { core, notifier, change, tickAt, answer } = createNode();
  for (const startMs of [0, 10_000]) {
    change(DEMOTED);
    assert.deepEqual(tickAt(startMs), ASKS);
    answer([2, 3]);
    core.nowMs = startMs + 200;
    notifier.onLeaderMessage();
    assert.deepEqual([tickAt(startMs + 300), notifier.dueMs], [[], Infinity]);
    change(OTHERS);
    assert.deepEqual(tickAt(startMs + 600), ASKS);
    answer([2, 3]);
    assert.deepEqual(tickAt(startMs + 900), ["removed"]);
  }
});

test("a removed node that still hears a leader stays, and asks again after ten election timeouts", () => {
  for (const [nowMs, expected, dueMs] of [
    [299, ASKS, 3_299],
    [300, ["removed"], Infinity],
  ] as const) {
    const { notifier, change, tickAt, answer } = createNode();
    change(OTHERS);
    answer([2, 3]);
    notifier.onLeaderMessage();
    assert.deepEqual([tickAt(nowMs), notifier.dueMs], [expected, dueMs]);
  }
});

test("a removed node stays, and fetches, if its votes may belong to later members", () => {
  for (const [accepted, stays] of [
    [[entryOf(2, HIGH), entryOf(3, LOW), entryOf(4, LOW)], false],
    [[entryOf(2, LOW), entryOf(3, HIGH)], true],
    [[entryOf(3, LOW)], true],
    [[changeOf(2, THREE)], true],
  ] as const) {
    const { change, tickAt, answer } = createNode(THREE, { accepted });
    change(OTHERS);
    assert.deepEqual([answer([2]), answer([3], 9), tickAt(0)], stays ? [[], ["fetch 3"], ASKS] : [[], [], ["removed"]]);
  }
});

test("a node that has never seen itself among the members first learns all that the voters knew", () => {
  const { core, tickAt, answer, notifier } = createNode(OTHERS);
  assert.deepEqual([tickAt(0), notifier.dueMs], [[], Infinity]);
  chooseTo(core, 1);
  assert.deepEqual([answer([2, 3], 2), tickAt(0)], [["fetch 2"], ASKS]);
  chooseTo(core, 2);
  answer([2, 3], 9);
  assert.deepEqual(tickAt(3_000), ["removed"]);
});

test("a node that has been a member does not wait for later entries, also after a restart", () => {
  const joined = createNode(OTHERS);
  joined.change(THREE);
  joined.change(OTHERS);
  const restarted = createNode(OTHERS, { chosenTo: 2, memberships: [{ members: OTHERS, slot: 2, floor: 0 }] });
  for (const { answer, tickAt } of [joined, restarted])
    assert.deepEqual([answer([2, 3], 9), tickAt(0)], [[], ["removed"]]);
});

test("a removed node tells the change to every peer that lacks it, and a member only to non-members", () => {
  for (const [members, node, chosenTo, isOnlyReply, sent] of [
    [OTHERS, 2, 0, true, ["learn 2"]],
    [OTHERS, 2, 1, false, []],
    [majorityOf(1, 2), 2, 0, false, []],
    [majorityOf(1, 2), 3, 0, false, ["learn 3"]],
  ] as const) {
    const { core, notifier, change } = createNode();
    change(members);
    assert.deepEqual([notifier.informPeer(peerOf(core, node), chosenTo), takeKinds(core)], [isOnlyReply, sent]);
  }
});

test("a node is outdated while a living leader has newer members", () => {
  for (const fields of [{ isAlive: false }, { claimedBallot: 0 }, { membersSlot: 0 }]) {
    const { notifier, hearOfLeader } = createNode();
    const isOutdatedAfter = (report: object) => (hearOfLeader(report), notifier.isOutdated);
    assert.deepEqual([fields, {}, { ...fields, node: 8 }, fields].map(isOutdatedAfter), [false, true, true, false]);
    assert.equal(notifier.dueMs, Infinity);
  }
  const { notifier, change, hearOfLeader } = createNode();
  hearOfLeader();
  assert.deepEqual(
    [1, 2].map(() => (change(THREE), notifier.isOutdated)),
    [true, false],
  );
});

test("an outdated node asks that leader after three election timeouts, with backoff unless it learns or hears something", () => {
  const { core, notifier, tickAt, hearOfLeader } = createNode();
  hearOfLeader();
  assert.deepEqual(tickAt(899), []);
  hearOfLeader();
  assert.deepEqual(
    [tickAt(900), notifier.dueMs, tickAt(2_700), notifier.dueMs],
    [["pre-vote 9"], 2_700, ["pre-vote 9"], 6_300],
  );
  chooseTo(core, 1);
  assert.deepEqual([notifier.dueMs, tickAt(3_600), notifier.dueMs], [3_600, ["pre-vote 9"], 5_400]);
  notifier.onLeaderMessage();
  assert.equal(notifier.dueMs, 5_400);
  tickAt(3_700);
  notifier.onLeaderMessage();
  assert.equal(notifier.dueMs, 4_600);
});

test("a node outside its members asks a newer leader only if it may have been a member", () => {
  for (const [durable, config, sent] of [
    [{}, {}, []],
    [{ promised: LOW }, {}, ["pre-vote 9"]],
    [{}, { isPresumedMember: true }, ["pre-vote 9"]],
  ] as const) {
    const { notifier, tickAt, hearOfLeader } = createNode(OTHERS, durable, config);
    hearOfLeader();
    assert.deepEqual([notifier.dueMs, tickAt(900)], [sent.length === 0 ? Infinity : 900, sent]);
  }
});

test("a non-voter relies on its leader for later entries, whatever votes it has", () => {
  const { change, answer } = createNode(THREE, { accepted: [changeOf(2, THREE)] });
  change(DEMOTED);
  assert.deepEqual(answer([2], 9), []);
});
