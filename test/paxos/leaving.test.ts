import assert from "node:assert/strict";
import { test } from "node:test";

import { ballotOf, type DurableState, encodeMembers, type Entry, type Message, NO_BYTES } from "@quorate/paxos";
import { LoneEngine, only } from "./lone-engine.ts";
import { majorityOf } from "./nodes.ts";

const ballot = ballotOf(1, 2);
const three = majorityOf(1, 2, 3);
const two = majorityOf(1, 2);

const entry = (slot: number, kind: "noop" | "members"): Entry => ({
  slot,
  ballot,
  origin: ballot,
  anchored: true,
  kind,
  bytes: kind === "noop" ? NO_BYTES : encodeMembers(two),
});

/** Slots 1 and 2 hold no-ops, slot 3 the change from {1,2,3} to {1,2}. */
const log = [entry(1, "noop"), entry(2, "noop"), entry(3, "members")];
const changed: Partial<DurableState> = {
  promised: ballot,
  memberships: [
    { members: three, slot: 0, floor: 0 },
    { members: two, slot: 3, floor: ballot },
  ],
  accepted: log,
  chosenTo: 3,
};

const learned: Message = { kind: "learn", entries: log, floors: [ballot], chosenTo: 3 };
/** The answer to a removed node that asks who has the change that removed it. */
const answer = { kind: "pre-vote-answer", ballot: 0, granted: false, promised: ballot } as const;

test("a removed node answers whoever does not know of its removal with the change itself, and no vote (rule 13)", () => {
  for (const asked of [
    { kind: "pre-vote", ballot: ballotOf(2, 1), chosenTo: 0 },
    { kind: "prepare", ballot: ballotOf(2, 1), slotFrom: 1, chosenTo: 0 },
  ] as const) {
    assert.deepEqual(new LoneEngine(3, three, changed).hear(1, asked), [learned]);
  }
});

test("a member answers a removed node that asks for votes with the change (rule 13)", () => {
  const asked: Message = { kind: "pre-vote", ballot: ballotOf(2, 3), chosenTo: 0 };
  assert.deepEqual(only(new LoneEngine(1, three, changed).hear(3, asked), "learn"), [learned]);
});

test("a removed node stays until an accept quorum of the new set has the change, and everything below it, durably (rule 13)", () => {
  const removed = new LoneEngine(3, three, changed);
  const isGone = (): boolean => removed.events.some(({ kind }) => kind === "removed");
  removed.passTo(1_000);
  assert.equal(isGone(), false);
  removed.hear(1, { ...answer, chosenTo: 3 });
  removed.hear(2, { ...answer, chosenTo: 2 });
  removed.passTo(2_000);
  assert.equal(isGone(), false, "2 lacks the change");
  removed.hear(2, { ...answer, chosenTo: 3 });
  removed.passTo(3_000);
  assert.equal(isGone(), true);
});

/**
 * Returns whether node 3 reports its removal, if it has these votes above it. Both new voters have
 * confirmed that they know every slot up to `knownTo`.
 */
function reportsRemoval(votes: readonly Entry[], knownTo: number = 3): boolean {
  const removed = new LoneEngine(3, three, { ...changed, accepted: [...log, ...votes] });
  removed.passTo(1_000);
  for (const peer of [1, 2]) removed.hear(peer, { ...answer, chosenTo: knownTo });
  removed.passTo(10_000);
  return removed.events.some(({ kind }) => kind === "removed");
}

test("a removed node stays while it may have a vote that counts, because it may be a member again (rule 13)", () => {
  const vote = (slot: number, counter: number): Entry => ({ ...entry(slot, "noop"), ballot: ballotOf(counter, 1) });
  const laterChange: Entry = { ...entry(4, "members"), bytes: encodeMembers(three) };
  const cases: readonly (readonly [what: string, votes: readonly Entry[], isRemoved: boolean])[] = [
    ["none", [], true],
    ["votes for a deposed leader", [vote(4, 1), vote(5, 1)], true],
    ["votes for two deposed leaders, of which the second one proposed less", [vote(4, 2), vote(5, 1)], true],
    ["a vote above entries that it lacks", [vote(6, 3)], false],
    ["a vote above those for a deposed leader", [vote(4, 1), vote(5, 1), vote(6, 3)], false],
    ["a vote for the change that adds it again", [laterChange], false],
  ];
  for (const [what, votes, isRemoved] of cases) assert.equal(reportsRemoval(votes), isRemoved, what);
});

test("a removed node that may have a vote that counts fetches what it lacks, and so learns whether it is a member", () => {
  const later = { ...entry(6, "noop"), ballot: ballotOf(3, 1) };
  const removed = new LoneEngine(3, three, { ...changed, accepted: [...log, later] });
  removed.passTo(1_000);
  const sent = removed.hear(1, { ...answer, chosenTo: 5 });
  assert.deepEqual(sent, [{ kind: "fetch", slotFrom: 4 }]);
});

