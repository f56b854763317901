import assert from "node:assert/strict";
import { test } from "node:test";
import { compilePrograms } from "./programs.ts";
import { FIRST_RELEASE, LAST_RELEASE, packageOf, withoutHistory } from "./releases.ts";

for (const commit of [FIRST_RELEASE, LAST_RELEASE] as const) {
  test(`the program for ${commit} compiles against that release`, { skip: withoutHistory(commit) }, () => {
    assert.deepEqual(compilePrograms([commit], packageOf(commit)), [0, ""]);
  });
}
