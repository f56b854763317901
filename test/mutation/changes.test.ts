import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { parseSync } from "oxc-parser";
import { changesOf, withChanges } from "./changes.ts";
import { Switches } from "./switches.ts";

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
    "this.x = 0 → undefined",
    "map.delete(k) → undefined",
  ]);
});

const numbered = (source) => new Map(changesOf("a.ts", source).map((change, index) => [index + 1, change]));

test("a real file parses with all of its changes", () => {
  const source = readFileSync(
    new URL("../../packages/log/src/replica/context/log-retention.ts", import.meta.url),
    "utf8",
  );
  assert.ok(numbered(source).size > 20);
  assert.deepEqual(parseSync("a.ts", withChanges(source, numbered(source))).errors, []);
});

test("a change acts as its text does once it is on, and is noted wherever it would alter the result", () => {
  const source = "(() => { if (a < b + 1 && (c || a >= 2)) return 7; o.x = a - 1; return o.x; })()";
  const changes = numbered(source);
  for (const a of [0, 1, 2, 3])
    for (const c of [false, true]) {
      const run = (code, switches) => runInNewContext(code, { a, b: 2, c, o: {}, switches });
      const probes = new Switches();
      const original = run(source, null);
      assert.equal(run(withChanges(source, changes), probes), original);
      for (const [on, { start, end, replacement }] of changes) {
        const changed = run(`${source.slice(0, start)}(${replacement})${source.slice(end)}`, null);
        assert.equal(run(withChanges(source, changes), Object.assign(new Switches(), { on })), changed);
        if (changed !== original) assert.ok(probes.mattered.has(on), replacement);
        if (replacement === "a <= b + 1") assert.equal(probes.mattered.has(on), a === 3);
      }
    }
});
