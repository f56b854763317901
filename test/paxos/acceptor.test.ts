import assert from "node:assert/strict";
import { test } from "node:test";
import { type DurableState, type EngineLimits, SLOT_MAX } from "@quorate/paxos";
import { chooseTo, coreOf, entryOf, HIGH, limitsOf, LOW, OWN, slotsOf, sync, THREE } from "./parts.ts";

function createVoter(durable: Partial<DurableState> = {}, limits: Partial<EngineLimits> = {}) {
  const core = coreOf(THREE, { promised: OWN, ...durable }, limitsOf(limits));
  core.acceptor.startVoting(OWN, 1);
  return core;
}

test("a page of a promise ends before the vote that exceeds a limit, but has at least one vote", () => {
  for (const [sizes, slots, slotTo] of [
    [[6, 4], [1, 2], SLOT_MAX],
    [[6, 5], [1], 1],
    [[11, 1], [1], 1],
    [[1, 1, 1, 1], [1, 2, 3], 3],
  ] as const) {
    const accepted = sizes.map((bytes, index) => entryOf(index + 1, LOW, bytes));
    const page = createVoter({ accepted }, { messageBytesMax: 10, messageEntriesMax: 3 }).acceptor.createPromisePage(1);
    assert.deepEqual([slotsOf(page.votes), page.slotTo], [slots, slotTo]);
  }
});

test("a page reports only the unreadable slots that it covers", () => {
  const durable = { accepted: [entryOf(3, LOW), entryOf(5, LOW)], faulty: [1, 2, 4, 6] };
  const { faulty, slotTo } = createVoter(durable, { messageEntriesMax: 1 }).acceptor.createPromisePage(2);
  assert.deepEqual([faulty, slotTo], [[2, 4], 4]);
});

test("a page has at most 4,096 unreadable slots, and no vote above them", () => {
  const faulty = Array.from({ length: 4_096 }, (_, index) => index + 1);
  assert.equal(createVoter({ faulty }).acceptor.createPromisePage(1).slotTo, SLOT_MAX);
  for (const [votes, reported] of [
    [[4_097, 4_099], [4_097]],
    [[4_099], []],
  ] as const) {
    const accepted = votes.map((slot) => entryOf(slot, LOW));
    const page = createVoter({ accepted, faulty: [...faulty, 4_098] }).acceptor.createPromisePage(1);
    assert.deepEqual([slotsOf(page.votes), page.faulty.length, page.slotTo], [reported, 4_096, 4_097]);
  }
});

test("entries above a gap get votes once it is closed, up to four windows above the chosen slots", () => {
  const core = createVoter({}, { windowSlots: 1 });
  const { acceptor } = core;
  assert.deepEqual([acceptor.accept([2, 3, 4, 5].map((slot) => entryOf(slot))), acceptor.acceptedTo], [true, 0]);
  assert.deepEqual([acceptor.accept([entryOf(1)]), acceptor.acceptedTo], [false, 4]);
  assert.deepEqual([acceptor.accept([entryOf(5)]), acceptor.acceptedTo], [true, 4]);
  chooseTo(core, 1);
  assert.deepEqual([acceptor.accept([entryOf(5)]), acceptor.acceptedTo], [false, 5]);
});

test("entries above a gap get no vote after a higher ballot is promised", () => {
  const core = createVoter();
  const { acceptor } = core;
  acceptor.accept([entryOf(2)]);
  acceptor.raisePromise(HIGH);
  chooseTo(core, 1);
  acceptor.advance();
  assert.equal(acceptor.acceptedTo, 1);
  acceptor.startVoting(HIGH, 2);
  assert.deepEqual([acceptor.acceptedTo, core.votes.get(2)], [1, null]);
});

test("entries above a gap are dropped once their slots are chosen", () => {
  const core = createVoter();
  core.acceptor.accept([entryOf(2), entryOf(4)]);
  chooseTo(core, 2);
  core.acceptor.advance();
  assert.deepEqual([...core.acceptor.entriesAboveGap().keys()], [4]);
});

test("after a restart, the watermark passes readable votes of its ballot and learned entries, and nothing else", () => {
  for (const [ballot, faulty, acceptedTo] of [
    [OWN, [], 1],
    [HIGH, [], 1],
    [LOW, [], 0],
    [OWN, [1], 0],
  ] as const)
    assert.equal(createVoter({ accepted: [entryOf(1, ballot)], faulty }).acceptor.acceptedTo, acceptedTo);
});

test("a chosen entry contradicts only a readable vote, in its ballot or a higher one, for another value", () => {
  const chosen = entryOf(1);
  for (const [change, faulty, isConsistent] of [
    [{}, [], true],
    [{ origin: LOW }, [], false],
    [{ kind: "noop" }, [], false],
    [{ bytes: new Uint8Array(2) }, [], false],
    [{ origin: LOW }, [1], true],
    [{ origin: LOW, ballot: LOW }, [], true],
  ] as const)
    assert.equal(
      createVoter({ accepted: [{ ...chosen, ...change }], faulty }).acceptor.isConsistentWithVote(chosen),
      isConsistent,
    );
});

test("a learned entry is written only if it replaces a lower vote or an unreadable one", () => {
  for (const [ballot, faulty, records] of [
    [OWN, [], 0],
    [LOW, [], 1],
    [OWN, [1], 1],
  ] as const) {
    const core = createVoter({ accepted: [entryOf(1, ballot)], faulty });
    core.acceptor.learn(entryOf(1));
    assert.deepEqual([sync(core).length, core.acceptor.damage.repaired], [records, faulty.length]);
  }
});

test("a snapshot repairs the unreadable slots that it covers", () => {
  const core = createVoter({ base: 1, faulty: [1, 3, 4, 5] });
  const install = (slot: number) => {
    core.learner.onSnapshotInstalled(slot, core.learner.membership);
    core.acceptor.onSnapshotInstalled(slot);
    return [sync(core), core.acceptor.damage];
  };
  assert.deepEqual(install(2), [[], { faulty: 3, repaired: 0, abstains: false }]);
  assert.deepEqual(install(4), [[{ kind: "faulty", slots: [5] }], { faulty: 1, repaired: 2, abstains: false }]);
});

test("a promise reports no vote for a chosen slot", () => {
  const core = createVoter({ accepted: [entryOf(1, LOW), entryOf(2, LOW)] });
  chooseTo(core, 1);
  assert.deepEqual(slotsOf(core.acceptor.createPromisePage(1).votes), [2]);
});

test("a ballot has one start slot, and its later messages keep the entries above a gap", () => {
  const { acceptor } = createVoter();
  acceptor.accept([entryOf(2)]);
  assert.deepEqual([acceptor.startVoting(OWN, 2), acceptor.startVoting(OWN, 1)], [false, true]);
  acceptor.accept([entryOf(1)]);
  acceptor.accept([entryOf(1), entryOf(2)]);
  assert.deepEqual([acceptor.acceptedTo, acceptor.entriesAboveGap().size], [2, 0]);
});

test("a node that votes in no ballot yet has no watermark above its chosen slots", () => {
  const { acceptor } = coreOf(THREE, { accepted: [entryOf(1, LOW)] });
  acceptor.advance();
  assert.equal(acceptor.acceptedTo, 0);
});

test("a promise keeps its votes, even if the host frees them while it waits for the disk", () => {
  const vote = entryOf(1, LOW, 10);
  const page = createVoter({ accepted: [vote] }).acceptor.createPromisePage(1);
  (vote.bytes.buffer as ArrayBuffer).transfer(0);
  assert.deepEqual(page.votes, [entryOf(1, LOW, 10)]);
});
