import assert from "node:assert/strict";
import { test } from "node:test";
import type { EngineLimits, Entry } from "@quorate/paxos";
import { AcceptPhase } from "../../packages/paxos/src/leader/accept-phase.ts";
import { incarnationOf } from "./nodes.ts";
import {
  changeOf,
  chooseTo,
  coreOf,
  entryOf,
  HIGH,
  limitsOf,
  OWN,
  peerOf,
  slotsOf,
  sync,
  takeSent,
  THREE,
} from "./parts.ts";

/** Returns a leader that has proposed batches of these sizes, from slot 1 on. */
function createLeader(sizes: readonly number[], limits: Partial<EngineLimits> = {}) {
  const core = coreOf(THREE, { promised: OWN }, limitsOf(limits));
  const accepts = new AcceptPhase(core, OWN, 1);
  core.acceptor.startVoting(OWN, 1);
  const propose = (entry: Entry) => (accepts.recordProposal(entry), core.acceptor.accept([entry]));
  sizes.forEach((bytes, index) => propose(entryOf(index + 1, OWN, bytes)));
  return { core, accepts, propose, takeSlots: () => takeSent(core).map(({ entries }) => slotsOf(entries)) };
}

test("the window is limited in slots and bytes, but an empty one takes any batch", () => {
  for (const [sizes, bytes, hasRoom] of [
    [[], 99, true],
    [[6], 4, true],
    [[6], 5, false],
    [[1, 1], 1, false],
  ] as const)
    assert.equal(createLeader(sizes, { windowSlots: 2, windowBytesMax: 10 }).accepts.hasRoom(bytes), hasRoom);
});

test("new entries are sent once, in messages within the limits", () => {
  const { accepts, takeSlots } = createLeader([6, 4, 1, 11, 1, 1, 1, 1], { messageBytesMax: 10, messageEntriesMax: 3 });
  accepts.sendToAll();
  assert.deepEqual(takeSlots(), [[1, 2], [3], [4], [5, 6, 7], [8]]);
  accepts.sendToAll();
  assert.deepEqual(takeSlots(), []);
});

test("slots learned from another node are neither sent, nor acknowledged, nor counted in the window", () => {
  for (const [learnedTo, nextSlot, waitingSlot, bytesInFlight, sent] of [
    [1, 4, 3, 2 + changeOf(3, THREE).bytes.length, [[2, 3]]],
    [3, 4, 0, 0, []],
    [4, 5, 0, 0, []],
  ] as const) {
    const { core, accepts, propose, takeSlots } = createLeader([1, 2]);
    propose(changeOf(3, THREE));
    accepts.openSlot = 3;
    chooseTo(core, learnedTo);
    accepts.skipLearnedSlots();
    accepts.sendToAll();
    assert.deepEqual(
      [accepts.ackFrom, accepts.nextSlot, accepts.openSlot, accepts.changeSlot, accepts.bytesInFlight, takeSlots()],
      [learnedTo + 1, nextSlot, waitingSlot, waitingSlot, bytesInFlight, sent],
    );
  }
});

test("the leader's own votes count only once they are durable, for its own disk, and in its own ballot", () => {
  const { core, accepts } = createLeader([1]);
  assert.equal(accepts.watermarkOf(1, incarnationOf(1)), 0);
  sync(core);
  assert.deepEqual([accepts.watermarkOf(1, incarnationOf(1)), accepts.watermarkOf(1, 5)], [1, -1]);
  assert.equal(new AcceptPhase(core, OWN + 1_024, 1).watermarkOf(1, incarnationOf(1)), -1);
});

test("entries are sent again if a follower reports the same gap twice", () => {
  const { core, accepts, takeSlots } = createLeader([1, 1, 1]);
  accepts.sendToAll();
  takeSlots();
  const resentFor = (acceptedTo: number) => (accepts.resendLost(peerOf(core, 2), acceptedTo, false), takeSlots());
  assert.deepEqual([1, 1, 2, 3, 3].map(resentFor), [[], [[2, 3]], [], [], []]);
  core.votes.set(entryOf(3, HIGH));
  assert.deepEqual([1, 1].map(resentFor), [[], [[2]]]);
  core.votes.dropTo(2);
  assert.deepEqual(resentFor(1), []);
});

test("on a slow link, only entries that were sent before the previous report count as lost", () => {
  const { core, accepts, propose, takeSlots } = createLeader([1]);
  const resent = () => (accepts.sendToAll(), takeSlots(), accepts.resendLost(peerOf(core, 2), 1, true), takeSlots());
  resent();
  propose(entryOf(2));
  assert.deepEqual([resent(), resent()], [[], [[2]]]);
});

test("entries stay in memory for voters that have answered within an election timeout, up to one window", () => {
  for (const [acceptedTo, silentMs, lowestSlot] of [
    [3, 299, 4],
    [3, 300, 6],
    [0, 0, 3],
  ] as const) {
    const { core, accepts } = createLeader([1, 1, 1, 1, 1], { windowSlots: 3 });
    peerOf(core, 1, { answeredMs: 0 });
    peerOf(core, 2, { acceptedTo, answeredMs: -silentMs });
    assert.equal(accepts.lowestSlotToKeep(), lowestSlot);
  }
});

test("rule 63: of the chosen entries, only as many stay in memory as one message holds", () => {
  const { core, accepts } = createLeader([4, 4, 4, 4, 20], { messageBytesMax: 10 });
  chooseTo(core, 4);
  peerOf(core, 2, { acceptedTo: 0, answeredMs: 0 });
  assert.equal(accepts.lowestSlotToKeep(), 3);
});

test("a chosen entry frees its bytes in the window", () => {
  const { core, accepts } = createLeader([6, 3], { windowBytesMax: 10 });
  accepts.recordChosen(core.votes.get(1)!, 0b11);
  chooseTo(core, 1);
  assert.deepEqual([accepts.hasRoom(7), accepts.hasRoom(8)], [true, false]);
});

test("only a new entry counts as a message to all members, and an unsent one is never sent as lost", () => {
  const { core, accepts, propose, takeSlots } = createLeader([1]);
  for (core.nowMs of [5, 9]) accepts.sendToAll();
  propose(entryOf(2));
  for (let report = 0; report < 2; report++) accepts.resendLost(peerOf(core, 2), 0, false);
  assert.deepEqual([accepts.thrifty.broadcastMs, takeSlots()], [5, [[1], [1]]]);
});
