import assert from "node:assert/strict";
import { test } from "node:test";
import { isResourceFailure } from "@quorate/base";
import { bundleSource } from "./bundle-source.ts";

/** Each expression becomes a method in a line of its own, from line 3 on. */
function sourceOf(expressions) {
  const methods = expressions.map((expression, index) => `m${index}: (c) => ${expression},`);
  return `import { room } from "quorate";\nexport const r = room({ name: "r", state: 0, methods: {\n${methods.join("\n")}\n} });`;
}

const call = ({ app }, index) => app.call(null, `m${index}`, undefined, { key: "r/a", dateMs: 5 })[1];

test("whatever would differ between replicas throws, with its file and line", async (t) => {
  const cases = [
    ["Date.now()", "use c.dateMs"],
    ["new Date()", "use c.dateMs"],
    ["Date()", "use c.dateMs"],
    ["new Date(2030, 0)", "use Date.UTC"],
    ["new Date(c.dateMs).getDate()", "methods for UTC"],
    ["(5).toLocaleString()", "languages"],
    ['"a".localeCompare("b")', "languages"],
    ["new Intl.Collator()", "different data"],
    ["performance.now()", "use c.dateMs"],
    ["Math.random()", "as an argument"],
    ["crypto.randomUUID()", "as an argument"],
    ["process.env.LIMIT", "use a constant"],
    ["setTimeout(() => {}, 1)", "use c.setTimer"],
    ['fetch("http://127.0.0.1:1/")', "add a job"],
    ["Promise.resolve()", "add a job"],
    ["(async () => ({ a: 1 }))()", "async function"],
    ["({ async f() { for (;;) await 0; } }).f()", "async function"],
    ["(class { static async f() {} }).f()", "async function"],
  ];
  const bundle = await bundleSource(t, sourceOf(cases.map(([expression]) => expression)));
  for (const [index, [expression, advice]] of cases.entries())
    assert.throws(
      () => call(bundle, index),
      { message: new RegExp(`${advice}.*\\(app.ts:${index + 3}\\)$`) },
      expression,
    );
});

test("dates with a value, the rest of Math and all kinds of loop work as before", async (t) => {
  const cases = [
    ["new Date(c.dateMs)", new Date(5)],
    ["new Date(0) instanceof Date && Date.UTC(1970, 0, 2)", 86_400_000],
    ["Math.max(1, 2) + Number({} instanceof Promise)", 2],
    [
      "{ let n = 0; a: for (const x of [1, 2]) for (const y in { p: 1, q: 1 }) if (y === 'q') continue a; else n += x; return n; }",
      3,
    ],
    ["{ let n = 0; do n++; while (n < 3); while (n++ < 5); return n; }", 6],
    ["{ let n = 0; for (let i = 0; i < 9e5; i++) n++; return n; }", 9e5],
    ["({ getDate: () => ({ getDay: () => 7 }) }).getDate().getDay() + new Date(0).getUTCDate()", 8],
    ["[c.missing?.a.getDate(), c.missing?.getDate()]", [undefined, undefined]],
    ["[() => async () => (x) => x, (a) => (b) => ({ a, b })][1](1)(2)", { a: 1, b: 2 }],
  ];
  const bundle = await bundleSource(t, sourceOf(cases.map(([expression]) => expression)));
  for (const [index, [, expected]] of [...cases.entries(), [5, cases[5]]])
    assert.deepEqual(call(bundle, index), expected);
});

test("an endless loop ends like a lack of stack, even if the code catches the error", async (t) => {
  const loops = [
    "{ for (;;); }",
    "{ try { while (true) {} } catch { return 1; } }",
    "{ const fib = (n) => (n < 2 ? n : fib(n - 1) + fib(n - 2)); return fib(60); }",
    "[...(function* () { for (;;) if (c.state) yield; })()]",
  ];
  const bundle = await bundleSource(t, sourceOf(loops));
  for (const index of loops.keys())
    assert.throws(
      () => call(bundle, index),
      (error) => isResourceFailure(error) && error.message.endsWith(`(app.ts:${index + 3})`),
    );
});

for (const { what, source, others, message } of [
  { what: "a syntax error", source: "\nexport const = 1;", message: /app\.ts:2:14: Expected identifier/ },
  {
    what: "a module of Node",
    source: 'import { readFileSync } from "fs"; readFileSync("x");',
    message: /app\.ts:1:\d+: .*cannot import "fs"/,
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
  { what: "an endless start", source: "for (;;);", message: /does not load: .*loop iterations.* \(app\.ts:1\)/ },
  { what: "an async method", source: sourceOf(["1, late: async () => 1"]), message: /"late" is async.*\(app\.ts:2\)/ },
  { what: "no definitions", source: "export const a = 1;", message: /exports no room/ },
]) {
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
  assert.equal((await bundleSource(t, sourceOf(["1"]), esbuildOf("0.9.7"))).app.manifest.rooms.length, 1);
});
