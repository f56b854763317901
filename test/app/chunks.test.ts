import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { AppCode } from "@quorate/app";
import { hasChunks, isObject, lowerKnobs } from "@quorate/base";
import { Chunked, expand } from "@quorate/machine";
import { RoomCalls } from "../../packages/app/src/runner/room-calls.ts";
import { assertSameData, treeOf } from "../model/methods/edits.ts";
import { appOf, Copies, LIMITS } from "../model/rooms/copies.ts";
import { applyEdits, largeEdits, shapes, stateOf } from "../model/rooms/large-edits.ts";
import { assertCoverage } from "../seeded-random.ts";

const rarely = fc.constantFrom(false, false, false, false, true);
const calls = fc.array(fc.record({ edits: largeEdits, isEvicted: rarely, throws: rarely, showsState: rarely }), {
  minLength: 4,
  maxLength: 12,
});

const fieldOf = (object, key) => (object instanceof Chunked ? object.valueAt(object.find(key)) : object[key]);
const keyedPartsOf = (state) => [
  fieldOf(state, "object"),
  ...["map", "set"].map((key) => fieldOf(fieldOf(state, "inner"), key)),
];
const keysOf = (part): unknown[] => (part instanceof Map || part instanceof Set ? [...part.keys()] : Object.keys(part));

/** Many lookups give a container an index of its keys, which the next version may take over. */
function compareLookups(state, plain, oldKeys: readonly unknown[][]): void {
  for (const [at, part] of keyedPartsOf(state).entries()) {
    if (!(part instanceof Chunked)) continue;
    const positions = new Map(keysOf(keyedPartsOf(plain)[at]).map((key, position) => [key, position]));
    for (const key of [...oldKeys[at]!, ...positions.keys()].filter((each) => !isObject(each)))
      assert.equal(part.find(key), positions.get(key) ?? -1, `the position of ${String(key)}`);
  }
}

/** Returns how many of the calls have met chunks. */
function compareWithPlain(first: unknown, drawn, chunkEntries: number): number {
  const copies = new Copies(treeOf(first));
  let [plain, count] = [first, 0];
  for (const { edits, isEvicted, throws, showsState } of drawn) {
    if (isEvicted) copies.evict();
    if (hasChunks(copies.inRunner)) count++;
    const work = ({ state }) => [applyEdits(state, edits), showsState && state];
    // The next call must find the state as it was, and the index of its keys too.
    if (throws) assert.throws(() => copies.call((c) => work(c) && assert.fail("on purpose")), /on purpose/u);
    const oldKeys = keyedPartsOf(plain).map(keysOf);
    assertSameData(copies.call(work), work({ state: plain }));
    if (!isEvicted) compareLookups(copies.inRunner.state, plain, oldKeys);
    plain = treeOf(plain);
    // An expansion decodes all chunks.
    if (showsState) assertSameData(expand(copies.busy.state), plain);
    for (const part of Object.values(copies.busy.state)) {
      const lengths = part instanceof Chunked ? part.chunks.map(({ length }) => length) : [];
      const isFilled = (length, at) =>
        length <= chunkEntries && (2 * length >= chunkEntries || at === lengths.length - 1);
      assert.ok(lengths.every(isFilled), `chunks of ${lengths.join()} entries`);
    }
  }
  assertSameData(expand(copies.busy.state), plain);
  return count;
}

test("random methods work on chunked containers as on plain ones, with chunks of any size", async () => {
  let count = 0;
  const limits = fc.tuple(fc.constantFrom(1, 2, 2, 3, 4, 4, 8, 32), fc.constantFrom(0, 0, 0, 8 << 10));
  const property = fc.property(limits, shapes, calls, ([chunkEntries, eagerBytes], shape, drawn) => {
    const restore = lowerKnobs({ "rooms.chunkEntriesMax": chunkEntries, "rooms.eagerBytesMax": eagerBytes });
    try {
      count += compareWithPlain(stateOf(shape, chunkEntries), drawn, chunkEntries);
    } finally {
      restore();
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 35 });
  assertCoverage(count > 25, `only ${count} calls have met chunks`);
});

function chunkedCopies(app?: AppCode): Copies {
  const entries = Array.from({ length: 200 }, (_, n) => [`k${n}`, { n }] as const);
  const state = {
    object: Object.fromEntries(entries),
    map: new Map(entries),
    list: entries,
    set: new Set(entries.keys()),
  };
  const copies = new Copies(treeOf(state), app);
  copies.call(changeEach);
  assert.ok(hasChunks(copies.inRunner));
  return copies;
}

function changeEach({ state: { object, map, list, set } }): number {
  list.push(map.get("k70").n++);
  set.add(set.size);
  return ++object.k70.n;
}

test("a small change copies no container, replaces one chunk, and leaves the old state as it was", (t) => {
  const copies = chunkedCopies();
  const old = copies.busy.state;
  const shallowCopy = t.mock.method(Chunked.prototype, "shallowCopy");
  copies.call(changeEach);
  assert.equal(shallowCopy.mock.callCount(), 0);
  for (const [name, { chunks }] of Object.entries<Chunked>(copies.busy.state))
    assert.equal(chunks.filter((chunk) => !old[name].chunks.includes(chunk)).length, 1, name);
  assert.deepEqual(old.object.valueAt(70), { n: 71 });
});

test("a bundle of an earlier release gets plain data", () => {
  const app = appOf();
  const call: AppCode["call"] = (stored, ...rest) => {
    assert.ok(stored === null || !hasChunks(stored));
    return app.call(stored, ...rest);
  };
  assert.equal(chunkedCopies({ call } as AppCode).call(changeEach), 72);
});

test("repeated timers, migrations and typed arrays work in a chunked room", () => {
  const copies = chunkedCopies(appOf({ timer: (c) => c.setTimer(changeEach(c) < 75 ? 0 : null) }));
  copies.call((c) => c.setTimer(0));
  copies.apply(copies.calls.fire("any/a", copies.inRunner, LIMITS, false, (work) => work()));
  const double = (old) => ({ ...old, object: { ...old.object, k70: { n: 2 * old.object.k70.n } } });
  copies.calls = new RoomCalls(appOf({ migrations: { double } }), 100, () => 0);
  assert.equal(copies.call(changeEach), 151);
  copies.call((c) => void (c.state.object.k1 = new Uint8Array(1)));
  assert.throws(() => copies.call((c) => c.state.object.k1[0]++), /in place/u);
  assert.equal(copies.call(changeEach), 152);
});

test("a chunked container refuses what a plain one refuses", () => {
  const copies = chunkedCopies();
  const nest = (value: unknown, levels: number): unknown => (levels === 0 ? value : [nest(value, levels - 1)]);
  const cases = [
    { work: ({ object }) => (object.k1 = nest), error: /\["object"\]\["k1"\]: it is a function/u },
    { work: ({ object }) => (object["\uD800"] = 1), error: /half a surrogate pair/u },
    { work: ({ object }) => (object[Symbol.iterator] = 1), error: /with symbols/u },
    { work: ({ object }) => (object.self = object), error: /contain itself/u },
    { work: ({ list }) => (list[999] = 1), error: /with holes/u },
    { work: ({ list }) => (list.name = 1), error: /only indexes/u },
    { work: (state) => (state.map = nest(state.map.set(1, 1), 61)), error: /64 levels/u },
  ];
  for (const { work, error } of cases) assert.throws(() => copies.call((c) => void work(c.state)), error);
});
