import assert from "node:assert/strict";
import { test } from "node:test";
import { readWrittenRecords } from "@quorate/log";
import { accepted } from "./logs.ts";
import { damage, keyOf, segmentFile, slotsOf } from "./segments.ts";

test("the records of units with a damaged header are returned only by a read up to the end of the file", () => {
  const file = segmentFile(
    1,
    [1, 2, 3, 4].map((unit) => [unit, accepted(unit, 5)]),
  );
  for (const sector of [2, 4]) damage(file, sector);
  for (const [end, expected] of [
    [file.length, [2, 4]],
    [5 * 512, []],
  ]) {
    const { intact, damaged } = readWrittenRecords(keyOf(1), file, 0, end);
    assert.deepEqual([slotsOf(intact), slotsOf(damaged)], [[1, 3], expected]);
  }
});
