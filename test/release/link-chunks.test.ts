import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { linkChunks } from "../../release/link-chunks.ts";

test("a chunk gets and exports plain values, under their other names too", () => {
  const text = `import { one, two as second } from "./chunk-A1.js"; /* → */ var sum = one + second; export { sum as three };`;
  const module = { exports: {} };
  runInNewContext(linkChunks("dist/chunks/chunk-B2.js", text), { module, require: () => ({ one: 1, two: 2 }) });
  assert.equal(Object.getOwnPropertyDescriptor(module.exports, "three")?.value, 3);
});

test("the exports of an entry and the imports of libraries are left to esbuild", () => {
  const text = `import { join } from "node:path";\nexport { join };`;
  assert.equal(linkChunks("dist/index.js", text), text);
});

test("the build fails if a chunk changes a variable that it exports", () => {
  for (const change of ["count++", "count += 1"]) {
    const text = `var count = 0; function add() { ${change}; } export { add, count };`;
    assert.throws(() => linkChunks("dist/chunks/chunk-B2.js", text), /"count" is exported and changes/u);
  }
});
