import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_ABRIDGED } from "../abridged.ts";
import { compilePrograms } from "./programs.ts";
import { packageOf, RECENT_RELEASES, RELEASES, ROOT, withoutHistory } from "./releases.ts";

test("TypeScript programs that were written against earlier releases compile", () => {
  assert.deepEqual(compilePrograms(RELEASES, ROOT), [0, ""]);
});

for (const commit of IS_ABRIDGED ? RECENT_RELEASES : RELEASES) {
  test(`the program for ${commit} compiles against that release`, { skip: withoutHistory(commit) }, () => {
    assert.deepEqual(compilePrograms([commit], packageOf(commit)), [0, ""]);
  });
}
