import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { mainOfModule } from "../../../../sim/src/simulate/modules/process-module.ts";
import { withSourcePlaces } from "../../../../sim/src/simulate/platform/source-maps.ts";
import { Sources } from "../../../../sim/src/simulate/modules/sources.ts";
import { writeProject } from "./project.ts";

type Files = Readonly<Record<string, string>>;

/** Returns a function that runs one life, whose `main` gets a function to which it tells its result. */
function livesOf(url: URL, warn: (text: string) => void = assert.fail): () => Promise<unknown> {
  const main = mainOfModule(new Sources(warn), "worker", url);
  return async () => {
    let told: unknown;
    await main((value: unknown) => (told = value));
    return told;
  };
}

/** The test runner would replace the properties of the literal text with the place of this file. */
const META = "import.meta";
const COUNTER = "export let count = 0; export function add() { return ++count; }";

/** Node can run these, so it says what is right. */
const AS_IN_NODE: Readonly<Record<string, Files>> = {
  "bindings are live, also through namespaces and exports of exports": {
    "main.mjs": `import { count, add } from "./counter.mjs"; import * as all from "./all.mjs"; import { "a b" as odd } from "./all.mjs";
      export default (tell) => { add(); all.inner.add(); tell([count, all.count, all.again, odd, "old" in all, "default" in all]); };`,
    "all.mjs": `export * from "./counter.mjs"; export * as inner from "./counter.mjs"; export * from "./old.cjs";
      export { count as again, count as "a b" } from "./counter.mjs";`,
    "old.cjs": "exports.old = 1;",
    "counter.mjs": `${COUNTER} export default 1;`,
  },
  "in a cycle, functions are hoisted and constants are not": {
    "main.mjs": `import { seen } from "./b.mjs"; export function early() { return 1; } export const late = 2; export default (tell) => tell(seen);`,
    "b.mjs": `import { early, late } from "./main.mjs"; export const seen = [early()]; try { late; } catch (error) { seen.push(error.name); }`,
  },
  "only the importers of a top-level await wait for it, also in a cycle": {
    "main.mjs": `import { order } from "./order.mjs"; import "./slow.mjs"; import "./quick.mjs"; order.push("main"); export default (tell) => tell(order);`,
    "slow.mjs": `import { order } from "./order.mjs"; import "./main.mjs"; order.push("slow begins"); await (order.length, new Promise(setImmediate)); order.push("slow ends");`,
    "quick.mjs": `import { order } from "./order.mjs"; order.push("quick"); export const later = async () => await 1;`,
    "order.mjs": "export const order = [];",
  },
  "a file has one instance, whether it is imported, required or named by a computed text": {
    "main.mjs": `import { createRequire } from "node:module"; import { add } from "./counter.mjs"; import old from "./old.cjs";
      const require = createRequire(${META}.url);
      export default async (tell) => tell([add(), (await import(await Promise.resolve("./counter" + ".mjs"))).add(), require("./counter.mjs").add(),
        (await import(new URL("./counter.mjs", ${META}.url))).add(), await old.add(), require("./old" + ".cjs") === old]);`,
    "old.cjs": `exports.add = async () => (await import("./counter.mjs")).add();`,
    "counter.mjs": COUNTER,
  },
  "CommonJS has its cycles, its cache, JSON and optional dependencies": {
    "main.cjs": `#!/usr/bin/env node
      exports.early = 1; const seen = require("./b"); const data = require("./data"); data.list.push(1);
      delete require.cache[require.resolve("./data.json")];
      let code; try { require("not-installed"); } catch (error) { code = error.code; }
      module.exports = (tell) => tell([seen, data, require("./data.json"), code, require.main === module, this === exports]); // no line break`,
    "b.js": `module.exports = { ...require("./main.cjs") }; return;`,
    "data.json": `{ "list": [] }`,
  },
  "a module that deletes itself from the cache runs for each require, and once for all imports": {
    "main.mjs": `import first from "./fresh.cjs"; import { again } from "./other.mjs"; import required from "./old.cjs";
      export default (tell) => tell([first.name, again === first, required.map((each) => each.name), new Set([first, ...required]).size]);`,
    "other.mjs": `export { default as again } from "./fresh.cjs";`,
    "old.cjs": `module.exports = [require("./fresh.cjs"), require("./fresh.cjs")];`,
    "fresh.cjs": `delete require.cache[__filename]; module.exports = class Fresh {};`,
  },
  "each file knows its own place": {
    "main.mjs": `import { meta } from "./a/meta.mjs"; import old from "./b/old.cjs"; export default (tell) => tell([meta, old, ${META}.url]);`,
    "a/meta.mjs": `export const meta = [${META}.url, ${META}.dirname, ${META}.filename, ${META}.resolve("./x.txt"), ${META}.resolve("zod")];`,
    "b/old.cjs": "module.exports = [__dirname, __filename];",
  },
  "a package has one entry for import and one for require, and none for bundlers": {
    "main.mjs": `import dual from "dual"; import old from "./old.cjs"; import own from "#own"; import marked from "./marked.cjs"; export default (tell) => tell([dual, old, own, marked]);`,
    "old.cjs": `module.exports = require("dual");`,
    "marked.cjs": `exports.__esModule = true; exports.default = 1;`,
    "package.json": `{ "imports": { "#own": "./old.cjs" } }`,
    "node_modules/dual/package.json": `{ "exports": { "module": "./none.js", "import": "./a.mjs", "require": "./b.js" } }`,
    "node_modules/dual/a.mjs": `export default "imported";`,
    "node_modules/dual/b.js": `module.exports = "required";`,
  },
  "a package needs neither a main file nor its ending": {
    "main.mjs": `import a from "a"; import b from "b"; import c from "c"; export default (tell) => tell([a, b, c]);`,
    "node_modules/a/package.json": "{}",
    "node_modules/a/index.js": `module.exports = [module.paths, require("module").Module === module.constructor];`,
    "node_modules/b/package.json": `{ "main": "./lib" }`,
    "node_modules/b/lib/index.js": "module.exports = 2;",
    "node_modules/c/package.json": `{ "exports": { "module-sync": "./c.mjs" } }`,
    "node_modules/c/c.mjs": "export default [typeof require, typeof module];",
  },
  "each kind of declaration hides an import, and only in its scope": {
    "main.mjs": `import { count as a } from "./counter.mjs"; const seen = [{ a }, { a: 1 }.a, { [a]: 1 }];
      { let a = 1; seen.push(a); } for (const a of [2]) seen.push(a); try { throw [3]; } catch ([a]) { seen.push(a); }
      switch (a) { case 0: const a = 4; seen.push(a); } a: for (;;) break a; { seen.push(a()); function a() { return 5; } }
      seen.push(((b = a) => { { var a = 6; } return [a, b]; })(), (({ b = a, ...c }) => b)({}), (function a() { return typeof a; })());
      seen.push(class a { static a = typeof a; }.a, class { static { var a = 7; } static b = a; }.b, a);
      export default (tell) => tell(seen);`,
    "counter.mjs": COUNTER,
  },
  "imports are called, constructed and exported in any syntax": {
    "main.mjs": `let seen = []
      import A, * as all from "./a.mjs"
      [1].map(String)
      import b, { self } from "./b.mjs"; import c from "./c.mjs"
      self()
      try { ({ c } = {}) } catch (error) { seen.push(error.name) }
      export default (tell) => tell([seen, new A().x, new all.default().x, A.name, b.name, b(), self(), self\`\`, c, { ...all, default: 0 }])`,
    "a.mjs": "export default class { x = 1 }\n[1].map(String); export const { y, z: [w = 2] } = { y: 1, z: [] }",
    "b.mjs": "export default function /* ( */ (\nx = 3) { return x }export function self() { return this }",
    "c.mjs": "export default (1, 2)",
  },
  "a query names another instance, and a URL may hold the code": {
    "main.mjs": `import { add } from "./counter.mjs"; import { count } from "./counter.mjs?2";
      import text from "data:text/javascript,export { sep as default } from 'node:path'"; export default (tell) => tell([add(), count, text]);`,
    "counter.mjs": COUNTER,
  },
  "a variable that is not declared throws, unless with or eval supplies it": {
    "main.cjs": `const seen = [typeof absent]; with ({ absent: 1 }) seen.push(absent); (function () { eval("var absent = 2"); seen.push(absent); })();
      for (const use of [() => absent, () => { "use strict"; absent = 1; }]) try { use(); } catch (error) { seen.push(String(error)); }
      module.exports = (tell) => tell(seen);`,
  },
  "text that looks like an import stays text": {
    "main.mjs":
      'const text = `\nimport a from "b";\nexport {\n  c\n};\nimport("d") import.meta`; export default (tell) => tell([text, String.raw`\\n\nexport {};`, { import: (x) => x }.import(1)]);',
  },
  "a module that has thrown throws the same error again": {
    "main.mjs": `const load = (name) => import(name).catch((error) => error);
      export default async (tell) => tell([await load("./bad.mjs") === await load("./bad.mjs"), (await load("./late.mjs")).message, (await load("./none.mjs")).code]);`,
    "bad.mjs": `throw new Error("bad");`,
    "late.mjs": `await 1; throw new Error("late");`,
  },
};

