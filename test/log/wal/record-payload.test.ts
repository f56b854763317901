import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeSlots, encodeSlots, FAULTY_SLOTS_MAX } from "../../../packages/log/src/wal/record-payload.ts";

const ranges = (...bounds) => new Uint8Array(BigUint64Array.from(bounds, BigInt).buffer);

test("consecutive slots are stored as one range", () => {
  const slots = [2, 3, 4, 6, 8, 9];
  assert.deepEqual(encodeSlots(slots), ranges(2, 4, 6, 6, 8, 9));
  assert.deepEqual(decodeSlots(encodeSlots(slots)), slots);
});

test("a range that is reversed, has no end or has too many slots is refused", () => {
  for (const bytes of [ranges(5, 4), ranges(5), ranges(1, 1, 3, FAULTY_SLOTS_MAX + 2)])
    assert.ok(decodeSlots(bytes) === null);
});
