import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import {
  contentsOf,
  decodeCbor,
  decodeWithMaps,
  encodeCbor,
  encodePreparedAsView,
  encodeWithMaps,
  listDifferences,
  lowerKnobs,
  MapContents,
  type MapKey,
  mapOf,
  type MapRange,
  PersistentMap,
  tagAsMap,
} from "@quorate/base";
import * as fc from "fast-check";
import { seededRandom } from "../../seeded-random.ts";

type Entry = [MapKey, unknown];

const RANKS = ["number", "string", "object"];

function compare(one: MapKey, other: MapKey): number {
  if (typeof one !== typeof other) return RANKS.indexOf(typeof one) - RANKS.indexOf(typeof other);
  if (typeof one !== "object" || typeof other !== "object") return Number(one > other) - Number(one < other);
  const orders = one.slice(0, other.length).map((item, index) => compare(item, other[index]!));
  return orders.find((order) => order !== 0) ?? one.length - other.length;
}

function beginsWith(key: MapKey, prefix: MapKey): boolean {
  if (typeof key === "number" || typeof prefix === "number") return false;
  return compare(key.slice(0, prefix.length), prefix) === 0;
}

function select(sorted: Entry[], { from, after, end, prefix, descending }: MapRange): Entry[] {
  const selected = sorted
    .filter(([key]) => from === undefined || compare(key, from) >= 0)
    .filter(([key]) => after === undefined || compare(key, after) > 0)
    .filter(([key]) => end === undefined || compare(key, end) < 0)
    .filter(([key]) => prefix === undefined || beginsWith(key, prefix));
  return descending === true ? selected.reverse() : selected;
}

const text = fc.string({
  unit: fc.constantFrom("\0", "\x01", "\x02", "a", "é", "\ufeff", "\uffff", "😀"),
  maxLength: 3,
});
const finite = fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0);
const scalar = fc.oneof(text, fc.integer({ min: -3, max: 3 }), finite);
const list = fc.array(scalar, { maxLength: 3 });
const anyKey = fc.oneof(scalar, list);
const anyValue = fc.oneof(
  fc.double(),
  fc.integer({ min: 120, max: 130 }).map((length) => "v".repeat(length)),
  text,
  fc.constantFrom(undefined, null, Number.NaN, -0, 5n, { at: new Date(5), tags: new Set([[1]]) }, Uint8Array.of(255)),
);
const anyRange = fc.oneof(
  fc.record({ prefix: fc.oneof(text, list), descending: fc.boolean() }),
  fc.record({ from: anyKey, after: anyKey, end: anyKey, prefix: text, descending: fc.boolean() }, { requiredKeys: [] }),
);
const anyChange = fc.record({ key: anyKey, value: anyValue, deletes: fc.nat(3).map((draw) => draw === 0) });

test("each version of a map behaves as a sorted array, and equal maps have equal bytes", async (t) => {
  t.after(lowerKnobs({ "maps.pageBytes": 300, "maps.blockLengthMax": 60, "maps.childrenMax": 3 }));
  await fc.assert(
    fc.property(fc.array(anyChange, { maxLength: 120, size: "max" }), fc.array(anyRange), (changes, ranges) => {
      const versions = [{ map: PersistentMap.empty<MapKey>(), sorted: [] as Entry[] }];
      for (const { key, value, deletes } of changes) {
        const { map, sorted } = versions.at(-1)!;
        const old = sorted.find(([each]) => compare(each, key) === 0);
        assert.equal(map.has(key), old !== undefined);
        assert.deepEqual(map.get(key), old?.[1]);
        const next = sorted.filter((entry) => entry !== old);
        if (!deletes) next.push([key, value]);
        next.sort(([one], [other]) => compare(one, other));
        versions.push({ map: deletes ? map.without(key) : map.with(key, value), sorted: next });
      }
      for (const { map, sorted } of [versions[versions.length >> 1]!, versions.at(-1)!]) {
        assert.equal(map.size, sorted.length);
        assert.deepEqual(
          [...map.keys()],
          sorted.map(([key]) => key),
        );
        assert.deepEqual(
          [...map.values()],
          sorted.map(([, value]) => value),
        );
        for (const range of ranges) assert.deepEqual([...map.entries(range)], select(sorted, range));
        for (const twin of [PersistentMap.from(sorted.toReversed()), decodeWithMaps(encodeWithMaps(map))]) {
          assert.deepEqual(twin, map);
          for (const { key } of changes.slice(0, 3))
            assert.deepEqual((twin as typeof map).with(key, 0), map.with(key, 0));
          assert.deepEqual(encodeWithMaps(twin), encodeWithMaps(map));
          assert.equal(contentsOf(twin as never).bytes, contentsOf(map as never).bytes);
        }
      }
    }),
    { seed: 1, numRuns: 60 },
  );
});

/** Few keys, so that a change often has the key of a lookup in another version. Some begin with others. */
const nearKey = fc.oneof(
  fc.string({ unit: fc.constantFrom("a", "b"), maxLength: 4 }),
  fc.tuple(fc.nat(3), fc.constantFrom("", "k".repeat(130))),
);
const anyStep = fc.record({
  verb: fc.constantFrom("get", "get", "with", "with", "with", "without", "restore"),
  age: fc.oneof({ arbitrary: fc.constant(0), weight: 4 }, fc.nat(6)),
  key: fc.option(nearKey, { freq: 2 }),
  value: anyValue,
});

