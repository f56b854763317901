import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { findFailure } from "quorate/sim";
import { writeProject } from "./project.ts";

async function run(entry) {
  const printed = [];
  const options = { faults: [], seeds: 1, nodes: 0, shrinkSeconds: 0, print: (text) => printed.push(text) };
  const { failure } = await findFailure({ ...options, processes: { web: { entry } } });
  return { witness: failure?.witness, warnings: printed.filter((text) => text.includes("warning")) };
}

for (const module of ["commonjs", "esnext"])
  test(`decorators get the types of parameters from a tsconfig.json for ${module}`, async (t) => {
    const compilerOptions = { module, experimentalDecorators: true, emitDecoratorMetadata: true, noEmit: true };
    const entry = writeProject(t, {
      "src/main.ts": `import { Store, Id, Settings } from "./store";
        let names;
        const Reflect = { metadata: (_key, types) => () => void (names = types.map((type) => type.name)) };
        globalThis.Reflect = Reflect;
        @((_target) => {}) class Shop { constructor(store: Store, id: Id, settings: Settings) {} }
        throw new Error(String(names));`,
      "src/store.ts": "export class Store {} export type Id = string; export interface Settings {}",
      "base.json": JSON.stringify({ compilerOptions }),
      "tsconfig.json": JSON.stringify({ extends: "./base.json" }),
    });
    assert.match((await run(entry)).witness, /Store,String,Object\n.*main\.ts:6/u);
    rmSync(new URL("../node_modules/typescript", entry));
    await assert.rejects(run(entry), { code: "BAD_OPTION", message: /no metadata .* typescript is not installed/u });
  });

test("decorators that want no metadata need no tsc", async (t) => {
  const entry = writeProject(t, {
    "main.ts": `@((_target) => {}) class Shop {}`,
    "tsconfig.json": JSON.stringify({ compilerOptions: { experimentalDecorators: true } }),
  });
  rmSync(new URL("node_modules/typescript", entry));
  assert.equal((await run(entry)).witness, undefined);
});

test("hooks on require see and change what they do in Node, and do not reach the test", async (t) => {
  const entry = writeProject(t, {
    "main.cjs": `const Module = require("module"), { basename } = require("path"), seen = [];
      const { _load, _resolveFilename, prototype: { require: plain } } = Module;
      Module._resolveFilename = (name, ...rest) => _resolveFilename.call(Module, name.replace("@app", __dirname), ...rest);
      Module._load = (name, ...rest) => (name === "fake" ? "a fake" : _load.call(Module, name, ...rest));
      Module.prototype.require = function (name) { seen.push([name, basename(this.filename)]); return plain.call(this, name); };
      require.extensions[".yaml"] = () => {};
      const loaded = [require("@app/store.cjs"), basename(require.resolve("@app/store.cjs")), typeof require("fs").open];
      throw new Error(JSON.stringify([loaded, seen]));`,
    "store.cjs": `module.exports = require("fake");`,
  });
  const { stderr } = spawnSync(process.execPath, [fileURLToPath(entry)], { encoding: "utf8" });
  const { witness, warnings } = await run(entry);
  const thrown = /Error: (\[\["a fake".*)/u;
  assert.deepEqual([thrown.exec(witness)?.[1], warnings], [thrown.exec(stderr)[1], []]);
  assert.throws(() => createRequire(entry)("fake"), { code: "MODULE_NOT_FOUND" });
});

test("a hook that the simulator cannot follow fails the run, even if the process catches the error", async (t) => {
  for (const { code, witness } of [
    { code: `require("module").register("./hooks.mjs")`, witness: /calls module\.register at main\.cjs:1/u },
    { code: `require("module").registerHooks({})`, witness: /calls module\.registerHooks at main\.cjs:1/u },
    { code: `require.extensions[".yaml"] = () => {}; require("./a.yaml")`, witness: /a\.yaml through a hook/u },
  ]) {
    const entry = writeProject(t, { "main.cjs": `try { ${code} } catch {}`, "a.yaml": "a: 1" });
    assert.match((await run(entry)).witness, witness);
  }
});
