import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleSource, sourceOf } from "./bundle-source.ts";
import { runBundle } from "./real-runner.ts";

const STATE = `state: { own: null, list: [{ n: 1 }], byId: {}, map: new Map(), set: new Set(), at: new Date(0), bytes: new Uint8Array(1) }`;

/** Each case becomes a method, in which `s` is the state. The method `open` stores a room. */
async function start(t, cases, constants = "", others = {}) {
  const methods = cases.map(({ code }) => `{ const s = c.state; ${code}; }`);
  const source = sourceOf([...methods, "0, open: (c) => void (c.state.own = 0)"], STATE, constants);
  return runBundle(t, await bundleSource(t, source, others));
}

test("a change that cannot be stored fails its call, in new and in stored rooms", async (t) => {
  const cases = [
    { code: "s.map.bob = 5", message: /"bob" of state\["map"\].*use set/ },
    { code: "s.set[0] = 5", message: /"0" of state\["set"\].*use add/ },
    { code: "s.list[-1] = 5", message: /"-1" of state\["list"\].*\(app.ts:5\)/ },
    { code: "s.list[0.5] = 5", message: /"0.5" of state\["list"\]/ },
    { code: "s.list[5] = 5", message: /holes/ },
    { code: "(s.own = []).name = 5", message: /"name" of state\["own"\]/ },
    { code: "(s.own = new Map()).bob = 5", message: /"bob" of state\["own"\]/ },
    { code: "(s.own = new Date(0)).zone = 5", message: /Date with properties/ },
    { code: "(s.own = new Uint8Array(1)).name = 5", message: /"name" of state\["own"\]/ },
    { code: "s.at.zone = 5", message: /not extensible/ },
    { code: "s.bytes.name = 5", message: /not extensible/ },
    { code: "Map.prototype.set.call(s.map, 1, 2)", message: /through Map.prototype/ },
    { code: "Map.prototype.getOrInsert.call(s.map, 1, 2)", message: /through Map.prototype/ },
    { code: "s.byId[Symbol()] = 5", message: /symbols/ },
    { code: 's.byId["__proto__"] = {}', message: /cannot have the key/ },
    { code: "s.list[0].all = s.list", message: /contain itself/ },
    {
      code: "s.own = s.list[0]",
      message: /both state\["list"\]\["0"\] and state\["own"\].*an id or a structuredClone/,
    },
    { code: "s.list.push((s.byId.a = {}))", message: /both state\["list"\]\["1"\] and state\["byId"\]\["a"\]/ },
    { code: "s.set.add(s.byId)", message: /both state\["set"\]\["0"\] and state\["byId"\]/ },
    { code: "delete s.list[0]", message: /hole at state\["list"\]\["0"\].*splice/ },
    { code: "c.delete(c.id)", message: /c.delete\(\) cannot obey a further argument/ },
    { code: "c.setTimer(null, { repeat: true })", message: /c.setTimer\(dateMs\) cannot obey/ },
    { code: "c.room(r, { delayMs: 1 })", message: /c.room\(room\) cannot obey/ },
    { code: 'c.room(r).at("b", { delayMs: 1 })', message: /at\(id\) cannot obey/ },
    { code: 'c.room("r")', message: /room must be an object/ },
    { code: "c.queue(r)", message: /kind is one of "queue"/ },
  ];
  const app = await start(t, cases);
  await app.call("r/stored", "open");
  for (const key of ["r/new", "r/stored"])
    for (const [index, { code, message }] of cases.entries())
      await assert.rejects(app.call(key, `m${index}`), { message }, `${key}: ${code}`);
});

test("getOrInsert and using change the stored state, in small and in large maps", async (t) => {
  const app = await start(t, [
    { code: "for (let key = 0; key < 5_000; key++) s.map.set(key, [key])" },
    { code: 's.map.getOrInsert("a", []).push(1); s.map.getOrInsertComputed("a", () => ["unused"]).push(2)' },
    { code: 'using last = { [Symbol.dispose]: () => s.map.getOrInsertComputed("b", (key) => [key]).push(3) }' },
    { code: 'return [s.map.get("a"), s.map.get("b")]' },
  ]);
  await app.call("r/large", "m0");
  for (const key of ["r/small", "r/large"]) {
    for (const method of ["m1", "m1", "m2"]) await app.call(key, method);
    const expected = [
      [1, 2, 1, 2],
      ["b", 3],
    ];
    assert.deepEqual(await app.call(key, "m3"), expected, key);
  }
});

