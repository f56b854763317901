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