for (const [what, files] of Object.entries(AS_IN_NODE)) {
  test(`in each life, as in Node: ${what}`, async (t) => {
    const url = writeProject(t, files);
    const live = livesOf(url);
    const lives = [await live(), await live()];
    const { default: main } = (await import(url.href)) as { default: (tell: (value: unknown) => void) => unknown };
    let expected: unknown;
    await main((value) => (expected = value));
    assert.ok(Array.isArray(expected));
    assert.deepEqual(lives, [expected, expected]);
  });
}

async function assertLives(t: TestContext, files: Files, expected: unknown): Promise<void> {
  const live = livesOf(writeProject(t, files));
  assert.deepEqual([await live(), await live()], [expected, expected]);
}

test("TypeScript follows its tsconfig.json, and may be written for CommonJS", async (t) => {
  const files = {
    "src/main.ts": `import { add, Kind, type Shape } from "@lib/index"; import marked from "./marked.js"; import data from "./data.json";
      import old = require("./old.cts");
      const named = (_target: object, name: string) => void names.push(name); const names: string[] = [];
      class Service { @named run(): Shape { return add(); } }
      if (require.main === module) throw new Error("it is not the main module");
      export default (tell: Function) => tell([new Service().run(), Kind.B, names, marked, data, old, __dirname.slice(-3)]);`,
    "src/lib/index.ts": `export * from "./counter.js"; export { Shape } from "./shape"; export enum Kind { A, B }`,
    "src/lib/counter.ts": COUNTER,
    "src/lib/shape.ts": "export type Shape = number;",
    "src/marked.js": `exports.__esModule = true; exports.default = "marked";`,
    "src/old.cts": `export = require("@lib/counter").add() as number;`,
    "src/data.json": "[1]",
    "tsconfig.json": `{ "compilerOptions": { "experimentalDecorators": true, "paths": { "@lib/*": ["./src/lib/*"] } } }`,
  };
  await assertLives(t, files, [2, 1, ["run"], "marked", [1], 1, "src"]);
});

