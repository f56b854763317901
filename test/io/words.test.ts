import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import fc from "fast-check";

import { durationMs, escapeControls, escapeControlsInLines, shellWord } from "../../packages/io/src/internal.ts";

test("durations are read as people write them, or not at all", () => {
  const read = {
    "30": 30,
    "0": 0,
    "1.1s": 1_100,
    "0.1ms": 1,
    "30 S": 30_000,
    "5min": 300_000,
    "1h30m": 5_400_000,
    " 1 hour 30 minutes\r": 5_400_000,
    "7D": 604_800_000,
  };
  for (const [text, ms] of Object.entries(read)) assert.equal(durationMs(text), ms, text);
  for (const text of ["", "s", "-1s", "1h30", "1m30m", "1,5h", "1.2.3", "1e3", "1mo", "1s!", "9".repeat(20)]) {
    assert.equal(durationMs(text), null, text);
  }
});

test("control characters are escaped, and other text stays", () => {
  assert.equal(escapeControls("ä😀\\\u001B[31m\n\t\u009B\u202E\0"), String.raw`ä😀\\u001b[31m\n\t\u009b\u202e\u0000`);
  assert.equal(escapeControlsInLines("a\r\n\tb\u001B"), "a\\r\n\tb\\u001b");
});

test("a shell reads each quoted word as it was", () => {
  const unit = fc.constantFrom(..."a1 '\"\\$`*~=#;&|(){}!\n\t\u001B\u009Bä".split(""));
  const words = fc.sample(fc.string({ unit }), { seed: 1, numRuns: 300 });
  const quoted = words.map((word) => shellWord(word, "linux")).join(" ");
  assert.equal(escapeControls(quoted), quoted);
  const printed = execFileSync("bash", ["-c", `printf '%s\\0' ${quoted}`], { encoding: "utf8" });
  assert.deepEqual(printed.split("\0").slice(0, -1), words);
  assert.equal(shellWord("1=127.0.0.1:7401,2=a/b", "linux"), "1=127.0.0.1:7401,2=a/b");
  assert.equal(shellWord("C:\\My Data", "win32"), '"C:\\My Data"');
});
