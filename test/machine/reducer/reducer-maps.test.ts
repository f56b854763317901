import assert from "node:assert/strict";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { decodeWithMaps, encodeWithMaps, lowerKnobs } from "@quorate/base";
import { fromReducer, PersistentMap, readWholeImage } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import * as fc from "fast-check";
import { KINDS, OneReducer } from "../one-reducer.ts";

const head = { name: "m", version: 1 };
const at = { revision: 1, logTimeMs: 0, session: 1, version: 1 };
const context = { resultBytesMax: 1 << 20, holdsLock: () => false, sessionLives: () => true };
const numbers = (count: number) => PersistentMap.from(Array.from({ length: count }, (_, key) => [key, { key }]));

const NONE = PersistentMap.empty<number, { key: number }>();
const VERBS = ["put", "delete", "save", "revert", "clear", "pick", "replace", "throw", "return a function"] as const;
type Command = readonly [(typeof VERBS)[number], number, typeof NONE];

/** Its results reveal each identity that a restore could change. */
const shelves = fromReducer({
  ...head,
  initial: { now: NONE, saved: [NONE], picked: undefined as unknown, dueMs: Infinity },
  apply(state, [verb, key, sent]: Command, { logTimeMs, session }) {
    const { now, saved, picked } = state;
    const changes = {
      put: () => ({ now: now.with(key, { key }), dueMs: logTimeMs + key }),
      delete: () => ({ now: now.without(key) }),
      save: () => ({ saved: [now, saved[0]!] }),
      revert: () => ({ now: saved.at(-1)! }),
      clear: () => ({ now: NONE }),
      pick: () => ({ picked: now.get(key), now: now.with(100 + session, { key }) }),
      replace: () => ({ now: sent }),
      throw: () => ({ now: now.with(key, { key }).with(Number.NaN, { key }) }),
      "return a function": () => ({ now: now.with(-1, { key }) }),
    };
    assert.ok(!now.has(-1), "a command with a bad result is undone");
    const seen = [now, saved.indexOf(now), now === NONE, picked === now.get(key), now.get(key) === saved[0]!.get(key)];
    return [{ ...state, ...changes[verb]() }, (verb === "return a function" ? String : seen) as unknown];
  },
  timer: { dueMs: ({ dueMs }) => dueMs, fire: (state) => ({ ...state, now: state.now.without(0), dueMs: Infinity }) },
  sessionEnded: (state, session) => ({ ...state, now: state.now.without(100 + session) }),
});

for (const [kind, setup] of KINDS) {
  test(`${kind}: a machine with maps gives equal results and bytes, with and without restores`, async (t) => {
    t.after(lowerKnobs({ "maps.pageBytes": 100 }));
    const command = fc.tuple(fc.constantFrom(...VERBS), fc.nat(4), fc.nat(5).map(numbers));
    await fc.assert(
      fc.property(fc.array(command, { minLength: 5 }), (commands) => {
        const steady = new OneReducer(shelves, setup);
        const restarted = new OneReducer(shelves, { ...setup, restarts: true });
        for (const each of commands) {
          const result = steady.call(each);
          assert.equal(typeof result === "string", each[0] === "throw" || each[0] === "return a function");
          assert.deepEqual(restarted.call(each), result);
          for (const machine of [steady, restarted]) machine.pass(1);
          assert.deepEqual(restarted.image(), steady.image());
        }
      }),
      { seed: 1, numRuns: 20 },
    );
  });

  test(`${kind}: a command with a map is refused until the log knows maps, even if its check drops the map`, () => {
    const counter = fromReducer({ ...head, initial: 0, checkCommand: () => 1, apply: (sum, add) => [sum + add, sum] });
    const machine = new OneReducer(counter, { ...setup, logVersion: 8 });
    assert.match(String(machine.call({ unused: NONE })), /^BAD_COMMAND: not all nodes run a release/);
    assert.equal(machine.call({}), 0);
    machine.activate("session", 9);
    assert.equal(machine.call({ unused: NONE }), 1);
  });

  test(`${kind}: in sloppy mode, a change of a map's value fails its command`, () => {
    const source = `return fromReducer({ name: "m", version: 1, initial, apply(map, changes) {
      const value = map.without(1).get(0);
      if (changes) value.key++;
      return [map.with(2, value), map.size];
    } })`;
    const reducer = compileFunction(source, ["fromReducer", "initial"])(fromReducer, numbers(2));
    for (const logVersion of [10, 11]) {
      const machine = new OneReducer(reducer, { ...setup, logVersion });
      assert.match(String(machine.call(true)), /^MACHINE_FAULT: .*"apply" changed .* in place/);
      assert.deepEqual([machine.call(false), machine.call(false)], [2, 3]);
    }
  });
}

test("a map from a memoized function enters the state as a copy, with and without restores", () => {
  const memo = new WeakMap<object, typeof NONE>();
  const grow = (map: typeof NONE) => memo.getOrInsertComputed(map, () => map.with(1, { key: 1 }));
  const reducer = fromReducer({
    ...head,
    initial: { base: NONE, grown: NONE },
    apply: ({ base, grown }, _command: null) => [{ base, grown: grow(base) }, grown === grow(base)],
  });
  for (const restarts of [false, true]) {
    const machine = new OneReducer(reducer, { restarts });
    assert.deepEqual([machine.call(null), machine.call(null)], [false, false]);
  }
});

