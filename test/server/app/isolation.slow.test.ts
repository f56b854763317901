import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleSource, sourceOf } from "./bundle-source.ts";
import { runBundle } from "./real-runner.ts";

const STATE = `state: { own: null, list: [{ n: 1 }], byId: {}, map: new Map(), set: new Set(), at: new Date(0), bytes: new Uint8Array(1) }`;

/** Each case becomes a method, in which `s` is the state. The method `open` stores a room. */
async function start(t, cases, constants = "") {
  const methods = cases.map(({ code }) => `{ const s = c.state; ${code}; }`);
  const source = sourceOf([...methods, "0, open: (c) => void (c.state.own = 0)"], STATE, constants);
  return runBundle(t, await bundleSource(t, source));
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
    { code: "s.byId[Symbol()] = 5", message: /symbols/ },
    { code: 's.byId["__proto__"] = {}', message: /cannot have the key/ },
    { code: "s.list[0].all = s.list", message: /contain itself/ },
  ];
  const app = await start(t, cases);
  await app.call("r/stored", "open");
  for (const key of ["r/new", "r/stored"])
    for (const [index, { code, message }] of cases.entries())
      await assert.rejects(app.call(key, `m${index}`), { message }, `${key}: ${code}`);
});

test("a change through what an earlier call has kept fails", async (t) => {
  const cases = [
    { code: "(kept.list ??= s.list).push(1)" },
    { code: "(kept.item ??= s.list[0]).n = 2" },
    { code: "(kept.map ??= s.map).set(1, 2)" },
    { code: "(kept.set ??= s.set).clear()" },
    { code: "(kept.c ??= c).state = {}" },
    { code: "(kept.other ??= c).delete()" },
  ];
  const app = await start(t, cases, "const kept = {};");
  for (const [index, { code }] of cases.entries()) {
    await app.call(`r/${index}`, `m${index}`);
    await assert.rejects(app.call(`r/${index}`, `m${index}`), { message: /kept from an earlier call/ }, code);
  }
});

