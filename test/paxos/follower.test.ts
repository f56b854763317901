import assert from "node:assert/strict";
import { test } from "node:test";
import { ballotOf, type DurableState, type Entry, ENTRY_OVERHEAD_BYTES, type Heartbeat } from "@quorate/paxos";
import { Follower } from "../../packages/paxos/src/acceptor/follower.ts";
import { Election } from "../../packages/paxos/src/election/election.ts";
import { CatchUp } from "../../packages/paxos/src/learner/catch-up.ts";
import { RemovalNotifier } from "../../packages/paxos/src/membership/leaving.ts";
import { majorityOf, member } from "./nodes.ts";
import {
  Actions,
  chooseMembers,
  coreOf,
  entryOf,
  HIGH,
  LOW,
  OWN,
  peerOf,
  sync,
  takeEvents,
  takeKinds,
  takeSent,
  THREE,
} from "./parts.ts";

/** Returns a follower of node 2, which leads in `HIGH` from slot 1 on. */
function createFollower(durable: Partial<DurableState> = {}, members = THREE) {
  const core = coreOf(members, durable);
  const actions = new Actions();
  const catchUp = new CatchUp(core, actions, 0);
  const notifier = new RemovalNotifier(core, catchUp, 0);
  const election = new Election(core, catchUp, notifier, actions);
  const follower = new Follower(core, election, catchUp, notifier, actions);
  const lead = { ballot: HIGH, startSlot: 1, ackFrom: 1, ackTo: 0 };
  return {
    core,
    election,
    follower,
    prepare: (ballot = HIGH, chosenTo = 0, node = 2) =>
      follower.onPrepare(peerOf(core, node), { kind: "prepare", ballot, slotFrom: 1, chosenTo }),
    accept: (entries: Entry[], fields = {}) =>
      follower.onAccept(peerOf(core, 2), { kind: "accept", ...lead, entries, ...fields }),
    heartbeat: (fields: Partial<Heartbeat> = {}) =>
      follower.onHeartbeat(peerOf(core, 2), { kind: "heartbeat", ...lead, round: 1, chosenTo: 0, ...fields }),
    /** Returns the slots that this node reports as accepted now. */
    report: () => (follower.sendAccepted(), takeSent(core).map(({ acceptedTo }) => acceptedTo)),
  };
}

test("a node whose promise may be lost follows and learns, but neither promises, votes nor answers", () => {
  const { core, election, prepare, accept, heartbeat, report } = createFollower({ promisedLost: true });
  prepare();
  accept([entryOf(1, HIGH)]);
  heartbeat();
  assert.deepEqual([sync(core), report(), election.leader], [[], [], 2]);
  heartbeat({ chosenTo: 1 });
  assert.deepEqual(takeKinds(core), ["fetch 2"]);
});

test("a promise is repeated on request, postpones the own campaign once, and rules out lower ballots", () => {
  const { core, election, prepare, heartbeat } = createFollower();
  prepare();
  const { dueMs } = election;
  sync(core);
  prepare();
  prepare(LOW);
  heartbeat({ ballot: LOW });
  assert.deepEqual(
    [takeKinds(core), election.dueMs, dueMs >= 300],
    [["promise 2", "promise 2", "reject 2", "reject 2"], dueMs, true],
  );
});

test("a candidate or leader is ignored for a foreign ballot, a replaced disk, or a lease of another ballot", () => {
  const replaced = {
    memberships: [{ members: { ...majorityOf(1), nonVoters: [{ ...member(2), incarnation: 5 }] }, slot: 1, floor: 0 }],
    base: 1,
  };
  for (const [durable, ballot, why] of [
    [{}, ballotOf(3, 3), "malformed"],
    [replaced, HIGH, "old disk"],
    [{ promised: OWN, leaseMsMax: 100 }, HIGH, "lease granted"],
  ] as const) {
    const { core, prepare, accept, heartbeat } = createFollower(durable);
    prepare(ballot);
    accept([entryOf(2, ballot)], { ballot });
    heartbeat({ ballot });
    assert.deepEqual([takeEvents(core), sync(core), takeSent(core)], [[why, why, why], [], []]);
  }
});