test("a removed node stays while a leader still sends it messages", () => {
  const removed = new LoneEngine(3, three, changed);
  removed.passTo(1_000);
  for (const peer of [1, 2]) removed.hear(peer, { ...answer, chosenTo: 3 });
  const heartbeat = {
    kind: "heartbeat",
    ballot: ballotOf(2, 1),
    round: 1,
    startSlot: 6,
    ackFrom: 6,
    ackTo: 5,
  } as const;
  for (let nowMs = 1_000; nowMs <= 9_000; nowMs += 100) {
    removed.hear(1, { ...heartbeat, chosenTo: 5 });
    removed.passTo(nowMs);
  }
  assert.equal(
    removed.events.some(({ kind }) => kind === "removed"),
    false,
  );
  removed.passTo(20_000);
  assert.ok(removed.events.some(({ kind }) => kind === "removed"));
});

test("a new member stays although its first snapshot is older than the change that added it", () => {
  const joined = new LoneEngine(4, three);
  const heartbeat = { kind: "heartbeat", ballot, round: 1, startSlot: 4, ackFrom: 4, ackTo: 3, chosenTo: 3 } as const;
  joined.hear(2, heartbeat);
  joined.engine.installed(2, { members: three, slot: 0, floor: 0 });
  const hearAnswers = (chosenTo: number): void => {
    joined.passTo(joined.nowMs + 1_000);
    for (const peer of [1, 2]) joined.hear(peer, { ...answer, chosenTo });
    // No leader is heard any more.
    joined.passTo(joined.nowMs + 10_000);
  };
  const isGone = (): boolean => joined.events.some(({ kind }) => kind === "removed");
  hearAnswers(3);
  assert.equal(isGone(), false, "it does not know the change in slot 3 yet");

  const added = { ...entry(3, "members"), bytes: encodeMembers(majorityOf(1, 2, 3, 4)) };
  joined.hear(2, { kind: "learn", entries: [added, entry(4, "members")], floors: [ballot, ballot], chosenTo: 4 });
  hearAnswers(4);
  assert.equal(isGone(), true, "it knows that it was added and removed");
});

test("a node that came back and is removed once more asks the next set as it asked the first (rule 13)", () => {
  const removed = new LoneEngine(3, three, changed);
  removed.passTo(1_000);
  for (const peer of [1, 2]) removed.hear(peer, { ...answer, chosenTo: 3 });
  removed.passTo(2_000);
  assert.ok(removed.events.some(({ kind }) => kind === "removed"));
  const back = { ...entry(4, "members"), bytes: encodeMembers(three) };
  const entries = [back, entry(5, "members")];
  removed.hear(1, { kind: "learn", entries, floors: [ballot, ballot], chosenTo: 5 });
  removed.engine.tick(3_000);
  const asked: Message = { kind: "pre-vote", ballot: 0, chosenTo: 5 };
  assert.deepEqual(
    removed.engine.output().sends.map(({ to, message }) => [to, message]),
    [[[1, 2], asked]],
  );
});

test("a non-voter that is removed asks the voters again, and then reports its removal once (rule 13)", () => {
  const withNonVoter = { ...two, nonVoters: three.voters.slice(2) };
  const nonVoter = new LoneEngine(3, withNonVoter);
  const hearAnswers = (chosenTo: number): void => {
    nonVoter.passTo(nonVoter.nowMs + 1_000);
    for (const peer of [1, 2]) nonVoter.hear(peer, { ...answer, chosenTo });
    nonVoter.passTo(nonVoter.nowMs + 10_000);
  };
  const countRemovals = (): number => nonVoter.events.filter(({ kind }) => kind === "removed").length;
  hearAnswers(0);
  nonVoter.hear(2, learned);
  hearAnswers(2);
  assert.equal(countRemovals(), 0, "the voters lack the change");
  hearAnswers(3);
  assert.equal(countRemovals(), 1);
  nonVoter.hear(2, { kind: "learn", entries: [entry(4, "members")], floors: [ballot], chosenTo: 4 });
  hearAnswers(4);
  assert.equal(countRemovals(), 1);
});

test("after a restart everything to the last change is known chosen (rule 17)", () => {
  const { chosen, engine } = new LoneEngine(2, three, changed);
  assert.deepEqual(chosen, log);
  assert.deepEqual(engine.output().membership.members, two);
});

test("a change is recorded as chosen after all that stands below it, and after the promise of its floor (rules 12 and 17)", () => {
  const learner = new LoneEngine(1, three);
  learner.hear(2, learned);
  const kinds = learner.records.map((record) =>
    record.kind === "accepted" ? `accepted ${record.entry.slot}` : record.kind,
  );
  const before = kinds.slice(0, kinds.indexOf("members"));
  for (const one of ["accepted 1", "accepted 2", "accepted 3", "promised"]) assert.ok(before.includes(one), one);
});
