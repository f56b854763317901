import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseSync } from "oxc-parser";
import { applyChange, changesOf } from "./changes.ts";

test("comparisons, increments, conditions, updates and checks are changed, but no assertion or message", () => {
  const source = "// é\nif (a < b + 1 && c) return; this.x = 0; map.delete(k); must(a > 0); log(`${a - 1}`);";
  const found = changesOf("a.ts", source).map(
    ({ start, end, replacement }) => `${source.slice(start, end)} → ${replacement}`,
  );
  assert.deepEqual(found, [
    "a < b + 1 && c → false",
    "a < b + 1 && c → a < b + 1",
    "a < b + 1 && c → c",
    "a < b + 1 → a <= b + 1",
    "b + 1 → b",
    "this.x = 0; → {}",
    "map.delete(k); → {}",
  ]);
});

test("each change of a real file parses", () => {
  const source = readFileSync(new URL("../../packages/log/src/replica/log-retention.ts", import.meta.url), "utf8");
  const changes = changesOf("a.ts", source);
  assert.ok(changes.length > 20);
  for (const change of changes) assert.deepEqual(parseSync("a.ts", applyChange(source, change)).errors, []);
});
