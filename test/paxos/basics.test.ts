/** Tests of the small building blocks of an engine: ballots, members, quorums, entries, reads and copies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ballotOf, nextBallot, nodeOf, quorumOf, counterOf, takesEffect } from "@quorate/paxos";
import { copyOf, fingerprintOf } from "../../packages/paxos/src/copy.ts";
import { ReadIndex } from "../../packages/paxos/src/reads/read-index.ts";
import { configOf, incarnationOf, majorityOf, member } from "./nodes.ts";
import { coreOf, entryOf, flexibleOf, OWN, THREE } from "./parts.ts";

test("ballots are ordered by counter, and name their node, up to node 1023", () => {
  const ballot = ballotOf(1, 1_023);
  assert.deepEqual([counterOf(ballot), nodeOf(ballot), nextBallot(ballot, 1)], [1, 1_023, 2_049]);
});

test("a member is a node together with its disk, whether it votes or not", () => {
  const core = coreOf({ ...THREE, nonVoters: [member(4)] });
  for (const node of [2, 4]) {
    const disk = incarnationOf(node);
    assert.deepEqual([core.isMember(node, disk), core.isMember(node, 5), core.isMember(9, disk)], [true, false, false]);
  }
});

test("the rule of the members decides which voters are a quorum, and how many of them may fail", () => {
  const zones = {
    ...THREE,
    voters: [1, 1, 1, 2, 3].map((zone, index) => member(index + 1, zone)),
    quorum: { ...THREE.quorum, kind: "zones" },
  } as const;
  for (const [members, voters, ...expected] of [
    [THREE, 0b011, true, true, 0],
    [{ ...zones, quorum: THREE.quorum }, 0b00111, true, true, 0],
    [flexibleOf(3, 1), 0b001, false, true, -1],
    [zones, 0b00111, false, false, -1],
    [zones, 0b11001, true, true, 0],
    [majorityOf(1, 2, 3, 4), 0b1111, true, true, 1],
  ] as const) {
    const quorum = quorumOf(members);
    assert.deepEqual(
      [quorum.isPrepareQuorum(voters), quorum.isAcceptQuorum(voters), quorum.countSpares(voters)],
      expected,
    );
  }
});

test("a no-op never takes effect, and an entry that is not anchored only after one of its origin that did", () => {
  const preceding = { origin: OWN, tookEffect: true };
  const entry = { ...entryOf(2), anchored: false };
  assert.equal(takesEffect(preceding, entry), true);
  assert.equal(takesEffect(preceding, { ...entry, kind: "noop" }), false);
  assert.equal(takesEffect({ ...preceding, tookEffect: false }, entry), false);
  assert.equal(takesEffect({ ...preceding, origin: 1 }, entry), false);
});

test("a read keeps its round, is confirmed only once that has begun, and is answered only once", () => {
  const reads = new ReadIndex();
  for (const token of [1, 2, 3]) {
    reads.addRead(token, 0, 1, 0);
    if (token < 3) reads.assignToRound(token);
  }
  assert.deepEqual(
    [1, 9].map((round) => reads.takeConfirmed(round).map(({ token }) => token)),
    [[1], [2]],
  );
  reads.refuseWaiting();
  assert.deepEqual([reads.count, reads.answers.length], [0, 1]);
});

test("a copy of a state shares only what never changes", () => {
  const state = {
    entry: entryOf(1),
    bytes: Uint8Array.of(1),
    config: configOf(1),
    membership: { members: THREE },
    list: [1],
  };
  const copy = copyOf(state);
  assert.deepEqual(copy, state);
  assert.deepEqual(
    Object.keys(state).filter((key) => copy[key] !== state[key]),
    ["list"],
  );
});

test("fingerprints differ for different contents, but not for another order of insertion", () => {
  const values = [
    new Map([[1, 2]]),
    new Map([[1, 3]]),
    new Set([1]),
    new Set([2]),
    Infinity,
    -Infinity,
    null,
    "null",
    1,
    "1",
  ];
  assert.equal(new Set(values.map((value) => fingerprintOf([value]))).size, values.length);
  assert.equal(fingerprintOf(new Set([1, 2])), fingerprintOf(new Set([2, 1])));
});