test("a removed node answers a candidate that lacks the change with that change alone", () => {
  const { core, prepare } = createFollower();
  chooseMembers(core, majorityOf(2, 3));
  prepare();
  assert.deepEqual([sync(core), takeKinds(core)], [[], ["learn 2"]]);
});

test("votes are reported when they are durable; an old report is repeated only while no vote is being written", () => {
  const { core, follower, accept, report } = createFollower();
  const reportAfterSync = () => (sync(core), (follower.isAcceptedDue = true), report());
  const reportAfterAccept = (slot: number) => (accept([entryOf(slot, HIGH)]), report());
  assert.deepEqual([reportAfterAccept(1), reportAfterSync(), report(), reportAfterAccept(1)], [[], [1], [], [1]]);
  assert.deepEqual(reportAfterAccept(2), []);
  sync(core);
  assert.deepEqual([reportAfterAccept(3), reportAfterSync()], [[2], [3]]);
});

test("the first durable report of a new ballot is sent even if the last ballot reported the same slot", () => {
  const { core, accept, heartbeat, report } = createFollower({ promised: LOW });
  accept([entryOf(1, LOW)], { ballot: LOW });
  sync(core);
  assert.deepEqual(report(), [1]);
  heartbeat({ startSlot: 2 });
  sync(core);
  takeSent(core);
  accept([entryOf(2, HIGH)], { startSlot: 2 });
  assert.deepEqual(report(), [1]);
});

test("votes are not reported after a higher ballot is promised", () => {
  const { core, prepare, accept, report } = createFollower();
  accept([entryOf(1, HIGH)]);
  sync(core);
  prepare(ballotOf(4, 3), 0, 3);
  assert.deepEqual(report(), []);
});

test("a heartbeat is answered only when its ballot and the length of its lease are durable", () => {
  for (const [promised, leaseMs, waits] of [
    [HIGH, 0, false],
    [LOW, 0, true],
    [HIGH, 100, true],
  ] as const) {
    const { core, heartbeat } = createFollower({ promised }, { ...THREE, leaseMs });
    heartbeat({ startSlot: 4 });
    assert.equal(core.sends.length, waits ? 0 : 1);
    sync(core);
    assert.deepEqual(
      takeSent(core).map(({ acceptedTo, grantedMs }) => [acceptedTo, grantedMs]),
      [[3, leaseMs]],
    );
  }
});

test("an acknowledged slot is chosen only with a readable entry of that ballot; otherwise it is fetched", () => {
  for (const [durable, ackFrom, isChosen] of [
    [{ accepted: [entryOf(1, HIGH)] }, 1, true],
    [{ accepted: [entryOf(1, HIGH)] }, 2, false],
    [{ accepted: [entryOf(1, HIGH)], faulty: [1] }, 1, false],
    [{ accepted: [entryOf(1, LOW)] }, 1, false],
    [{}, 1, false],
  ] as const) {
    const { core, heartbeat } = createFollower(durable);
    heartbeat({ ackFrom, ackTo: 1 });
    assert.deepEqual([core.learner.chosenTo, takeKinds(core)], isChosen ? [1, []] : [0, ["fetch 2"]]);
  }
});

test("a promise alone is never reported as votes", () => {
  const { core, follower, prepare, accept, report } = createFollower();
  follower.isAcceptedDue = true;
  assert.deepEqual(report(), []);
  prepare();
  sync(core);
  takeSent(core);
  core.durability.record({ kind: "chosen", slot: 0 });
  accept([entryOf(1, HIGH)]);
  assert.deepEqual(report(), []);
});

test("the memory of entries behind a gap includes their overhead", () => {
  const { core, accept } = createFollower();
  const entries = [entryOf(3, HIGH), entryOf(4, HIGH)];
  accept(entries);
  assert.equal(core.acceptor.undecidedBytes, 2 * (ENTRY_OVERHEAD_BYTES + entries[0]!.bytes.length));
});
