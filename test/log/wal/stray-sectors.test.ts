import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findEarlierSegment,
  putStamp,
  SegmentContent,
  stampSectors,
} from "../../../packages/log/src/wal/sector-stamp.ts";
import { isBefore, StraySectors } from "../../../packages/log/src/wal/stray-sectors.ts";
import { keyOf } from "./segments.ts";

const at = (segment, sector) => ({ segment, offset: sector * 504 });

/** The strays of a log with the segments 3 and 4, from pairs of the place where each is, and where it belongs. */
function straysOf(...pairs) {
  const unexpected = new Map([
    [3, []],
    [4, []],
  ]);
  for (const [found, intended] of pairs) {
    const view = new DataView(new ArrayBuffer(8));
    putStamp(view, 0, keyOf(3), intended.segment, intended.offset / 504);
    unexpected
      .get(found.segment)
      .push({ offset: found.offset, maskedSegment: view.getUint32(0, true), checksum: view.getUint32(4, true) });
  }
  return new StraySectors(
    unexpected,
    [3, 4].map((number) => ({ number, key: keyOf(number), contentBytes: 16 * 504 })),
  );
}

test("places are ordered by segment, then by offset", () => {
  assert.deepEqual(
    [at(3, 9), at(4, 1), at(4, 2), at(5, 1)].map((place) => isBefore(place, at(4, 2))),
    [true, true, false, false],
  );
});

test("a stray shows where it belongs, even if that is the header of a segment", () => {
  assert.deepEqual(straysOf([at(3, 5), at(4, 0)]).intendedAtOrAfter(at(4, 0)), [
    { foundAt: at(3, 5), intendedPlace: at(4, 0) },
  ]);
});

test("a sector was meant for an earlier place only if its own stamp says so", () => {
  const strays = straysOf([at(4, 5), at(3, 1)], [at(4, 6), at(4, 9)], [at(4, 7), at(2, 1)], [at(3, 6), at(3, 1)]);
  assert.deepEqual(
    [5, 6, 7, 8].map((sector) => strays.wasMeantForEarlierPlace(at(4, sector), at(4, 2))),
    [true, false, true, false],
  );
  assert.deepEqual(
    [5, 6, 7].map((sector) => strays.isFromRemovedSegment(at(4, sector))),
    [false, false, true],
  );
});

test("a stamp of a removed segment counts only if its checksum fits", () => {
  const view = new DataView(new ArrayBuffer(8));
  putStamp(view, 0, keyOf(3), 2, 1);
  const stamp = { maskedSegment: view.getUint32(0, true), checksum: view.getUint32(4, true) };
  assert.deepEqual(
    [stamp, { ...stamp, checksum: 0 }].map((each) => findEarlierSegment(each, keyOf(3), 16 * 504)),
    [2, 0],
  );
});

test("a sector that was written for the oldest existing segment is a stray, and one for a removed segment is old", () => {
  const stateOf = (writtenFor) =>
    new SegmentContent(stampSectors(new Uint8Array(504), keyOf(writtenFor), 0), keyOf(4), 0, 3).sectors.stateAt(0);
  assert.deepEqual([2, 3].map(stateOf), ["old", "unexpected"]);
});
