import assert from "node:assert/strict";
import { test } from "node:test";
import { SlotIndex } from "../../../packages/log/src/wal/slot-index.ts";
import { entry } from "./logs.ts";

/** Returns an index with durable votes of ballot 5, from pairs of slot and segment. */
function indexOf(...votes) {
  const index = new SlotIndex();
  for (const [slot, segment] of votes) index.markDurable(index.add(entry(slot, 5, "")), segment, 0);
  return index;
}

/** The slots for which a segment must be kept. Their list and their count must agree. */
function liveIn(index, segment) {
  const slots = index.listLiveVotes(segment).map(({ slot }) => slot);
  assert.equal(index.countLiveVotes(segment).votes, slots.length);
  return slots;
}

test("the segment of a replaced vote is kept until the latest vote for its slot is durable", () => {
  const index = indexOf([1, 1]);
  index.add(entry(1, 6, ""));
  const latest = index.add(entry(1, 7, ""));
  assert.deepEqual(liveIn(index, 1), [1]);
  index.markDurable(latest, 2, 0);
  assert.deepEqual([liveIn(index, 1), liveIn(index, 2)], [[], [1]]);
});

test("a removed segment takes its votes along, and the log is readable from the next slot on", () => {
  const index = indexOf([1, 1], [2, 1], [3, 1], [2, 2], [4, 2]);
  index.forgetSegment(1);
  assert.deepEqual(
    [1, 2, 3, 4].filter((slot) => index.get(slot) !== undefined),
    [2, 4],
  );
  assert.deepEqual([index.slotFirst, liveIn(index, 1)], [4, []]);
});

test("after its replica has left, an index begins above the given slot", () => {
  const index = indexOf([1, 1], [9, 1]);
  index.clear(5);
  assert.deepEqual([index.size, index.slotFirst, index.slotLast, index.liveBytes], [0, 6, 5, 0]);
});

test("after recovery, the log is readable from the last hole below its base on, and only later votes are live", () => {
  const index = indexOf([1, 1], [3, 1], [4, 1], [5, 1]);
  index.finishRecovery(4);
  assert.deepEqual([index.slotFirst, liveIn(index, 1)], [3, [5]]);
});

test("the slots that a group has skipped cost no time", () => {
  const [index, far] = [new SlotIndex(), 2 ** 50];
  for (const slot of [far + 1, 1]) index.markDurable(index.add(entry(slot, 1, ""))!, 1, 0);
  const listLive = () => index.listLiveVotes(1).map(({ slot }) => slot);
  assert.deepEqual(listLive(), [1, far + 1]);
  index.markCheckpointed(far);
  assert.deepEqual(listLive(), [far + 1]);
  index.forgetSegment(1);
  assert.equal(index.size, 0);
});