test("lookups and changes of any version, in any order, leave each version as its model", async (t) => {
  t.after(lowerKnobs({ "maps.pageBytes": 100, "maps.blockLengthMax": 40, "maps.childrenMax": 3 }));
  await fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 200, size: "max" }), (steps) => {
      const versions = [{ map: PersistentMap.empty<MapKey>(), sorted: [] as Entry[] }];
      let key: MapKey = "";
      for (const step of steps) {
        const { map, sorted } = versions.at(-1 - (step.age % versions.length))!;
        const wanted: MapKey = (key = step.key ?? key);
        const others = sorted.filter(([each]) => compare(each, wanted) !== 0);
        if (step.verb === "get") assert.deepEqual(map.get(key), sorted.find((entry) => !others.includes(entry))?.[1]);
        else if (step.verb === "without") versions.push({ map: map.without(key), sorted: others });
        else if (step.verb === "restore") versions.push({ map: decodeWithMaps(encodeWithMaps(map)) as never, sorted });
        else {
          others.push([key, step.value]);
          versions.push({ map: map.with(key, step.value), sorted: others.sort(([a], [b]) => compare(a, b)) });
        }
      }
      for (const { map, sorted } of versions) assert.deepEqual([map.size, [...map]], [sorted.length, sorted]);
    }),
    { seed: 1, numRuns: 25 },
  );
});

test("pages of any size add their blocks to a tree of several levels", (t) => {
  t.after(lowerKnobs({ "maps.pageBytes": 3_000, "maps.blockLengthMax": 40, "maps.childrenMax": 4 }));
  const entries = Array.from({ length: 350 }, (_, key): [number, number] => [key, -key]);
  const contents = new MapContents();
  for (const page of contentsOf(PersistentMap.from(entries) as never).writePages()) contents.appendPages(page);
  const map = mapOf(contents) as unknown as PersistentMap<number, number>;
  assert.deepEqual([...map.entries({ descending: true })], entries.toReversed());
  for (const [key, value] of entries) assert.equal(map.get(key), value);
});

test("a lookup in a map that is being restored does not hide the pages that follow", () => {
  const source = contentsOf(PersistentMap.from([["a", 1]]) as never);
  const [key] = source.read().next().value!;
  const restored = new MapContents();
  assert.equal(restored.get(key), undefined);
  for (const page of source.writePages()) restored.appendPages(page);
  assert.equal(restored.get(key), 1);
});

test("a stack overflow at any point of a lookup or change leaves all maps valid", (t) => {
  t.after(lowerKnobs({ "maps.blockLengthMax": 40, "maps.childrenMax": 3 }));
  const entries = Array.from({ length: 40 }, (_, index): [string, number] => [`key ${index + 10}`, index]);
  const map = PersistentMap.from(entries);
  const changed: [key: string, found: number | undefined, next: typeof map][] = [];
  let overflows = 0;
  // On its way up, it tries a change with more and more stack. A small frame makes the steps small.
  function descend(): void {
    try {
      descend();
    } catch {
      overflows++;
    }
    if (changed.length < 20) change();
  }
  function change(): void {
    for (let index = 0; index < 8; index++) {
      const key = `key ${index * 7}`;
      changed[changed.length] = [key, map.get(key), map.with(key, -1)];
    }
  }
  change();
  changed.length = 0;
  descend();
  assert.ok(overflows > 1, "a change has run out of stack");
  assert.deepEqual([...map], entries);
  for (const [key, found, next] of changed) {
    const model = new Map(entries);
    assert.equal(found, model.get(key));
    assert.deepEqual(next, PersistentMap.from(model.set(key, -1)));
  }
});

test("old versions keep their entries while a tree of several levels grows and shrinks", (t) => {
  t.after(lowerKnobs({ "maps.blockLengthMax": 40, "maps.childrenMax": 5 }));
  const random = seededRandom(1);
  const model = new Map<number, number>();
  const kept = [];
  let map = PersistentMap.empty<number, number>();
  for (let step = 0; step < 12_000; step++) {
    const key = Math.floor(random() * 2_500);
    const deletes = random() < (step < 4_000 ? 0.1 : 0.97);
    assert.equal(map.get(key), model.get(key));
    map = deletes ? map.without(key) : map.with(key, step);
    if (deletes) model.delete(key);
    else model.set(key, step);
    if (step % 1_000 === 0) kept.push({ map, sorted: [...model].sort(([one], [other]) => one - other) });
  }
  for (const version of kept) {
    assert.deepEqual([...version.map], version.sorted);
    for (const range of [{ descending: true }, { from: 700, end: 1_900 }, { from: 700, end: 1_900, descending: true }])
      assert.deepEqual([...version.map.entries(range)], select(version.sorted, range));
  }
  for (const key of model.keys()) map = map.without(key);
  assert.deepEqual([map.size, [...map], [...map.with(1, 2)]], [0, [], [[1, 2]]]);
});

