import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../../abridged.ts";
import { bundleSource, sourceOf } from "./bundle-source.ts";
import { runBundle } from "./real-runner.ts";

test("files with unusual text are bundled with their meaning", async (t) => {
  const others = {
    "words.ts": `// const ghost = 1; let this: that; var await = 2; const Item = 3; let module: 4
      import { Item } from "./types.ts";
      import type { Other } from "./types.ts";
      declare const absent: Item;
      const enum Size { Small = 1 }
      function local(): Other { const Other = 1, process = 2; let async = 3; return Other + process + async; }
      export const words = ["const x = 1", \`let y: \${Size.Small}\`, local()]; // No line break follows.`,
    "types.ts": "export interface Item {}\nexport type Other = number;",
    "common.cjs":
      "#!/usr/bin/env node\nvar exports = module.exports = { list: [1] };\nif (exports) return;\nconst late = {};",
    "data.json": '{ "text": "const z = 1" }',
  };
  const imports = `import { words } from "./words.ts"; import common from "./common.cjs"; import data from "./data.json";`;
  const app = runBundle(t, await bundleSource(t, sourceOf(["[words, common, data]"], "state: 0", imports), others));
  assert.deepEqual(await app.call("r/a", "m0"), [
    ["const x = 1", "let y: 1", 6],
    { list: [1] },
    { text: "const z = 1" },
  ]);
});

const MISTAKES = [
  { what: "a syntax error", source: "\nexport const = 1;", message: /app\.ts:2:14: Expected identifier/ },
  {
    what: "a module of Node",
    source: 'import { readFileSync } from "fs"; readFileSync("x");',
    message: /app\.ts:1:\d+: .*cannot import "fs"/,
  },
  {
    what: "a PersistentMap",
    source: 'import { PersistentMap } from "quorate"; PersistentMap.empty();',
    message: /app\.ts:1:10: A deployed room cannot hold a PersistentMap.*use a table/,
  },
  {
    what: "a client",
    source: 'import { connect } from "quorate"; connect([]);',
    message: /app\.ts:1:10: .*Move the code that needs "connect"/,
  },
  {
    what: "a dynamic import",
    source: 'export const f = () => import("./app.ts");',
    message: /app\.ts:1:\d+: .*static import/,
  },
  {
    what: "an error in another file",
    source: 'import "./rules.ts";',
    others: { "rules.ts": '\n\nthrow new Error("boom");' },
    message: /does not load: .*boom \(rules\.ts:3\)/,
  },
  {
    what: "an exit at its start",
    source: "\nprocess.exit(0);",
    message: /does not load: .*process\.exit.* \(app\.ts:2\)/,
  },
  {
    what: "the clock in its state",
    source: sourceOf(["1"], "state: () => ({ at: Date.now() })"),
    message: /does not load: .*cannot use the clock.* \(app\.ts:2\)/,
  },
  {
    what: "the clock of Temporal in its state",
    source: sourceOf(["1"], "state: () => ({ year: Temporal.Now.plainDateISO().year })"),
    message: /does not load: .*cannot use the clock.* \(app\.ts:2\)/,
  },
  {
    what: "the clock in a constant of its state",
    source: sourceOf(["1"], "state: { year: YEAR }", "const YEAR = new Date().getFullYear();"),
    message: /does not load: .*new room "r" depends on the clock/,
  },
  { what: "an async method", source: sourceOf(["1, late: async () => 1"]), message: /"late" is async.*\(app\.ts:2\)/ },
  { what: "no definitions", source: "export const a = 1;", message: /exports no room/ },
];

for (const { what, source, others, message } of sampleRows(MISTAKES, 3)) {
  test(`an application with ${what} is refused`, async (t) => {
    await assert.rejects(bundleSource(t, source, others), { code: "BAD_OPTION", message });
  });
}

test("one source gives one bundle, in whichever folder it is", async (t) => {
  const [one, other] = [await bundleSource(t, sourceOf(["1"])), await bundleSource(t, sourceOf(["1"]))];
  assert.equal(one.code, other.code);
});

const esbuildOf = (version) => ({
  "node_modules/esbuild/index.js": `exports.version = "${version}"; exports.build = () => { throw new Error("by ${version}"); };`,
});

test("the esbuild beside the file bundles it, unless it is too old and Quorate finds another", async (t) => {
  for (const version of ["0.24.2", "0.100.0", "1.0.0"])
    await assert.rejects(bundleSource(t, sourceOf(["1"]), esbuildOf(version)), {
      message: new RegExp(`by ${version}`),
    });
  assert.equal((await bundleSource(t, sourceOf(["1"]), esbuildOf("0.9.7"))).manifest.rooms.length, 1);
});