test("no default carries data to another room", async (t) => {
  const constants = `const A = [], B = [], C = {}, D = new Set(), BARE = Object.create(null);
    const MIXED = { one: [], other: { items: [] }, format() {} };
    class Defaults { static items = []; }
    const hidden = ((list) => () => list)([]), memo = new Map();`;
  const cases = [
    { code: "s.own = A; s.own.push(input); s.own = s.own.slice(-9)" },
    { code: "const list = s.own ?? B; list.push(input); s.own = [...list]" },
    { code: "const all = s.own || C; all[input] = 1; s.own = Object.keys(all)" },
    { code: "s.own = [...(s.own ? new Set(s.own) : D).add(input)]" },
    { code: "BARE[input] = 1; s.byId = BARE; s.own = Object.keys(BARE)" },
    { code: "MIXED.one.push(input); s.own = MIXED.one" },
    { code: "const { items } = s.own ?? MIXED.other; items.push(input); s.own = [...items]" },
    { code: "(s.own = Defaults.items).push(input)" },
    { code: "s.own = {}; s.own.list = hidden(); s.own.list.push(input); s.own = s.own.list" },
    { code: "c.state = { own: hidden() }; c.state.own.push(input)" },
    { code: "if (!memo.has(1)) memo.set(1, []); (s.own = memo.get(1)).push(input)" },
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

test("a default carries no data to another room, however the method chooses and copies it", async (t) => {
  const cases = [
    { start: "[]", code: "let list = s.own; if (!list) list = X; list.push(input); s.own = list.slice()" },
    { start: "[]", code: "const list = or(s.own, X); list.push({ input }); s.own = list.map((each) => each.input)" },
    { start: "[]", code: "X.push(input); s.own = X.join().toUpperCase()", own: (name) => name.toUpperCase() },
    { start: "[]", code: "if (!X.includes(input)) X.push(input); s.own = structuredClone(X)" },
    { start: "[]", code: "X.push(input); s.list.length = 0; s.list.push(...X)", field: "list" },
    { start: "[]", code: 'X.push(input); if (input === "eve") refuse("no"); s.own = [...X]' },
    { start: "[]", code: "while (names.length > 0) X.push(names.pop()); s.own = X" },
    { start: "[]", code: "X.push({ id: crypto.randomUUID(), input }); s.own = X.map((each) => each.input)" },
    { start: "new Set()", code: "calls++; X.add(input); s.own = [...X]" },
    {
      start: "new Set()",
      code: "isReady = true; X.add(input); for (const each of X) s.set.add(each)",
      field: "set",
      own: (name) => new Set([name]),
    },
    { start: "new Map()", code: "X.set(input, 1); s.own = Object.fromEntries(X)", own: (name) => ({ [name]: 1 }) },
    { start: "new Map()", code: 'X.set(input, 1); if (input === "eve") refuse("no"); s.own = [...X.keys()]' },
    { start: "{}", code: "X[input] = 1; Object.assign(s.byId, X)", field: "byId", own: (name) => ({ [name]: 1 }) },
  ];
  // Each case has one constant for calls that succeed from the start, and one whose first call is refused.
  const all = [["ann"], ["eve", "ann"]].flatMap((names) =>
    cases.map((each) => ({ ...each, names: [...names, "bob"] })),
  );
  const constants = all.map((each, index) => `const X${index} = ${each.start};`).join("");
  const methods = all.map(({ code }, index) => ({
    code: `const names = input; input = names[0]; ${code.replaceAll("X", `X${index}`)}; if (input === "eve") refuse("no")`,
  }));
  const app = await start(t, methods, `${constants} let calls = 0, isReady = false; const or = (a, b) => a ?? b;`);
  for (const [index, { code, names, field = "own", own = (name) => [name] }] of all.entries()) {
    for (const name of names) {
      const call = app.call(`r/${name}${index}`, `m${index}`, [name]);
      if (name === "eve") await assert.rejects(call, { message: "refusal: no" });
      else
        assert.deepEqual(await call.then(() => app.read(`r/${name}${index}`)).then((s) => s[field]), own(name), code);
    }
  }
});

test("a default carries no data into the call that another room sends", async (t) => {
  const app = await start(t, [{ code: 'TO.push(input); c.room(r).at("other").open(TO)' }], "const TO = [];");
  for (const name of ["ann", "bob"]) await app.call(`r/${name}`, "m0", name);
  assert.deepEqual(app.effects, [["ann"], ["bob"]]);
});

test("a Map keeps a count of refused calls", async (t) => {
  const code = "counts.set(c.id, (counts.get(c.id) ?? 0) + 1); refuse(String(counts.get(c.id)))";
  const app = await start(t, [{ code }], "const counts = new Map();");
  for (const count of [1, 2, 3]) await assert.rejects(app.call("r/a", "m0"), { message: `refusal: ${count}` });
});

test("a constant that the code fills once keeps its content, however the code is spelt", async (t) => {
  const constants = `const once = (fill) => { let isDone = false; return () => void (isDone || ((isDone = true), fill())); };
    const A = new Map(), B = new Set(), C = [], D = {}, E = [], F = [], G = [], H = [], I = [], SPARSE = [], J = [], K = [], L = []; const fillJ = once(() => J.push(1, 2));
    const MIXED = { isFull: false, list: [], fill() { if (!this.isFull) this.list.push(7); this.isFull = true; } };
    let hasA = false, hasB = false, last = 0;
    const fillC = once(() => C.push(1, 2)), fillD = once(() => (D.book = 7)), fillE = once(() => E.push(3));
    const fillG = once(() => G.push(4)), fillH = once(() => Object.freeze(Object.assign(H, [5]))), fillI = once(() => I.push(6));
    const upTo = (count) => { while (F.length < count) F.push(++last); return F; };`;
  const cases = [
    { code: 'if (!hasA) A.set("book", 7); hasA = true; s.own = (input ?? A).get("book")', own: 7 },
    {
      code: 'if (!hasB) B.add("admin"); hasB = true; /* Who is blocked ? B says. */ s.own = B.has("admin")',
      own: true,
    },
    { code: "fillC(); s.own = [...(input ? [] : C)]", own: [1, 2] },
    { code: "fillD(); s.own = { ...(input || D) }", own: { book: 7 } },
    { code: "fillE(); s.own = E", own: [3] },
    { code: "fillG(); s.own = G; s.own.push(9)", own: [4, 9] },
    { code: "fillH(); s.own = [...H]", own: [5] },
    { code: "fillI(); try { s.own = [...I]; } finally { if (c.id.startsWith('eve')) refuse('no'); }", own: [6] },
    { code: "SPARSE[3] ??= 9; s.own = [SPARSE[3], SPARSE[0] ?? 0]", own: [9, 0] },
    { code: "fillJ(); s.own = [...J.sort((a, b) => b - a)]", own: [2, 1] },
    { code: "if (K.length === 0) K.push(8), L.push(8); s.own = [...K, L.length]", own: [8, 1] },
    { code: "MIXED.fill(); s.own = MIXED.list", own: [7] },
    { code: "s.own = [...upTo(2)]", own: [1, 2] },
    { code: "s.own = [...upTo(4)]", own: [1, 2, 3, 4] },
  ];
  const app = await start(t, cases, constants);
  await assert.rejects(app.call("r/eve", "m7"), { message: "refusal: no" });
  for (const [index, { code, own }] of cases.entries()) {
    for (const name of ["ann", "ann", "bob"]) {
      await app.call(`r/${name}${index}`, `m${index}`);
      assert.deepEqual((await app.read(`r/${name}${index}`)).own, own, code);
    }
  }
});

test("a cache whose values are stored keeps its entries, and the call has its effects once", async (t) => {
  const code = `if (!memo.has(input)) memo.set(input, input + "!"); s.list.push({ input, text: memo.get(input) });
    c.room(r).at("other").open(input); return [...memo.keys()]`;
  const app = await start(t, [{ code }], "const memo = new Map();");
  assert.deepEqual([await app.call("r/a", "m0", "x"), await app.call("r/b", "m0", "y")], [["x"], ["x", "y"]]);
  assert.deepEqual((await app.read("r/a")).list, [{ n: 1 }, { input: "x", text: "x!" }]);
  assert.deepEqual([app.effects, app.logs], [["x", "y"], []]);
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

test("a likely mistake gets one warning with its place, and correct code gets none", async (t) => {
  const constants = `const seen = [], index = new Map(), parts = new Map(), memo = new Map(); let count = 0; let lazy;`;
  const cases = [
    { code: "s.own = s.list[0]", warning: /^r.m0 .* both state\["list"\]\["0"\] and state\["own"\]/ },
    { code: "s.list.push((s.byId.a = {}))", warning: /both state\["list"\]\["1"\] and state\["byId"\]\["a"\]/ },
    { code: "s.set.add(s.byId)", warning: /both state\["set"\]\["0"\] and state\["byId"\]/ },
    { code: "delete s.list[0]", warning: /hole at state\["list"\]\["0"\]/ },
    { code: "seen.push(c.id)", warning: /has changed seen/ },
    { code: "count++", warning: /has changed count/ },
    { code: "index.set(c.id, (s.own = {}))", warning: /keeps a part of the state in index/ },
    { code: "s.own = parts.get(1)?.length; parts.set(1, s.list)", warning: /reads state\["list"\]/ },
    { code: "s.own = s.list.pop()" },
    { code: "s.list = s.list.filter(Boolean); s.own = s.at; return [s.list, s.list]" },
    { code: 's.own = "ab".match(/b/)' },
    { code: "s.own = /b/d.exec('ab').indices" },
    { code: "lazy ??= new Intl.NumberFormat(); memo.set(c.id, [1])" },
  ];
  const app = await start(t, cases, constants);
  for (const [index, { code, warning = /^$/ }] of cases.entries()) {
    for (const name of ["ann", "bob", "eve"]) await app.call(`r/${name}${index}`, `m${index}`);
    const [[, text] = ["", ""], ...more] = app.logs.splice(0);
    assert.match(text, warning, `${code}: ${text}`);
    assert.deepEqual(more, [], code);
  }
});
