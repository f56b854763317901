import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { listLocks } from "../../../packages/lock/src/machine/describe.ts";

test("a page has the lowest names after its start, in whatever order the locks were taken", async () => {
  const name = fc.string({ unit: fc.constantFrom("a", "b", "é", "\u{10000}", "\uffff"), maxLength: 4 });
  const names = fc.uniqueArray(name, { maxLength: 80, size: "max" });
  await fc.assert(
    fc.property(names, fc.constantFrom("", "a"), name, fc.integer({ min: 1, max: 6 }), (all, prefix, after, limit) => {
      const table = { locks: new Map(all.map((each) => [each, undefined])) };
      const { locks, more } = listLocks(table as never, prefix, after, limit);
      const expected = all.filter((each) => each > after && each.startsWith(prefix)).sort((a, b) => (a < b ? -1 : 1));
      assert.deepEqual([locks.map((lock) => lock.name), more], [expected.slice(0, limit), expected.length > limit]);
    }),
  );
});
