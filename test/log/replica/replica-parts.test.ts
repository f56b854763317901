import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple } from "@quorate/base";
import { encodeBatch, findNote, noteActivation } from "@quorate/machine";
import { ENTRY_OVERHEAD_BYTES } from "@quorate/paxos";
import { Scope } from "../../../packages/log/src/replica/audit/audit-plan.ts";
import { entryOf, errorOf, membersOf, PEER_BALLOT, senderOf } from "./fakes.ts";
import { batchAt, OPEN_BALLOT, startReplica } from "./scripted-replica.ts";

const sending = (...messages: object[]) => ({ sends: messages.map((message) => ({ to: [2], message })) });

test("amid its replay, a replica does not campaign, and tells nobody how far it is", () => {
  const { replica, world, turn } = startReplica({ startSlot: 3 });
  let nowMs = 0;
  // Each turn has time for one entry.
  Object.defineProperty(world, "nowMs", { get: () => (nowMs += 10) });
  const progress = { kind: "progress", wantsAnswer: true, appliedTo: 0, divergedAt: 0, rulings: [] };
  const preVote = sending({ kind: "pre-vote", ballot: 9 });
  const ask = (): unknown[] => {
    replica.receiveFaultMessage(senderOf(2), progress as never);
    turn(preVote);
    return [replica.appliedTo, world.sent.splice(0).map(({ kind }) => kind), replica.holdings.isSettled];
  };
  turn({ chosen: [1, 2, 3].map((slot) => batchAt(slot)) });
  assert.deepEqual(ask(), [2, [], false]);
  turn();
  assert.deepEqual(ask(), [3, ["progress", "pre-vote"], true]);
});

test("a halted replica does not campaign if a peer can lead, but still asks whether it was removed", () => {
  const { replica, world, turn, diverge } = startReplica();
  const passes = (...messages: object[]) => {
    world.sent.length = 0;
    turn(sending(...messages));
    return messages.map((message) => world.sent.includes(message));
  };
  const messages = [
    { kind: "pre-vote", ballot: 9 },
    { kind: "pre-vote", ballot: 0 },
    { kind: "promise", ballot: 9 },
  ];
  assert.deepEqual(passes(...messages), [true, true, true]);
  diverge();
  replica.receiveFaultMessage(senderOf(2), {
    kind: "progress",
    appliedTo: 1,
    agreedTo: 1,
    divergedAt: 0,
    rulings: [],
  } as never);
  assert.deepEqual(passes(...messages), [false, true, true]);
});

test("a leader with a standby refers clients to the successor that it has asked", () => {
  const hintOf = (standby: object | undefined, kind: string): unknown => {
    const { replica, turn } = startReplica({ members: { ...membersOf([1, 2, 3]), standby } as never });
    let hint: unknown;
    turn(sending({ kind, successor: 3 }));
    replica.submit(
      { session: 1, number: 1 },
      0,
      "words",
      new Uint8Array(1),
      (error) => (hint = error?.detail["leader"]),
    );
    turn();
    return hint;
  };
  assert.deepEqual([hintOf({}, "resign"), hintOf(undefined, "resign"), hintOf({}, "accept")], [3, 0, 0]);
});

test("a replica takes no more entries while its disk is behind, or too many bytes wait to be applied", () => {
  const takesEntries = (waitingBytes: number, hasWriteBacklog = false): boolean[] => {
    const { replica, world, calls, turn, takeSent } = startReplica({
      limits: { waitingBytesMax: ENTRY_OVERHEAD_BYTES + 10 },
    });
    turn({ chosen: [entryOf(1, { bytes: new Uint8Array(waitingBytes) })] });
    world.hasWriteBacklog = hasWriteBacklog;
    replica.receive(senderOf(2), { kind: "accept", ballot: PEER_BALLOT, entries: [entryOf(2)] } as never);
    turn(sending({ kind: "fetch", slotFrom: 2 }));
    return [calls.take("receive").length > 0, takeSent("fetch").length > 0];
  };
  assert.deepEqual(
    [takesEntries(10), takesEntries(11), takesEntries(1, true)],
    [
      [true, true],
      [false, false],
      [false, false],
    ],
  );
});

test("no checkpoint is taken of a state that differs from a voter, or between a change of members and its record", () => {
  const bytes = encodeBatch(0, [], [noteActivation(encodeTuple([Scope.often, 0, []]))]);
  const writesOf = (entry: object, digests: unknown[]): number => {
    const { replica, turn } = startReplica();
    turn({ chosen: [entry] });
    replica.receiveFaultMessage(senderOf(2), { kind: "audit", slot: 1, digests } as never);
    replica.requestCheckpoint(1, "peer");
    turn();
    return replica.checkpointingTo;
  };
  assert.equal(writesOf(batchAt(1, { bytes }), []), 1);
  assert.equal(writesOf(batchAt(1, { bytes }), [[0, -1]]), 0);
  assert.equal(writesOf(batchAt(1, { kind: "members" }), []), 0);
  assert.equal(writesOf(batchAt(1, { bytes, anchored: false }), [[0, -1]]), 1, "a void batch orders no audit");
  assert.equal(writesOf(batchAt(1, { bytes, kind: "noop" }), [[0, -1]]), 1);
});

test("a checkpoint of the leader, and only of the leader, is followed by an audit of all machines", () => {
  const hasNote = (leader: number): boolean => {
    const { replica, world, turn, settle, lead, submit } = startReplica();
    turn({ leader, chosen: [batchAt(1)] });
    replica.requestCheckpoint(1, "peer");
    turn();
    settle();
    lead();
    submit(1);
    turn();
    return findNote(world.proposed[0]) !== null;
  };
  assert.deepEqual([1, 2].map(hasNote), [true, false]);
});

test("only a batch of the open ballot counts as one of its proposals", () => {
  const { replica, world, turn, lead, submit } = startReplica();
  lead();
  submit(1);
  turn({ chosen: [batchAt(1), batchAt(2, { kind: "noop", origin: OPEN_BALLOT })] });
  assert.deepEqual([replica.state().undecided, world.proposed.length], [1, 1]);
  turn({ chosen: [batchAt(3, { origin: OPEN_BALLOT })] });
  assert.equal(replica.state().undecided, 0);
});

test("the log is kept from the first entry that a peer needs; if that is unreadable, a checkpoint must cover it", () => {
  const { replica, world, folder, calls, turn } = startReplica();
  const supply = [{ to: 2, slotFrom: 2, slotTo: 2 }];
  world.logError = errorOf("LOG_CORRUPT");
  turn({ chosen: [batchAt(1), batchAt(2)], supply });
  assert.deepEqual([calls.take("keep"), replica.checkpointingTo], [["keep 2 1"], 2]);
  folder.turns.run();
  turn({ supply });
  assert.equal(replica.checkpointingTo, 0);
});

test("a disk that is behind holds back no message but fetches", () => {
  const { world, turn, takeSent } = startReplica();
  world.hasWriteBacklog = true;
  turn(sending({ kind: "promise" }));
  assert.equal(takeSent("promise").length, 1);
});

test("a fetch leaves in the first turn after the disk has caught up", () => {
  const { world, turn, takeSent } = startReplica();
  world.hasWriteBacklog = true;
  turn(sending({ kind: "fetch", slotFrom: 2 }));
  assert.equal(takeSent("fetch").length, 0);
  world.hasWriteBacklog = false;
  turn();
  assert.equal(takeSent("fetch").length, 1);
});