test("the use of what a library has kept from an earlier call fails", async (t) => {
  const cases = [
    { code: "(kept.list ??= s.list).push(1)" },
    { code: "(kept.item ??= s.list[0]).n = 2" },
    { code: "(kept.map ??= s.map).set(1, 2)" },
    { code: "(kept.set ??= s.set).clear()" },
    { code: "s.own = (kept.read ??= s.list[0]).n" },
    { code: "(kept.rooms ??= c.room(r)).at(c.id).open()" },
    { code: "(kept.c ??= c).state = {}" },
    { code: "(kept.other ??= c).delete()" },
  ];
  const library = { "node_modules/keeper/index.js": "export const kept = {};" };
  const app = await start(t, cases, 'import { kept } from "keeper";', library);
  for (const [index, { code }] of cases.entries()) {
    await app.call(`r/${index}`, `m${index}`);
    await assert.rejects(app.call(`r/${index}`, `m${index}`), { message: /kept from an earlier call/ }, code);
  }
});

test("no default carries data to another room", async (t) => {
  const constants = `const A = [], B = [], C = {}, D = new Set(), BARE = Object.create(null);
    const MIXED = { one: [], other: { items: [] }, format() {} };
    class Defaults { static items = []; }
    const hidden = ((list) => () => list)([]), memo = cached(() => []);`;
  const cases = [
    { code: "s.own = A; s.own.push(input); s.own = s.own.slice(-9)" },
    { code: "const list = s.own ?? B; list.push(input); s.own = list" },
    { code: "const all = s.own || C; all[input] = 1; s.byId = all; s.own = Object.keys(all)" },
    { code: "s.set = D.add(input); s.own = [...s.set]" },
    { code: "BARE[input] = 1; s.byId = BARE; s.own = Object.keys(BARE)" },
    { code: "MIXED.one.push(input); s.own = MIXED.one" },
    { code: "const { items } = s.own ?? MIXED.other; items.push(input); s.own = items" },
    { code: "(s.own = Defaults.items).push(input)" },
    { code: "s.own = {}; s.own.list = hidden(); s.own.list.push(input); s.own = s.own.list" },
    { code: "c.state = { own: hidden() }; c.state.own.push(input)" },
    { code: "(s.own = memo(1)).push(input)" },
  ].map(({ code }) => ({ code: `${code}; if (input === "eve") refuse("no")` }));
  const app = await start(t, cases, constants);
  for (const [index, { code }] of cases.entries()) {
    await assert.rejects(app.call("r/eve", `m${index}`, "eve"), { message: "refusal: no" });
    for (const name of ["ann", "bob"]) {
      await app.call(`r/${name}${index}`, `m${index}`, name);
      assert.deepEqual((await app.read(`r/${name}${index}`)).own, [name], code);
    }
  }
});