test("a room with a map can be imported once the log knows maps", () => {
  const rooms = fromReducer({ ...head, initial: NONE, apply: (map, _command: null) => [map, null] });
  const machine = new OneReducer(rooms, { isKeyed: true, logVersion: 8 });
  const edit = { replaceRoom: "room", record: [encodeWithMaps(numbers(2)), null, null, []], overwrites: false };
  assert.match(String(machine.call(edit, "")), /^MACHINE_FAULT: .*Complete the upgrade/);
  machine.activate("session", 9);
  assert.equal(machine.call(edit, ""), "done");
  assert.deepEqual(machine.read(), numbers(2));
});

test("machineSuite passes a machine with maps, and names the entry in which two runs differ", () => {
  const command = (random: () => number) => [VERBS[Math.floor(random() * 7)]!, Math.floor(random() * 3), numbers(2)];
  for (const { run } of machineSuite(shelves, { command: command as never, runs: 1, steps: 20 })) run();
  let key = 0;
  const impure = fromReducer({
    ...head,
    initial: NONE,
    apply: (map, _command: null) => [map.with(7, { key: key++ }), null],
  });
  assert.throws(machineSuite(impure, { command: () => null })[1]!.run, /state\[7\]\.key is \d+, not \d+/);
});

test("a full node tells commands that grow a map from those that shrink it", () => {
  const machine = shelves.create(context);
  machine.apply(["replace", 0, numbers(3)], at);
  const judge = (command: Command) => ({
    grows: machine.needsMemory!(command, at),
    shrinks: machine.freesSpace!(command, at),
  });
  assert.deepEqual(judge(["put", 3, NONE]), { grows: true, shrinks: false });
  assert.deepEqual(judge(["put", 2, NONE]), { grows: false, shrinks: false });
  assert.deepEqual(judge(["delete", 2, NONE]), { grows: false, shrinks: true });
});

test("an image that is cut anywhere is refused", (t) => {
  t.after(lowerKnobs({ "maps.pageBytes": 1 }));
  const machine = shelves.create(context);
  machine.apply(["replace", 0, numbers(3)], at);
  const bytes = readWholeImage(machine.image());
  for (let length = 0; length < bytes.length; length++) {
    const restore = shelves.restore(context, 1);
    restore.push(bytes.subarray(0, length));
    assert.throws(() => restore.end(), { code: "LOG_CORRUPT" });
  }
});

type Queue = PersistentMap<[dueMs: number, id: number], null>;

function queueMachine(handle: (queue: Queue, first: [number, number]) => Queue) {
  const firstOf = (queue: Queue) => queue.keys().next().value;
  const due: Queue = PersistentMap.from(Array.from({ length: 25 }, (_, id) => [[5, id], null]));
  return new OneReducer(
    fromReducer({
      ...head,
      initial: { due, fired: 0 },
      apply: (state, _command: null) => [state, null],
      query: ({ fired }) => fired,
      timer: {
        dueMs: (state) => firstOf(state.due)?.[0] ?? Infinity,
        fire: (state) => ({ due: handle(state.due, firstOf(state.due)!), fired: state.fired + 1 }),
      },
    }),
  );
}

for (const [what, handle] of Object.entries<Parameters<typeof queueMachine>[0]>({
  removes: (queue, first) => queue.without(first),
  postpones: (queue, first) => queue.without(first).with([1_000, first[1]], null),
})) {
  test(`a timer that ${what} many entries with one due time takes several clock steps`, (t) => {
    t.after(lowerKnobs({ "maps.firingsMax": 10 }));
    const machine = queueMachine(handle);
    for (const fired of [10, 20, 25]) {
      machine.pass(5);
      assert.equal(machine.read(), fired);
    }
    assert.deepEqual(machine.faults, []);
  });
}

test("a timer that leaves its entry in the map is reported, and changes nothing", () => {
  const machine = queueMachine((queue, first) => queue.with(first, null));
  machine.pass(5);
  assert.equal(machine.read(), 0);
  assert.match(String(machine.faults[0]!.error), /is still due/);
});

test("a map does not lower the number of firings that the rest of its state allows", (t) => {
  t.after(lowerKnobs({ "maps.firingsMax": 10 }));
  const deadlines = Array.from({ length: 1_100 }, () => 5);
  const machine = new OneReducer(
    fromReducer({
      ...head,
      initial: { other: NONE, deadlines, fired: 0 },
      apply: (state, _command: null) => [state, null],
      query: ({ fired }) => fired,
      timer: {
        dueMs: (state) => state.deadlines[state.fired] ?? Infinity,
        fire: (state) => ({ ...state, fired: state.fired + 1 }),
      },
    }),
  );
  machine.pass(5);
  assert.deepEqual(machine.faults, []);
  assert.equal(machine.read(), deadlines.length);
});

test("bytes that hide a map are refused, as older replicas refuse them", () => {
  const [map, key] = [encodeWithMaps(NONE), encodeWithMaps("a")];
  const underRepeatedKey = [0xa2, ...key, ...map, ...key, 0];
  const inTypedArray = [0xd8, 64, 0x81, ...map];
  for (const bytes of [underRepeatedKey, inTypedArray])
    assert.throws(() => decodeWithMaps(Uint8Array.from(bytes)), /Cannot decode a value/);
});

test("an initial state whose maps are too large for the log is refused at once", () => {
  const half = PersistentMap.from([[0, "x".repeat(600_000)]]);
  const define = (initial: unknown) => fromReducer({ ...head, initial, apply: (state) => [state, null] });
  define([half]);
  assert.throws(() => define([half, half.with(1, "")]), { code: "BAD_OPTION", message: /fill them by commands/ });
});
