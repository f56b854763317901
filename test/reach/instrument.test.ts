import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { instrument } from "./instrument.ts";

test("instrumented code has the same result, and marks the functions that ran", () => {
  const source =
    "// é\nconst make = (a) => (b) => ({ sum: a + b });\nclass C { used() { return make(1)(2); } unused() {} }\nnew C().used().sum";
  const { code, functions } = instrument("a.ts", source, 0);
  const ran = [];
  assert.equal(runInNewContext(code, { ran }), 3);
  assert.deepEqual(
    functions.map(({ line, name }, index) => `${line} ${name} ${ran[index] ?? 0}`),
    ["2 make 1", "2  1", "3 used 1", "3 unused 0"],
  );
});
