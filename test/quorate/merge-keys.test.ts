import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { mergeKeys, type ReadKeys } from "../../packages/sdk/src/merge-keys.ts";

const byCodeUnits = (one: string, other: string): number => (one < other ? -1 : 1);

test("the keys of all groups come in one order, and at most one page of each group is in memory", async () => {
  const groups = fc.array(fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 12 }), { maxLength: 6 });
  await fc.assert(
    fc.asyncProperty(groups, fc.integer({ min: 1, max: 5 }), async (keysOfGroups, limit) => {
      let readCount = 0;
      const merged = mergeKeys(
        keysOfGroups.map((keys): ReadKeys => {
          const sorted = keys.filter((key) => key !== "").sort(byCodeUnits);
          return (after) => {
            const left = sorted.filter((key) => key > after);
            readCount += Math.min(left.length, limit);
            return Promise.resolve({ keys: left.slice(0, limit), more: left.length > limit });
          };
        }),
      );
      const yielded: string[] = [];
      for await (const key of merged) {
        yielded.push(key);
        assert.ok(readCount - yielded.length < limit * keysOfGroups.length);
      }
      const expected = keysOfGroups.flat().filter((key) => key !== "");
      assert.deepEqual(yielded, expected.sort(byCodeUnits));
    }),
  );
});
