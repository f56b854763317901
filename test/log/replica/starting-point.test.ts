import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { initialMembers } from "@quorate/log";
import { type DurableState, emptyDurableState, type Entry, type MembershipEpoch } from "@quorate/paxos";
import { findStartingPoint } from "../../../packages/log/src/replica/starting-point.ts";
import type { SnapshotHead } from "../../../packages/log/src/wal/group-log.ts";

const FORMED: MembershipEpoch = { members: initialMembers([1, 2, 3]), slot: 0, floor: 0 };

function changed(slot: number, floor: number): MembershipEpoch {
  return { members: initialMembers([1, 2, 3, 4]), slot, floor };
}

function vote(slot: number): Entry {
  return { slot, ballot: 5, origin: 5, anchored: true, kind: "batch", bytes: new Uint8Array([slot]) };
}

function durable(fields: Partial<DurableState>): DurableState {
  return {
    ...emptyDurableState(FORMED.members),
    promised: 7,
    memberships: [],
    accepted: [vote(1), vote(2), vote(3), vote(4)],
    chosenTo: 2,
    unit: 12,
    ...fields,
  };
}

function head(slot: number, membership: MembershipEpoch): SnapshotHead {
  return { group: 1, slot, membership, orderState: { origin: 5, tookEffect: true }, revision: 3, digest: 4 };
}

describe("starting point", () => {
  it("A snapshot that is ahead of the log takes the place of what it covers, and its floor is promised.", () => {
    const start = findStartingPoint(1, durable({ faulty: [2, 4] }), head(3, changed(3, 9)), FORMED);
    assert.equal(start.base, 3);
    assert.equal(start.chosenTo, 3);
    assert.deepEqual(
      start.accepted.map((entry) => entry.slot),
      [4],
    );
    assert.deepEqual(start.memberships, [changed(3, 9)]);
    assert.deepEqual(start.faulty, [4]);
    assert.equal(start.promised, 9);
  });

  it("A log that begins above every readable snapshot is refused as corrupt.", () => {
    assert.throws(() => findStartingPoint(1, durable({ base: 3 }), head(2, FORMED), FORMED), { code: "LOG_CORRUPT" });
    assert.throws(() => findStartingPoint(1, durable({ base: 3 }), null, FORMED), { code: "LOG_CORRUPT" });
  });
});

it("damage in the last slot of the snapshot is forgotten, and so are members of an earlier timeline", () => {
  const inTimeline = (slot: number, timeline: number) => ({
    ...changed(slot, 1),
    members: { ...FORMED.members, timeline },
  });
  const recovered = durable({ faulty: [3], memberships: [inTimeline(4, 1), inTimeline(5, 2)] });
  const start = findStartingPoint(1, recovered, head(3, inTimeline(3, 2)), FORMED);
  assert.deepEqual([start.faulty, start.memberships.map(({ slot }) => slot)], [[], [3, 5]]);
});

it("members that the snapshot has, or has replaced, are not repeated", () => {
  const recovered = durable({ memberships: [changed(2, 1), changed(3, 1)] });
  assert.deepEqual(findStartingPoint(1, recovered, head(3, changed(3, 1)), FORMED).memberships, [changed(3, 1)]);
});
