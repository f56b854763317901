import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleSource, sourceOf } from "./bundle-source.ts";
import { runBundle } from "./real-runner.ts";

const start = async (t, source, options = {}) => runBundle(t, await bundleSource(t, source), options);

/** Returns rooms as a release without migrations has stored them. */
async function storedRooms(t, states) {
  const app = await start(t, sourceOf(["void (c.state = input)"]));
  for (const [key, state] of Object.entries(states)) await app.call(key, "m0", state);
  return app.rooms;
}

test("a Date or typed array can be replaced, but not changed in place, in new, stored and migrated rooms", async (t) => {
  const initial = { at: new Date(0), deep: [new Uint8Array(2)], sums: new Float64Array(1) };
  const inPlace = ["c.state.at.setTime(5)", "c.state.deep[0][1]++", "void c.state.sums.fill(1)"];
  const fields = `state: { at: new Date(0), deep: [new Uint8Array(2)], sums: new Float64Array(1) }, migrations: { same: (old) => old }`;
  const rooms = await storedRooms(t, { "r/migrated": initial });
  const app = await start(t, sourceOf(["void (c.state.at = new Date(input))", ...inPlace], fields), { rooms });
  await app.call("r/stored", "m0", 0);
  for (const key of ["r/new", "r/stored", "r/migrated"]) {
    for (const [index, code] of inPlace.entries())
      await assert.rejects(app.call(key, `m${index + 1}`), { message: /^fault: .*change/ }, `${key}: ${code}`);
    assert.deepEqual(await app.read(key), initial, key);
    await app.call(key, "m0", 7);
    assert.deepEqual(await app.read(key), { ...initial, at: new Date(7) }, key);
  }
});

test("a constant that a method puts into its state carries nothing to another room", async (t) => {
  const constants = `const LIST = []; const NESTED = { cart: { items: ["bag"] } }; 
    const TAGS: Set<string> = new Set(), SECOND = [0], THIRD: number[] = [3];
    import defaults, { named } from "./defaults.json"; import unnamed from "./unnamed.ts";
    const { inner: [PART] } = { inner: [[4]] };`;
  const cases = [
    { put: "LIST", change: "push(input)", state: ["bob"] },
    { put: "NESTED.cart", change: "items.push(input)", state: { items: ["bag", "bob"] } },
    { put: "{ ...NESTED }", change: "cart.items.push(input)", state: { cart: { items: ["bag", "bob"] } } },
    { put: "TAGS", change: "add(input)", state: new Set(["bob"]) },
    { put: "SECOND", change: "push(input)", state: [0, "bob"] },
    { put: "THIRD", change: "push(input)", state: [3, "bob"] },
    { put: "PART", change: "push(input)", state: [4, "bob"] },
    { put: "named", change: "push(input)", state: [2, "bob"] },
    { put: "unnamed", change: "push(input)", state: [5, "bob"] },
    { put: "defaults.list", change: "push(input)", state: [1, "bob"] },
  ];
  const methods = cases.map(
    ({ put, change }) => `{ c.state.own = ${put}; c.state.own.${change}; if (input === "eve") refuse("no"); }`,
  );
  const source = sourceOf(methods, "state: { own: null }", constants);
  const files = { "defaults.json": '{ "list": [1], "named": [2] }', "unnamed.ts": "export default [5];" };
  const app = runBundle(t, await bundleSource(t, source, files));
  for (const [index, { put, state }] of cases.entries()) {
    await app.call("r/ann", `m${index}`, "ann");
    await assert.rejects(app.call("r/eve", `m${index}`, "eve"), { message: "refusal: no" });
    await app.call("r/bob", `m${index}`, "bob");
    assert.deepEqual(await app.read("r/bob"), { own: state }, put);
  }
});

const LARGE = JSON.stringify(Array.from({ length: 20 }, (_, index) => `unused ${index}`));

