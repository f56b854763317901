import assert from "node:assert/strict";
import { test } from "node:test";
import { findUnits, readUnit, readWithoutHeader } from "../../../packages/log/src/wal/unit-reader.ts";
import { accepted } from "./logs.ts";
import { contentOf, damage, segmentFile, slotsOf } from "./segments.ts";

/** A unit whose two records begin at bytes 32 and 104 of its sector, and whose directory begins at byte 184. */
const twoVotes = (...later) => segmentFile(1, [[1, accepted(1, 5, "8 bytes!"), accepted(2, 5, "8 bytes!")], ...later]);

for (const [what, spoil, found, lost, damaged] of [
  ["nothing", () => undefined, [1, 2], [], []],
  ["the directory", (file) => damage(file, 1, 184), [1, 2], [], [504]],
  ["a payload", (file) => damage(file, 1, 96), [2], [1], [536]],
  ["the header of a record", (file) => damage(file, 1, 40), [2], [1], [536]],
  ["a record that now looks like the end", (file) => file.fill(0, 512 + 104, 512 + 112), [1], [2], [608]],
] as const)
  test(`a unit in which ${what} is damaged knows all its records, and where the damage is`, () => {
    const file = twoVotes();
    spoil(file);
    const content = contentOf(file);
    const unit = readUnit(content, findUnits(content)[0]);
    assert.deepEqual(
      [slotsOf(unit.found), unit.lost.map(({ subject }) => subject), unit.damage, unit.mayMissMore],
      [found, lost, damaged, false],
    );
  });

function withoutHeader(file, sectors = 3) {
  const unit = readWithoutHeader(contentOf(damage(file, 1)), 504, 504 + sectors * 504);
  return unit && slotsOf(unit.found);
}

test("a unit is read without its header, also if it fills its place to the last byte", () => {
  assert.deepEqual(withoutHeader(twoVotes()), [1, 2]);
  assert.deepEqual(withoutHeader(segmentFile(1, [[1, accepted(1, 5, "x".repeat(368))]]), 1), [1]);
});

for (const [what, file, sectors] of [
  ["a record is damaged, too", () => damage(twoVotes(), 1, 96)],
  ["its directory is damaged, too", () => damage(twoVotes(), 1, 184)],
  ["it is longer than its place", () => segmentFile(1, [[1, accepted(1, 5, "x".repeat(376))]]), 1],
  ["another unit may follow it", () => twoVotes([2, accepted(3, 5)])],
] as const)
  test(`a unit is not read without its header if ${what}`, () => assert.equal(withoutHeader(file(), sectors), null));
