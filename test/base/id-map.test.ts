import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { IdMap } from "../../packages/base/src/id-map.ts";

/** Few different ids, so that many are set again. Some differ only in bits that the hash ignores. */
const ids = fc.oneof(
  fc.nat(40),
  fc.nat(40).map((id) => id * 2 ** 32),
  fc.constantFrom(Number.MAX_SAFE_INTEGER, 2 ** 31),
);
const changes = fc.array(
  fc.oneof(
    { weight: 3, arbitrary: fc.tuple(fc.constant("set"), ids) },
    { weight: 2, arbitrary: fc.tuple(fc.constant("delete"), ids) },
  ),
  { maxLength: 300, size: "max" },
);

test("after any changes, the map has the entries of a Map, in ascending order", async () => {
  await fc.assert(
    fc.property(changes, (list) => {
      const expected = new Map<number, number>();
      const map = new IdMap<number>();
      for (const [index, [change, id]] of list.entries()) {
        if (change === "set") {
          map.set(id, index);
          expected.set(id, index);
        } else {
          assert.equal(map.delete(id), expected.get(id));
          expected.delete(id);
        }
        assert.equal(map.size, expected.size);
        assert.equal(map.get(id), expected.get(id));
      }
      assert.deepEqual(
        map.entries(),
        [...expected].sort(([one], [other]) => one - other),
      );
      for (const [id, value] of expected) assert.equal(map.get(id), value);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("a map that was large finds its last entries after the others were deleted", () => {
  const map = new IdMap<number>();
  for (let id = 0; id < 10_000; id++) map.set(id, -id);
  for (let id = 0; id < 9_990; id++) assert.equal(map.delete(id), -id);
  assert.deepEqual(
    map.values(),
    Array.from({ length: 10 }, (_, index) => -9_990 - index),
  );
  map.clear();
  assert.deepEqual([map.size, map.has(9_999), map.entries()], [0, false, []]);
});

test("a value that is set again counts once", () => {
  const map = new IdMap<number>();
  for (let id = 0; id < 40; id++) map.set(id % 20, id);
  assert.deepEqual([map.size, map.get(0)], [20, 20]);
});
