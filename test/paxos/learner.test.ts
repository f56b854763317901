import assert from "node:assert/strict";
import { test } from "node:test";
import { findLogEnd, NO_BYTES, type Takeover } from "@quorate/paxos";
import { readTail, unlessAfterLoss } from "../../packages/paxos/src/standby/lost-entries.ts";
import { majorityOf, member } from "./nodes.ts";
import { changeOf, chooseMembers, chooseTo, coreOf, entryOf, HIGH, LOW, OWN, THREE } from "./parts.ts";

const TAKEOVER: Takeover = { timeline: 2, voters: [member(1), member(4)], end: null, firstBatch: NO_BYTES };

test("a checkpoint keeps the membership in force after its slot, and all later ones, with their quorums", () => {
  const core = coreOf();
  for (const members of [majorityOf(1, 2), majorityOf(1), majorityOf(1, 4)]) chooseMembers(core, members);
  const keptAfter = (slot: number) => (
    core.learner.forgetMembershipsBelow(slot),
    core.learner.knownMemberships.map((each) => each.slot)
  );
  assert.deepEqual([0, 2, 3].map(keptAfter), [[0, 1, 2, 3], [2, 3], [3]]);
  assert.deepEqual(core.learner.quorum.voters, majorityOf(1, 4).voters);
});

test("a snapshot replaces the initial members by others, but later members only by newer ones", () => {
  for (const [slot, members, theirs, isReplaced] of [
    [0, THREE, 0, false],
    [0, majorityOf(1), 0, true],
    [2, majorityOf(1), 2, false],
    [2, THREE, 3, true],
  ] as const) {
    const { learner } = coreOf(THREE, { base: 2, memberships: [{ members: THREE, slot, floor: 0 }] });
    const membership = { members, slot: theirs, floor: 0 };
    learner.onSnapshotInstalled(5, membership);
    assert.deepEqual([learner.membership === membership, learner.appliedTo], [isReplaced, 5]);
  }
});

test("a change that was known before a restart is not announced again", () => {
  const memberships = [0, 1].map((slot) => ({ members: THREE, slot, floor: 0 }));
  const { learner } = coreOf(THREE, { memberships, accepted: [changeOf(1, THREE)] });
  learner.markNextChosen(OWN, assert.fail);
  assert.equal(learner.membership, memberships[1]);
});

test("during a takeover, all its voters must promise, until members of its timeline are chosen", () => {
  const core = coreOf();
  const { learner } = core;
  learner.takeOver({ ...TAKEOVER, voters: [member(1), member(4), member(5)] });
  chooseMembers(core, { ...THREE, timeline: 1 });
  assert.deepEqual(
    [learner.membership.members.quorum, learner.membership.members.timeline],
    [{ kind: "flexible", prepare: 3, accept: 2 }, 1],
  );
  chooseMembers(core, { ...THREE, timeline: 2 });
  assert.deepEqual([learner.pendingTakeover, learner.quorum.voters], [null, THREE.voters]);
});

test("after a loss, entries of the old timeline above the end of the log become no-ops", () => {
  const core = coreOf();
  core.learner.takeOver({ ...TAKEOVER, end: { slot: 5, ballot: OWN } });
  const kinds = [entryOf(5), entryOf(6), entryOf(6, HIGH)].map((entry) => unlessAfterLoss(core, entry).kind);
  assert.deepEqual(kinds, ["batch", "noop", "batch"]);
});

test("a log that may lack entries ends at a slot without a vote, or where the ballot rises", () => {
  const tailOf = (...ballots: number[]) => {
    const core = coreOf(THREE, {
      promised: HIGH,
      accepted: ballots.flatMap((ballot, index) => (ballot === 0 ? [] : [entryOf(index + 2, ballot)])),
    });
    chooseTo(core, 1);
    return readTail(core);
  };
  assert.deepEqual(tailOf().runs, []);
  assert.deepEqual(tailOf(OWN, OWN, 0, LOW).runs, [
    { slotTo: 3, ballot: OWN },
    { slotTo: 4, ballot: 0 },
    { slotTo: 5, ballot: LOW },
  ]);
  for (const [tails, slot] of [
    [[tailOf()], 1],
    [[tailOf(OWN, OWN, LOW)], 4],
    [[tailOf(OWN, 0, OWN)], 2],
    [[tailOf(LOW, OWN)], 2],
    [[tailOf(LOW, OWN), tailOf(OWN)], 3],
  ] as const)
    assert.deepEqual(findLogEnd(tails), { slot, ballot: HIGH });
});