test("data that no room uses stays out of the bundle, and the constants beside it are still restored", async (t) => {
  const files = {
    "places.json": LARGE,
    "settings.json": `{ "limits": [1], "texts": ${LARGE} }`,
    "default.ts": `export default ${LARGE}; export const ONE = 1;`,
    "server only.ts": `export const ALL = ${LARGE};`,
    "node_modules/heavy/index.js": `export const data = ${LARGE};`,
    "compiled.js": `export const COMPILED = [2], REST = ${LARGE};\n//# sourceMappingURL=compiled.js.map`,
    "compiled.js.map": JSON.stringify({ version: 3, sources: ["compiled.ts"], names: [], mappings: "AAAA" }),
    "shared ü.ts": [
      `\uFEFFimport places from "./places.json"; import { data } from "heavy";`,
      `import { limits, texts } from "./settings.json";`,
      `export * from "./server only.ts";`,
      `const rows = ${LARGE};`,
      `/* 😀 */ export const NAMES = { data }, LIST = [3], later = () => [places, texts, rows];`,
      `export const pick = (places) => { const rows = { texts: places, limits }; return rows.limits; };`,
    ].join("\r\n"),
  };
  const imports = `import { LIST, pick } from "./shared ü.ts"; import { ONE } from "./default.ts";
    import { COMPILED } from "./compiled.js";`;
  const constants = ["pick(ONE)", "COMPILED", "LIST"];
  const methods = constants.map((constant) => `(c.state.own = ${constant}, c.state.own.push(input))`);
  const bundle = await bundleSource(t, sourceOf(methods, "state: { own: null }", imports), files);
  assert.equal(/.{0,40}unused \d/u.exec(bundle.code)?.[0], undefined);
  const app = runBundle(t, bundle);
  for (const [index, constant] of constants.entries()) {
    for (const name of ["ann", "bob"]) await app.call(`r/${name}`, `m${index}`, name);
    assert.deepEqual(await app.read("r/bob"), { own: [index + 1, "bob"] }, constant);
  }
});

test("deployed code finds no globals of the runner's own program", async (t) => {
  const names = ["require", "module", "exports", "__filename", "__dirname", "fs", "cells"];
  const app = await start(t, sourceOf(["input.filter((name) => name in globalThis)"]));
  assert.deepEqual(await app.call("r/a", "m0", names), []);
});

test("a migration shares no object with a constant, another room or the next migration", async (t) => {
  const migrations = `migrations: {
    split: (old) => { const next = { price: old.price, first: old.price, tags: TAGS }; next.tags.push(old.name); return next; },
    cents: (old) => { old.price.amount *= 100; old.first.amount *= 100; return old; } }`;
  const price = { amount: 5 };
  const rooms = await storedRooms(t, { "r/ann": { name: "ann", price }, "r/bob": { name: "bob", price } });
  const app = await start(t, sourceOf(["0"], `state: {}, ${migrations}`, 'const TAGS = ["old"];'), { rooms });
  for (const name of ["ann", "bob", "ann"])
    assert.deepEqual(await app.read(`r/${name}`), {
      price: { amount: 500 },
      first: { amount: 500 },
      tags: ["old", name],
    });
});

test("a migration that changes a constant outside of its result fails, and leaves no trace", async (t) => {
  const fields = `state: {}, migrations: { tag(old) { if (old.name === "ann") TAGS.push(old.name); return { tags: [...TAGS] }; } }`;
  const rooms = await storedRooms(t, { "r/ann": { name: "ann" }, "r/bob": { name: "bob" } });
  const app = await start(t, sourceOf(["0"], fields, "const TAGS = [];"), { rooms });
  await assert.rejects(app.read("r/ann"), { message: /cannot change TAGS/ });
  assert.deepEqual(await app.read("r/bob"), { tags: [] });
});

test("a migration that uses the clock or random numbers fails with its file and line", async (t) => {
  const rooms = await storedRooms(t, { "r/clock": "clock", "r/random": "random" });
  const fields = `state: "", migrations: { stamp: (old) => old === "clock" ? new Date() : crypto.randomUUID() }`;
  const app = await start(t, sourceOf(["0"], fields), { rooms });
  await assert.rejects(app.read("r/clock"), { message: /migrations cannot use the clock.*\(app.ts:2\)$/ });
  await assert.rejects(app.call("r/random", "m0"), { message: /migrations cannot use random.*\(app.ts:2\)$/ });
});