test("libraries work, and forget what an earlier life has done to them", async (t) => {
  const main = `import _ from "lodash"; import pino from "pino"; import { z } from "zod"; import { addDays } from "date-fns/addDays";
    const lines = []; const log = pino({ base: null, timestamp: false }, { write: (line) => lines.push(line) });
    const before = z.string().safeParse(1).error.issues[0].message; z.config({ customError: () => "changed" });
    export default (tell) => { log.info("up"); tell([_.uniqueId(), lines, before === "changed", z.object({ a: z.number() }).parse({ a: 1 }), +addDays(0, 1)]); };`;
  await assertLives(t, { "main.mjs": main }, ["1", ['{"level":30,"msg":"up"}\n'], false, { a: 1 }, 86_400_000]);
});

test("a life has its own globals and listeners, and sees the globals of the test", async (t) => {
  const database: string[] = [];
  Object.assign(globalThis, { testDatabase: database });
  t.after(() => Reflect.deleteProperty(globalThis, "testDatabase"));
  const listeners = process.listenerCount("SIGTERM");
  const files = {
    "main.mjs": `import imported from "node:process"; import "./old.cjs";
      globalThis.starts = (globalThis.starts ?? 0) + 1; starts += 1;
      process.on("SIGTERM", () => {}).once("SIGTERM", () => {}); globalThis.testDatabase.push("row");
      export default (tell) => tell([global.starts, imported.listenerCount("SIGTERM"), process.cwd(), typeof globalThis.crypto.randomUUID()]);`,
    "old.cjs": "global.starts = (global.starts ?? 0) + 10;",
  };
  await assertLives(t, files, [12, 2, process.cwd(), "string"]);
  assert.deepEqual(database, ["row", "row"]);
  assert.ok(!("starts" in globalThis));
  assert.equal(process.listenerCount("SIGTERM"), listeners);
});

