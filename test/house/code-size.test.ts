import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FUNCTION_LINES_MAX, tooLong } from "./code-size.ts";
import { root, sourceFiles } from "./source-files.ts";

/** Folders with code that must be short. Tests may be longer: many are one long list of cases. */
const folders = ["packages", "sim", "bench", "examples", "release"];

test(`no function has more than ${FUNCTION_LINES_MAX} lines`, () => {
  const found: string[] = [];
  for (const folder of folders) {
    const files = sourceFiles(folder);
    assert.notEqual(files.length, 0, `${folder} has no source file`);
    for (const file of files) found.push(...tooLong(file, readFileSync(join(root, file), "utf8")));
  }
  assert.deepEqual(found, []);
});

test("a function with one line too many is found, whatever kind of function it is", () => {
  const body = (lines: number): string => `{\n${"  f();\n".repeat(lines - 2)}}`;
  for (const head of [
    "function g() ",
    "const g = () => ",
    "const g = function () ",
    "class C { g() ",
    "const g = { get h() ",
  ]) {
    const tail = /^class|get/u.test(head) ? " }" : "";
    const source = (lines: number): string => `let first;\n${head}${body(lines)}${tail}\n`;
    assert.deepEqual(tooLong("a.ts", source(FUNCTION_LINES_MAX)), [], head);
    assert.deepEqual(tooLong("a.ts", source(FUNCTION_LINES_MAX + 1)), ["a.ts:2: a function of 71 lines"], head);
  }
});
