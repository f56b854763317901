import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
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
    assert.match((await run(entry)).warnings.join(), /no metadata .* typescript is not installed/u);
  });

test("a hook of the module loader gets one warning, and does not reach the test", async (t) => {
  const entry = writeProject(t, {
    "main.cjs": `const Module = require("module");
      Module.register("./missing.mjs");
      Module._resolveFilename = Module.prototype.require = require.extensions[".yaml"] = () => {};`,
  });
  const { witness, warnings } = await run(entry);
  assert.equal(witness, undefined);
  assert.deepEqual(
    warnings.map((text) => /hooks into (\S+),/u.exec(text)[1]),
    ["module.register", "require.extensions", "Module.require", "Module._resolveFilename"],
  );
});