test("a built-in global that a life replaces changes for all its modules, and for nobody else", async (t) => {
  const files = {
    "main.cjs": `const seen = [parseInt("1")]; require("./polyfill.cjs"); module.exports = (tell) => tell([...seen, parseInt(), isNaN()]);`,
    "polyfill.cjs": "globalThis.parseInt = () => 2; isNaN = () => 3;",
  };
  await assertLives(t, files, [1, 2, 3]);
});

test("a native addon is shared with a warning", async (t) => {
  const url = writeProject(t, {
    "main.cjs": `module.exports = (tell) => { try { require("./addon.node"); } catch (error) { tell(error.code); } };`,
    "addon.node": "not a library",
  });
  const warnings: string[] = [];
  assert.equal(await livesOf(url, (text) => warnings.push(text))(), "ERR_DLOPEN_FAILED");
  assert.match(warnings.join(), /addon\.node cannot be loaded anew, so all processes and runs share its state/u);
});

test("a stack names the lines of the source files", async (t) => {
  const url = writeProject(t, {
    "main.ts": `import old from "./old.cjs";\ninterface Unused {\n}\n\n// A comment.\nexport default () =>\n  old(() => {\n\n throw new Error("here"); });`,
    "old.cjs": `\n\nmodule.exports = (run) => run();`,
  });
  const { stack } = (await livesOf(url)().catch((error: unknown) => error)) as Error;
  assert.deepEqual(withSourcePlaces(stack!).match(/(?:main\.ts|old\.cjs):\d+/gu), [
    "main.ts:9",
    "old.cjs:3",
    "main.ts:7",
  ]);
});

const MAIN = "export default () => {};";
const MISTAKES: readonly { readonly files: Files; readonly says: RegExp }[] = [
  { files: { "main.ts": "export const main = () => {};" }, says: /main\.ts has no default export/u },
  { files: { "main.ts": `import "./b.ts"; ${MAIN}`, "b.ts": "\nconst = 1;" }, says: /b\.ts:2:7: Expected identifier/u },
  { files: { "main.cjs": "\n\nmodule.exports = (;" }, says: /main\.cjs:3:19: Unexpected ";"/u },
  { files: { "main.mjs": `import "./b.json"; ${MAIN}`, "b.json": "{\n,}" }, says: /b\.json:2:1: /u },
  {
    files: { "main.mjs": `import "absent"; ${MAIN}` },
    says: /Cannot find module 'absent', which .*main\.mjs imports$/u,
  },
  {
    files: { "main.mjs": `import { sub } from "./b.mjs"; export default sub.x;`, "b.mjs": COUNTER },
    says: /main\.mjs imports "sub" from "\.\/b\.mjs", which has no such export/u,
  },
  {
    files: { "main.mjs": `import "quorate"; ${MAIN}`, "node_modules/quorate/index.js": "" },
    says: /the test uses another copy of Quorate/u,
  },
];

test("a module that cannot be loaded is refused before any run, with the place of the mistake", (t) => {
  for (const { files, says } of MISTAKES)
    assert.throws(() => livesOf(writeProject(t, files)), { code: "BAD_OPTION", message: says });
  assert.throws(() => livesOf(new URL("./absent.ts", import.meta.url)), { message: /there is no file .*absent\.ts/u });
  assert.throws(() => livesOf(new URL("data:text/javascript,")), { message: /is not the URL of a file/u });
});

test("a default export that is not a function is refused", async (t) => {
  await assert.rejects(livesOf(writeProject(t, { "main.cjs": "exports.main = () => {};" }))(), {
    code: "BAD_OPTION",
    message: /the default export of .*main\.cjs must be the function main\(tools\) of the process "worker"/u,
  });
});
