import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import * as fc from "fast-check";

import { escapeControls, escapeControlsInLines, shellWord } from "../../packages/io/src/internal.ts";

test("control characters are escaped, and other text stays", () => {
  assert.equal(escapeControls("ä😀\\\u001B[31m\n\t\u009B\u202E\0"), String.raw`ä😀\\u001b[31m\n\t\u009b\u202e\u0000`);
  assert.equal(escapeControlsInLines("a\r\n\tb\u001B"), "a\\r\n\tb\\u001b");
});

test("a shell reads each quoted word as it was", async () => {
  const unit = fc.constantFrom(..."a1 '\"\\$`*~=#;&|(){}!\n\t\u001B\u009Bä".split(""));
  const words = await fc.sample(fc.string({ unit }), { seed: 1, numRuns: 300 });
  const quoted = words.map((word) => shellWord(word, "linux")).join(" ");
  assert.equal(escapeControls(quoted), quoted);
  const printed = execFileSync("bash", ["-c", `printf '%s\\0' ${quoted}`], { encoding: "utf8" });
  assert.deepEqual(printed.split("\0").slice(0, -1), words);
  assert.equal(shellWord("1=127.0.0.1:7401,2=a/b", "linux"), "1=127.0.0.1:7401,2=a/b");
  assert.equal(shellWord("C:\\My Data", "win32"), '"C:\\My Data"');
});
