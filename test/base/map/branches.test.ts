import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { branchOf, findChild, removeChild, Split, splitChild } from "../../../packages/base/src/map/branches.ts";

/** Few letters, so that keys often share an abbreviation, or differ from its padding only in length. */
const ending = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 6 });
const anyKey = fc
  .tuple(fc.constantFrom("", "s", "stem", "stem", "stem\0\0\0\0"), ending)
  .map((parts) => parts.join(""));

test("a branch finds the child that a comparison with each fence finds, while fences come and go", async () => {
  // So few fences often have a common prefix.
  const anyFirstFences = fc.uniqueArray(anyKey, { maxLength: 3 });
  const anyChange = fc.oneof({ arbitrary: anyKey, weight: 2 }, fc.nat());
  await fc.assert(
    fc.property(anyFirstFences, fc.array(anyChange, { maxLength: 30 }), fc.array(anyKey), (first, changes, keys) => {
      let branch = branchOf(first.toSorted(), ["block", ...first.map(() => "block")]);
      const countUpTo = (key: string): number => branch.fences.filter((fence) => fence <= key).length;
      for (const change of changes) {
        if (typeof change === "number") {
          if (branch.children.length > 1) branch = removeChild(branch, change % branch.children.length);
        } else if (!branch.fences.includes(change))
          branch = splitChild(branch, countUpTo(change), new Split([change], ["block", "block"]));
        const neighbours = branch.fences.flatMap((fence) => [fence.slice(0, -1), fence, `${fence}\0`]);
        for (const key of [...keys, ...neighbours]) assert.equal(findChild(branch, key), countUpTo(key));
      }
    }),
    { seed: 1, numRuns: 200 },
  );
});