test("a change of shared data fails its call with the name, and no later call sees it", async (t) => {
  const cases = [
    { start: "let X = 0", change: "s.byId[++X] = input", look: "X" },
    { start: "let X", change: "X ??= input", look: "X" },
    { start: "let a = 1, { X } = { X: a }", change: "[X] = [input]", look: "X" },
    { start: "const X = {}", change: "Object.assign(X, { input })", look: "X" },
    { start: "const X = { deep: [{ n: 0 }] }", change: "s.own = ++X.deep[0].n", look: "X" },
    { start: "const X = []", change: "X.push(input); s.own = [...X]", look: "X" },
    { start: "const X = []", change: "X.push(input); Object.freeze(X)", look: "X" },
    { start: "const X = new Map()", change: "X.set(c.id, s.list)", look: "X" },
    { start: "const X = Object.freeze(new Set())", change: "X.add(input)", look: "X" },
    { start: "const X = new Date(0)", change: "X.setTime(1)", look: "X" },
    { start: "const X = new Uint8Array(999)", change: "X[5]++", look: "X" },
    {
      start: "const X = { n: 0, add() { this.n++; }, get all() { return [this.n]; } }",
      change: "X.add()",
      look: "X.all",
    },
    { start: "function X() {}", change: "X.last = input", look: "X.last" },
    { start: "const X = new (class { n = 0 })()", change: "X.n++", look: "X.n" },
    { start: "function Old() { this.n = 0; } Old.prototype.a = 1; const X = new Old()", change: "X.n++", look: "X.n" },
    { start: "class X { static n = 0 }", change: "X.n++", look: "X.n" },
    {
      start: "const X = new (class { #n = 0; add(n) { return (this.#n += n); } })()",
      change: "X.add(1)",
      look: "X.add(0)",
      name: "#n",
    },
    {
      start: "class X { static #all = []; static all() { return X.#all; } }",
      change: "X.all().push(1)",
      look: "X.all()",
      name: "#all",
    },
    { start: "const X = ((sum) => (n) => (sum += n))(0)", change: "X(1)", look: "X(0)", name: "sum" },
    {
      start: "const X = []; for (let at = 0; at < 1; at++) X[0] = (n) => (at += n)",
      change: "X[0](1)",
      look: "X[0](0)",
      name: "at",
    },
    { start: "", change: "globalThis.X = input", look: "globalThis.X", name: "globalThis" },
    { start: "const X = (function* () { for (let n = 0; ; ) yield n++; })()", change: "X.next()", look: "0" },
    { start: 'import X from "./counter.cjs"', change: "X.n++", look: "X.n", name: "module" },
    { start: 'import X from "./data.json"', change: "X.n++", look: "X.n", name: "data_default" },
    {
      start: "const X = cached(() => [])",
      change: "X().push(input)",
      look: "X()",
      name: "the result of a cached function",
    },
    { start: "let last; const X = cached(() => last)", change: "last = input; X()", look: "X()", name: "last" },
  ];
  const numbered = (text, index) => text.replaceAll("X", `X${index}`);
  const methods = cases.map(({ change, look }, index) => ({
    code: numbered(`if (input === undefined) return ${look}; ${change}; if (input === "eve") refuse("no")`, index),
  }));
  const constants = cases.map((each, index) => `${numbered(each.start, index)};`).join("");
  const files = { "counter.cjs": "module.exports = { n: 0 };", "data.json": '{ "n": 0 }' };
  const [app, fresh] = [await start(t, methods, constants, files), await start(t, methods, constants, files)];
  for (const [index, { change, name = `X${index}` }] of cases.entries()) {
    const message = new RegExp(`^fault: .*cannot change ${name}, .*c.state.*cached`);
    await assert.rejects(app.call("r/ann", `m${index}`, "ann"), { message }, change);
    await assert.rejects(app.call("r/eve", `m${index}`, "eve"), { message: /^refusal: no|cannot change/ }, change);
    assert.deepEqual(await app.call("r/bob", `m${index}`), await fresh.call("r/bob", `m${index}`), change);
  }
  assert.deepEqual([app.rooms.size, app.logs], [0, []]);
});

test("a cached function computes each result once, and forgets what a failed call has added", async (t) => {
  const constants = `const sizeOf = cached((text) => (console.log(text), { size: text.length })), now = cached(Date.now);`;
  const cases = [{ code: "return sizeOf(input).size" }, { code: 'sizeOf(input); refuse("no")' }, { code: "now()" }];
  const app = await start(t, cases, constants);
  assert.deepEqual([await app.call("r/a", "m0", "tea"), await app.call("r/b", "m0", "tea")], [3, 3]);
  await assert.rejects(app.call("r/a", "m1", "rice"), { message: "refusal: no" });
  assert.equal(await app.call("r/b", "m0", "rice"), 4);
  assert.deepEqual(
    app.logs.map(([, text]) => text),
    ["tea", "rice", "rice"],
  );
  await assert.rejects(app.call("r/a", "m0", ["tea"]), { message: /key must be a string/ });
  await assert.rejects(app.call("r/a", "m2"), { message: /cached functions .* cannot use the clock/ });
});

test("a call that throws a constant does not fail the next one", async (t) => {
  const constants = "class Missing extends Error {} const MISS = new Missing();";
  const app = await start(t, [{ code: "throw MISS" }, { code: "return 1" }], constants);
  await assert.rejects(app.call("r/a", "m0"), { message: /^fault: .*app.ts/ });
  assert.equal(await app.call("r/b", "m1"), 1);
});

