import assert from "node:assert/strict";
import { test } from "node:test";
import { compilePrograms } from "./programs.ts";
import { RELEASES, ROOT } from "./releases.ts";

test("TypeScript programs that were written against earlier releases compile", () => {
  assert.deepEqual(compilePrograms(RELEASES, ROOT), [0, ""]);
});
