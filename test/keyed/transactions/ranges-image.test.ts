import assert from "node:assert/strict";
import { test } from "node:test";
import { rangesMachine } from "@quorate/keyed";
import { readWholeImage, recordImage, recordRestore } from "@quorate/machine";

/** Restores the first `count` records of the image of a new log. */
function restore(version: number, count: number) {
  const definition = rangesMachine([{ from: 0, end: 9 }]);
  const records: Uint8Array[] = [];
  recordRestore(
    (record) => records.push(record),
    () => undefined,
  ).push(readWholeImage(definition.create(null).image()));
  const restoring = definition.restore(null, version);
  restoring.push(readWholeImage(recordImage(records.slice(0, count).values())));
  return restoring.end();
}

test("an image of version 1 has only the positions, and one of version 2 needs its end", () => {
  const image = readWholeImage(restore(1, 1).image());
  assert.deepEqual([...image], [4, 0, 0, 0, 0x81, 0x82, 0, 9]);
  assert.deepEqual(restore(2, 2).query(null), [[0, 9]]);
  assert.throws(() => restore(2, 1), { code: "LOG_CORRUPT" });
});
