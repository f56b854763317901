import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import fc from "fast-check";
import { type AppCode, loadApp, room } from "@quorate/app";
import { decodeCbor, hasChunks, levelsOf, lowerKnobs, weightOf } from "@quorate/base";
import { Chunked, decodeSealed, encodeChunked, encodeSealed, expand } from "@quorate/machine";
import { applyChange, decodeRoom, type Outcome, outcomeCodec } from "../../packages/app/src/outcomes/outcome.ts";
import { RoomCalls } from "../../packages/app/src/runner/room-calls.ts";
import { withRoomGlobals } from "../../sim/src/world/room-globals.ts";
import { initial, methods, runMethod, treeOf } from "../model/methods/edits.ts";

const LIMITS = { deploy: 1, dateMs: 9, resultBytesMax: 1e9, roomBytesMax: 1e9, timerRetryMs: 1 };
const show = (value: unknown): string => inspect(value, { depth: null, breakLength: Infinity });
const bytesOf = (stored: unknown): Uint8Array => new Uint8Array(encodeSealed(stored));

function appOf(more: object = {}): AppCode {
  return loadApp(
    { any: room({ name: "any", state: null, methods: { run: (c, work) => work(c) }, ...more }) },
    () => {},
  );
}

/** One room in a runner, in a replica that keeps it decoded, and in two that decode it for each call: at once, and lazily. */
class Copies {
  inRunner = null;
  busy = null;
  #idle = null;
  #lazy = null;
  #changes = 0;
  calls: RoomCalls;

  constructor(state: unknown, app: AppCode = appOf()) {
    this.calls = new RoomCalls(app, 1, () => 0);
    this.call((c) => void (c.state = state));
  }

  call(work: (c) => unknown): unknown {
    const run = () => this.calls.call("any/a", this.inRunner, ["run", work, 1], LIMITS);
    return decodeCbor(this.apply(withRoomGlobals(0, () => 0, run)));
  }

  apply({ next, outcome }): Uint8Array {
    const { ending, value, change } = outcomeCodec.decode(outcome) as Outcome;
    if (ending !== "result") throw new Error(new TextDecoder().decode(value));
    if (change === null) return value;
    const bytes = new Uint8Array(encodeChunked(applyChange(this.#lazy, change)));
    this.#lazy = decodeRoom(bytes);
    const isEvicted = ++this.#changes % 3 === 0;
    this.inRunner = isEvicted ? decodeRoom(bytes) : next;
    this.busy = applyChange(this.busy, change);
    this.#idle = decodeSealed(bytesOf(applyChange(this.#idle, change)));
    assert.deepEqual(bytes, bytesOf(this.#idle));
    for (const describe of [bytesOf, weightOf, levelsOf]) assert.deepEqual(describe(this.busy), describe(this.#idle));
    return value;
  }
}

/** Returns how many of the calls have met chunks. */
function compareWithPlain(first: unknown, works: readonly ((c) => unknown)[]): number {
  const copies = new Copies(treeOf(first));
  const plain = { state: first };
  let count = 0;
  for (const work of works) {
    if (hasChunks(copies.inRunner)) count++;
    plain.state = treeOf(plain.state);
    assert.equal(show(copies.call(work)), show(work(plain)));
    assert.equal(show(expand(copies.busy.state)), show(plain.state));
  }
  return count;
}

test("random methods work on chunked containers as on plain ones", (t) => {
  t.after(lowerKnobs({ "rooms.chunkEntriesMax": 2, "rooms.eagerBytesMax": 0 }));
  let count = 0;
  const property = fc.property(fc.array(methods, { minLength: 8 }), (calls) => {
    const works = calls.map(({ edits }) => (c) => [runMethod(c, { edits, ending: "return" }, { items: [] }), c.state]);
    count += compareWithPlain(initial(), works);
  });
  fc.assert(property, { seed: 1, numRuns: 15 });
  assert.ok(count > 100);
});

const BY_KEY = [
  ({ object }, key) => (object[key] ??= { n: 0 }).n++,
  ({ object }, key) => [key in object, delete object[key], object[key]],
  ({ object }, key) => [delete object[key], (object[key] = { n: 7 })],
  ({ object }) => Object.keys(object),
  ({ map }, key) =>
    map
      .set(key, map.get(key) ?? [])
      .get(key)
      .push(1, 2, 3),
  ({ map }, key) => [map.delete(key), map.has(key), map.size],
  ({ map }, key) => [map.delete(key), map.set(key, []).size],
  ({ set }, key) => set.add(key).size,
  ({ set }, key) => [set.delete(key), set.has(key)],
  ({ list }, key) => list.push(key, key),
  ({ list }, key) => key in list && (list[key] = list.length),
  ({ list }) => list.pop(),
  (state) => void (state.map = new Map(state.map)),
];

test("changes by key keep the order of keys, across the borders of chunks", (t) => {
  t.after(lowerKnobs({ "rooms.chunkEntriesMax": 4, "rooms.eagerBytesMax": 0 }));
  const key = fc.oneof(
    fc.nat(20),
    fc.constantFrom("a", "b", "01", -1, -0, NaN, undefined, 2 ** 32 - 2, 2 ** 32 - 1, 2 ** 40),
  );
  const call = fc.array(fc.tuple(fc.constantFrom(...BY_KEY), key));
  const list = Array.from({ length: 10 }, (_, index) => 2 * index);
  const object = Object.fromEntries(list.map((n) => [n, { n }]));
  const first = { list, object, map: new Map(list.map((n) => [n, []])), set: new Set(list) };
  const property = fc.property(fc.array(call, { minLength: 20 }), (calls) => {
    const works = calls.map((edits) => (c) => [
      edits.map(([edit, at]) => edit(c.state, at)),
      edits.length < 3 && c.state,
    ]);
    assert.ok(compareWithPlain(first, works) > 0);
  });
  fc.assert(property, { seed: 1, numRuns: 10 });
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
  const copies = chunkedCopies(appOf({ timer: (c) => c.setTimer(changeEach(c) < 75 ? 1 : null) }));
  copies.call((c) => c.setTimer(1));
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
    { work: ({ object }) => (object.k1 = show), error: /\["object"\]\["k1"\]: it is a function/u },
    { work: ({ object }) => (object["\uD800"] = 1), error: /half a surrogate pair/u },
    { work: ({ object }) => (object[Symbol.iterator] = 1), error: /with symbols/u },
    { work: ({ object }) => (object.self = object), error: /contain itself/u },
    { work: ({ list }) => (list[999] = 1), error: /with holes/u },
    { work: ({ list }) => (list.name = 1), error: /only indexes/u },
    { work: (state) => (state.map = nest(state.map.set(1, 1), 61)), error: /64 levels/u },
  ];
  for (const { work, error } of cases) assert.throws(() => copies.call((c) => void work(c.state)), error);
});