test("code that keeps nothing between calls works, and so do the caches of libraries", async (t) => {
  const constants = `import lazy from "lazy"; const WORD = /\\w+/g, format = new Intl.NumberFormat(), STACK = [];
    const counter = (n = 0) => () => ++n; class Sum { #n = 0; add(n) { return (this.#n += n); } } let depth = 0;`;
  const cases = [
    { code: "s.own = s.list.pop(); return s.own", result: { n: 1 } },
    { code: "s.own = structuredClone(s.list[0]); s.list.splice(0, 1); return s.list", result: [] },
    { code: "s.list = s.list.filter(Boolean); s.own = s.at; return [s.set, s.set]", result: [new Set(), new Set()] },
    { code: 's.own = "ab".match(/b/); s.list = /b/d.exec("ab").indices' },
    { code: 'return [WORD.exec("a b")[0], WORD.exec("a b")[0]]', result: ["a", "b"] },
    { code: "const next = counter(); return [next(), next(), new Sum().add(3)]", result: [1, 2, 3] },
    { code: "depth++; STACK.push(1); depth--; return STACK.pop()", result: 1 },
    { code: "return [format.format(1000), lazy.twice(c.id) === c.id + c.id]", result: ["1,000", true] },
  ];
  const lazy = "let calls = 0; exports.memo = {}; exports.twice = (x) => (calls++, (exports.memo[x] ??= x + x));";
  const app = await start(t, cases, constants, { "node_modules/lazy/index.js": lazy });
  for (const [index, { code, result }] of cases.entries())
    for (const name of ["ann", "bob"]) assert.deepEqual(await app.call(`r/${name}${index}`, `m${index}`), result, code);
  assert.deepEqual(app.logs, []);
});

test("a call can install a polyfill, and later calls find it", async (t) => {
  const define = (holder, key, field) => `Object.defineProperty(${holder}, "${key}", { ${field}, configurable: true })`;
  const cases = [
    { install: "BigInt.prototype.toJSON ??= function () { return Number(this); }", use: "+JSON.stringify(7n)" },
    { install: "Object.seven = () => 7", use: "Object.seven()" },
    { install: "Date.seven = () => 7", use: "Date.seven()" },
    { install: "Number.parseFloat = Number.parseFloat || parseFloat", use: 'Number.parseFloat("7")' },
    { install: "Array.prototype.findLast = () => 7", use: "[].findLast()" },
    { install: "Array.prototype.item = Array.prototype.at", use: "[7].item(0)" },
    {
      install: "Map.prototype.seven = () => 7; Map.prototype.isPatched = true",
      use: "s.map.isPatched && s.map.seven()",
    },
    { install: define("String.prototype", "big", "value: () => 7"), use: '"".big()' },
    { install: define("Set.prototype", "seven", "get: () => 7, enumerable: true"), use: "s.set.seven" },
    { install: define("Object.prototype", "tap", "value: () => 7"), use: "s.tap()" },
  ];
  const methods = cases.map(({ install, use }) => ({ code: `if (input) { ${install}; } return ${use}` }));
  const app = await start(t, methods);
  for (const [index, { install }] of cases.entries())
    for (const installs of [true, false, true]) assert.equal(await app.call("r/a", `m${index}`, installs), 7, install);
});

test("no key removes or replaces a built-in function, or copies one", async (t) => {
  const app = await start(t, [
    { code: 'delete ""[input].trim' },
    { code: "s.at[input].getDay = 5" },
    { code: "s.byId[input].copy = s.byId.toString" },
    { code: "s.byId.constructor[input] = {}" },
    { code: 'return [" a".trim(), s.at.getDay(), "copy" in {}, typeof Object.call]' },
  ]);
  for (const method of ["m0", "m1", "m2", "m3"]) {
    await assert.rejects(app.call("r/a", method, "__proto__"), { message: /cannot change/ }, method);
    assert.deepEqual(await app.call("r/b", "m4"), ["a", 4, false, "function"], method);
  }
});

test("no key changes a built-in object, and their names still work as fields", async (t) => {
  const app = await start(t, [
    { code: "const [field, key, name] = input; ((s[field] ?? {})[key] ??= {})[name] = 90" },
    { code: "const [field, key, name] = input; return (s[field] ?? {})[key][name] === 90" },
    { code: "s.own = {}; s.own[input] = s.byId[input] = 1; return [s.own, s.byId]" },
  ]);
  const paths = ["byId", "own", "list", "map", "at"].flatMap((field) =>
    ["__proto__", "constructor", "toString"].map((key) => [field, key, "percent"]),
  );
  paths.push(["byId", "__proto__", "valueOf"], ["byId", "constructor", "entries"], ["list", "__proto__", "map"]);
  for (const path of paths) {
    await assert.rejects(
      app.call("r/a", "m0", path),
      { message: /not extensible|read only|cannot change/ },
      path.join(),
    );
    assert.equal(await app.call("r/b", "m1", path), false, path.join());
  }
  for (const name of ["constructor", "toString"])
    assert.deepEqual(await app.call(`r/${name}`, "m2", name), [{ [name]: 1 }, { [name]: 1 }]);
});