test("the bytes of a map never change", () => {
  const map = PersistentMap.from<MapKey, unknown>([
    [["a", 1], null],
    ["b", { c: true }],
    [-0, 7],
  ]);
  assert.equal(
    Buffer.from(encodeWithMaps(map)).toString("hex"),
    [
      "d907d2582c",
      "0900018000000000000000401c000000000000",
      "02040262a16163f5",
      "0e01030261000101bff0000000000000f6",
    ].join(""),
  );
});

test("a map keeps no object of its caller, and hands out frozen copies", () => {
  const [key, value] = [["a"], { items: [1], text: "é".repeat(9_000) }];
  const map = PersistentMap.from([[key, value]]);
  key.push("b");
  value.items.push(2);
  assert.deepEqual([...map], [[["a"], { items: [1], text: value.text }]]);
  assert.notEqual(map.get(["a"]), map.get(["a"]));
  assert.throws(() => map.get(["a"])!.items.push(2), /not extensible/);
});

const one = PersistentMap.from<MapKey, unknown>([["a", 1]]);

test("assertions, the console, JSON and reports see the entries", () => {
  assert.notDeepEqual(one, one.with("a", 2));
  assert.equal(inspect({ one }), "{ one: PersistentMap(1) { 'a' => 1 } }");
  assert.equal(inspect(one.with("b", 2), { maxArrayLength: 1 }), "PersistentMap(2) { 'a' => 1 } ... 1 more");
  assert.deepEqual(PersistentMap.from(JSON.parse(JSON.stringify(one))), one);
  assert.deepEqual(listDifferences(one, one.with("a", 2), "state"), ["state.a is 1, not 2"]);
});

const decodePage = (hex: string) =>
  decodeWithMaps(encodePreparedAsView(tagAsMap(Buffer.from(hex.replaceAll(" ", ""), "hex"))));

for (const { what, run, message } of [
  { what: "an undefined key", run: () => one.get(undefined as never), message: /key .* cannot have undefined/ },
  { what: "an infinite key", run: () => one.with([Infinity], 1), message: /key .* cannot have Infinity/ },
  { what: "a nested key", run: () => one.has([[1]] as never), message: /key .* cannot have \[1\]/ },
  { what: "half a surrogate pair", run: () => one.with("\ud800", 1), message: /half a surrogate pair/ },
  { what: "a huge key", run: () => one.with("k".repeat(65_536), 1), message: /fewer than 65536 bytes/ },
  { what: "a function", run: () => one.with("a", { run() {} }), message: /at \["run"\]: it is a function/ },
  { what: "a huge value", run: () => one.with("a", new Uint8Array(4 << 20)), message: /at most 4194304 bytes/ },
  { what: "a map in a value", run: () => one.with("a", [one]), message: /Use a longer key/ },
  { what: "an unknown option", run: () => one.keys({ to: "b" } as never), message: /"to" is not an option/ },
  { what: "a key as the range", run: () => one.keys("a" as never), message: /"a" is not a range/ },
  { what: "an object for from", run: () => PersistentMap.from({ a: 1 } as never), message: /Object\.entries/ },
  { what: "the constructor", run: () => Reflect.construct(PersistentMap, []), message: /without new/ },
  { what: "structuredClone", run: () => structuredClone({ one }), message: /change it by with\(\)/ },
  { what: "a spread map", run: () => encodeWithMaps({ ...(one as object), b: 2 }), message: /persistentMap/ },
  { what: "a map in other data", run: () => encodeCbor([one]), message: /only the machines of fromReducer/ },
  { what: "its bytes in other data", run: () => decodeCbor(encodeWithMaps(one)), message: /only the machines/ },
  { what: "a page with a key twice", run: () => decodePage("0101 02 f6 0101 02 f6"), message: /out of order/ },
  { what: "a page without a value", run: () => decodePage("0101 02"), message: /an entry is cut/ },
  { what: "a page with an endless length", run: () => decodePage("ffffffffff"), message: /an entry is cut/ },
  { what: "a page with a map", run: () => decodePage("0104 02 d907d240"), message: /it has a PersistentMap/ },
  { what: "a page with an unreadable value", run: () => decodePage("0104 02 d9010201"), message: /not iterable/ },
  { what: "a page with an unknown type of key", run: () => decodePage("0101 04 f6"), message: /a key is invalid/ },
  { what: "a page with an unfinished key", run: () => decodePage("0301 030261 f6"), message: /a key has no end/ },
]) {
  test(`${what} is refused with a reason`, () => assert.throws(run, { message }));
}

test("the error for a library's class named Map tells it from the built-in one", () => {
  const Library = Object.defineProperty(
    class {
      size = 0;
    },
    "name",
    { value: "Map" },
  );
  assert.throws(() => encodeCbor(new Library()), /without the prototype of the built-in Map/);
  Object.assign(Library.prototype, { "@@__IMMUTABLE_ITERABLE__@@": true });
  assert.throws(() => encodeCbor(new Library()), /a collection of Immutable\.js.*PersistentMap takes its place/);
});
