import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DurableState,
  emptyDurableState,
  encodeMembers,
  type Entry,
  MAJORITY,
  type MembershipEpoch,
  type Members,
} from "@quorate/paxos";
import type { GroupCopy } from "@quorate/log";
import { findMergedChosenTo, hasAllChosen, mergeVotes } from "../../../packages/log/src/inspect/merge-copies.ts";

function membersOf(...nodes: readonly number[]): Members {
  const voters = nodes.map((node) => ({ node, incarnation: node, zone: 0 }));
  return { voters, nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
}

const FIRST: MembershipEpoch = { members: membersOf(1, 2, 3), slot: 0, floor: 0 };

function vote(slot: number, ballot: number, members: Members | null = null): Entry {
  const kind = members === null ? "batch" : "members";
  const bytes = members === null ? new Uint8Array([ballot]) : encodeMembers(members);
  return { slot, ballot, origin: ballot, anchored: true, kind, bytes };
}

function copyOf(node: number, accepted: readonly Entry[], state: Partial<DurableState> = {}): GroupCopy {
  return {
    identity: { cluster: "test", node, incarnation: node, state: "formed", members: [] },
    snapshot: null,
    durable: { ...emptyDurableState(FIRST.members), accepted, ...state },
    hasLeft: false,
  };
}

/** Merges the copies, and returns whether they certainly have every entry that was chosen. */
function isComplete(...copies: readonly GroupCopy[]): boolean {
  const entries = mergeVotes(copies, 0);
  return hasAllChosen(copies, [FIRST], entries, findMergedChosenTo(copies, 0));
}

test("of two votes for a slot, the one with the higher ballot counts, up to the first slot without a vote", () => {
  const one = copyOf(1, [vote(1, 1), vote(2, 1), vote(5, 1)]);
  const other = copyOf(2, [vote(2, 4), vote(3, 4)]);
  const merged = mergeVotes([one, other], 0);
  assert.deepEqual(
    merged.map(({ slot, ballot }) => [slot, ballot]),
    [
      [1, 1],
      [2, 4],
      [3, 4],
    ],
  );
  assert.deepEqual(mergeVotes([one, other], 3), []);
});

test("a damaged copy helps no majority, but its intact votes count", () => {
  const damaged = copyOf(1, [vote(1, 1), vote(2, 1)], { faulty: [2] });
  assert.deepEqual(mergeVotes([damaged], 0), [vote(1, 1)]);
  const intact = copyOf(2, [vote(1, 1), vote(2, 2)]);
  assert.equal(isComplete(damaged, intact), false);
  // The intact copy knows that the damaged slot is chosen.
  assert.equal(isComplete(damaged, copyOf(2, intact.durable.accepted, { chosenTo: 2 })), true);
  assert.equal(isComplete(copyOf(1, [], { promisedLost: true }), intact), false);
});

test("a vote that a copy has deleted counts only if another copy knows the chosen entry", () => {
  const votes = [vote(1, 1), vote(2, 1), vote(3, 1)];
  // Nobody can read the snapshot of this copy, which covers slots 1 and 2.
  const trimmed = copyOf(1, [vote(3, 2)], { base: 2, chosenTo: 3 });
  assert.equal(isComplete(trimmed, copyOf(2, votes)), false);
  assert.equal(isComplete(trimmed, copyOf(2, votes, { chosenTo: 1 })), false);
  assert.equal(isComplete(trimmed, copyOf(2, votes, { chosenTo: 2 })), true);
  assert.equal(isComplete(trimmed, copyOf(2, votes), copyOf(3, votes)), true);
});

test("a damaged slot counts only if a copy that knows the chosen entry can read it", () => {
  // The copy knows that slot 3 is chosen, because that is a change of the members.
  const damaged = copyOf(1, [vote(1, 2), vote(3, 2, FIRST.members)], { faulty: [2], chosenTo: 3 });
  const votes = [vote(1, 1), vote(2, 1)];
  assert.equal(isComplete(damaged, copyOf(2, votes)), false);
  assert.equal(isComplete(damaged, copyOf(2, votes, { chosenTo: 2 })), true);
});

test("entries are missing if a copy knows that a later slot is chosen, and no copy has it", () => {
  const ahead = copyOf(1, [vote(1, 1)], { chosenTo: 2 });
  assert.equal(isComplete(ahead, copyOf(2, [])), false);
  assert.equal(isComplete(ahead, copyOf(2, [vote(2, 1)])), true);
});

test("after a change of the members, a majority of the new ones is needed, too", () => {
  const change = vote(1, 1, membersOf(3, 4, 5));
  assert.equal(isComplete(copyOf(1, [change]), copyOf(2, [])), false);
  assert.equal(isComplete(copyOf(1, [change]), copyOf(3, []), copyOf(4, [])), true);
  assert.equal(isComplete(copyOf(3, [change]), copyOf(4, []), copyOf(5, [])), false);
});

test("a replica that has left its group helps no majority, because its votes are deleted", () => {
  const copies = [copyOf(1, [vote(1, 1)]), copyOf(2, [])] as const;
  assert.equal(isComplete(...copies), true);
  assert.equal(isComplete(copies[0], { ...copies[1], hasLeft: true }), false);
});

test("a copy helps no majority if it is an old one, by its own word or because a peer has heard of a later unit", () => {
  const own = copyOf(1, [], { unit: 5 });
  const heardOf = (node, incarnation, unit) => isComplete(own, copyOf(2, [], { heard: [{ node, incarnation, unit }] }));
  assert.deepEqual([heardOf(1, 1, 6), heardOf(1, 1, 5), heardOf(1, 9, 6), heardOf(3, 1, 6)], [false, true, true, true]);
  assert.equal(isComplete({ ...own, identity: { ...own.identity, state: "old-copy" } }, copyOf(2, [])), false);
});

test("members that a later change has replaced need no majority, but a change that cannot be read is never complete", () => {
  const changes = [vote(1, 1, membersOf(6, 7, 8)), vote(2, 1, membersOf(3, 4, 5))];
  const copies = [3, 4].map((node) => copyOf(node, changes, { chosenTo: 2 }));
  assert.equal(hasAllChosen(copies, [FIRST, { members: membersOf(3, 4, 5), slot: 2, floor: 0 }], changes, 2), true);
  assert.equal(isComplete(copyOf(1, [{ ...vote(1, 1), kind: "members" }]), copyOf(2, [])), false);
});
