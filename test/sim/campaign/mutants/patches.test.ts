import assert from "node:assert/strict";
import { test } from "node:test";
import { matchesOf, MUTANTS } from "@quorate/sim/mutants";

test("every anchor of every mutant stands exactly once in the sources, so that what it replaces is what it was written for", () => {
  const wrong = MUTANTS.flatMap(({ id, patches }) =>
    patches
      .filter((patch) => matchesOf(patch) !== 1)
      .map((patch) => `${id}: ${matchesOf(patch)} times in ${patch.file}: ${patch.anchor}`),
  );
  assert.deepEqual(wrong, []);
});

test("every mutant has a name of its own and a patch that changes something", () => {
  assert.equal(new Set(MUTANTS.map(({ id }) => id)).size, MUTANTS.length);
  for (const { id, patches } of MUTANTS) {
    assert.ok(patches.length > 0, id);
    for (const { anchor, replacement } of patches) assert.notEqual(anchor, replacement, id);
  }
});
