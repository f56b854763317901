import assert from "node:assert/strict";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { fromReducer } from "@quorate/machine";
import { adopt } from "../../../packages/machine/src/state/adopt.ts";
import { decodeSealed, encodeSealed } from "../../../packages/machine/src/state/state-codec.ts";
import { seededRandom } from "../../seeded-random.ts";
import { KINDS, OneReducer } from "../one-reducer.ts";

/** Defines a machine in JavaScript source, which is in sloppy mode as in a CommonJS file. */
function defineSloppy(fields: string): { name: string } {
  const source = `return fromReducer({ name: "m", version: 1, ${fields} })`;
  return compileFunction(source, ["fromReducer"])(fromReducer);
}

const host = { name: "Ann" };
const game = fromReducer({
  name: "game",
  version: 1,
  initial: { players: [host], turn: host, scores: new Map([[host, 0]]) },
  apply({ players, turn, scores }, name: string | null) {
    if (name !== null) {
      const player = { name };
      return [{ players: [...players, player], turn, scores: new Map(scores).set(player, 0) }, name];
    }
    const next = players[(players.indexOf(turn) + 1) % players.length]!;
    const score = scores.get(next)! + 1;
    return [{ players, turn: next, scores: new Map(scores).set(next, score) }, `${next.name} ${score}`];
  },
});

const NOBODY: readonly string[] = [];
const seats = fromReducer({
  name: "seats",
  version: 1,
  initial: [] as readonly (readonly string[])[],
  apply: (rows, _add: null) => [
    [...rows, NOBODY, NOBODY],
    [rows.includes(NOBODY), new Set(rows).size],
  ],
});

const CHANGES = {
  "an assignment": "state.count += 1",
  "a nested assignment": "state.rows[0].seat = 'x'",
  "a new property": "state.rows[0].extra = 1",
  "a deletion": "delete state.count",
  "a new item": "state.rows[state.rows.length] = 1",
  "a property of an array": "state.rows.first = 1",
  "a property of a Map": "state.names['ann'] = 1",
  "a Map": "Map.prototype.set.call(state.names, 'ann', 1)",
  getOrInsert: "state.names.getOrInsert('ann', 1)",
  getOrInsertComputed: "state.names.getOrInsertComputed('ann', () => 1)",
  "a Set": "state.tags.clear()",
  "a Date": "state.day.setTime(9)",
  "a typed array": "state.cells[4] = 1",
  "a buffer": "new DataView(state.cells.buffer).setInt8(0, 1)",
};

for (const [kind, setup] of KINDS) {
  test(`${kind}: two references to one object survive a restart at any step`, () => {
    const images = [false, true].map((restarts) => {
      const machine = new OneReducer(game, { ...setup, restarts });
      const results = ["Ben", "Eve", null, null, null, null].map((name) => machine.call(name));
      assert.deepEqual(results, ["Ben", "Eve", "Ben 1", "Eve 1", "Ann 1", "Ben 2"]);
      return machine.image();
    });
    assert.deepEqual(images[0], images[1]);
  });

  test(`${kind}: a constant of the program gives the same results and bytes, with and without restarts`, () => {
    const images = [false, true].map((restarts) => {
      const machine = new OneReducer(seats, { ...setup, restarts });
      assert.deepEqual(
        [machine.call(null), machine.call(null), machine.call(null)],
        [
          [false, 0],
          [false, 1],
          [false, 2],
        ],
      );
      return machine.image();
    });
    assert.deepEqual(images[0], images[1]);
  });

  test(`${kind}: a log of version 2 replays to its old results, although its encoding loses shared references`, () => {
    const machine = new OneReducer(seats, { ...setup, logVersion: 2 });
    machine.call(null);
    assert.deepEqual(machine.call(null), [true, 1]);
  });

  test(`${kind}: replicas that shared different parts under log version 2 agree under version 3`, () => {
    const outcomes = [false, true].map((restarts) => {
      const machine = new OneReducer(seats, { ...setup, restarts, logVersion: 2 });
      machine.call(null);
      machine.activate("session", 3);
      return [machine.call(null), machine.call(null)];
    });
    assert.deepEqual(outcomes[0], [
      [false, 2],
      [false, 3],
    ]);
    assert.deepEqual(outcomes[1], outcomes[0]);
  });

  test(`${kind}: in sloppy mode, every change in place fails and changes nothing, in small and large states`, () => {
    for (const [what, change] of Object.entries(CHANGES)) {
      for (const [length, logVersion] of [
        [1, 11],
        [1_000, 11],
        [1_000, 10],
      ]) {
        const fields = `
          initial: { count: 0, rows: Array.from({ length: ${length} }, () => ({ seat: "" })), names: new Map(),
            tags: new Set([1]), day: new Date(5), cells: new Uint8Array(5) },
          apply: (state, changes) => { if (changes) ${change}; return [{ ...state }, "done"]; }`;
        const machine = new OneReducer(defineSloppy(fields), { ...setup, logVersion });
        const before = machine.read();
        assert.match(String(machine.call(true)), /^MACHINE_FAULT: .*(?:read-only|incompatible receiver)/, what);
        assert.equal(machine.call(false), "done");
        assert.deepEqual(machine.read(), before, what);
      }
    }
  });

  test(`${kind}: a timer that changes the state in place fails, and the error names the place`, () => {
    const fields = `initial: null, apply: () => [{ rows: [{ due: 5 }] }, null],
      timer: { dueMs: (state) => state?.rows[0].due ?? Infinity, fire(state) { state.rows[0].due = 1e9; return state; } }`;
    const machine = new OneReducer(defineSloppy(fields), setup);
    machine.call(null);
    machine.pass(5);
    assert.match(String(machine.faults[0]?.error), /"fire" changed state\["rows"\]\["0"\] in place/);
  });

  test(`${kind}: typed arrays of a large state cannot be changed by a command or a query`, () => {
    const board = fromReducer({
      name: "board",
      version: 1,
      initial: { cells: new Uint16Array(5_000) },
      apply(state, copies: boolean) {
        const cells = copies ? state.cells.slice() : state.cells;
        return [{ cells }, ++cells[4_999]!];
      },
      query: ({ cells }) => ++cells[4_999]!,
    });
    const machine = new OneReducer(board, setup);
    assert.match(String(machine.call(false)), /changed state\["cells"\] in place/);
    assert.throws(() => machine.read(), /"query" changed state\["cells"\] in place/);
    assert.equal(machine.call(true), 1);
    assert.equal(machine.call(true, "other room"), setup.isKeyed === true ? 1 : 2);
  });

  test(`${kind}: log version 2 keeps the results that it acknowledged`, () => {
    const fields = `initial: { count: 0, cells: new Uint8Array(1) },
      apply(state) { state.count += 1; return [{ ...state }, [state.count, ++state.cells[0]]]; }`;
    const machine = new OneReducer(defineSloppy(fields), { ...setup, logVersion: 2 });
    assert.deepEqual(
      [machine.call(null), machine.call(null)],
      [
        [0, 1],
        [0, 2],
      ],
    );
    machine.activate("session", 3);
    assert.match(String(machine.call(null)), /^MACHINE_FAULT/);
    assert.deepEqual(machine.read(), { count: 0, cells: Uint8Array.of(2) });
  });
}

test("a sloppy library that strict code calls cannot change a small state in silence", () => {
  const set = compileFunction("object[key] = 1", ["object", "key"]);
  const machine = new OneReducer(
    fromReducer({
      name: "m",
      version: 1,
      initial: {},
      apply: (state, key: string) => [state, set(state, key) as null],
    }),
  );
  assert.match(String(machine.call("a")), /changed state in place/);
});

test("a large state is not copied for each call", () => {
  const seen = new Set<unknown>();
  const initial = Array.from({ length: 1_000 }, (_, index) => index);
  const machine = new OneReducer(
    fromReducer({ name: "m", version: 1, initial, apply: (state) => [state, seen.add(state).size] }),
  );
  assert.deepEqual([machine.call(null), machine.call(null)], [1, 1]);
});

test("a reducer may change a structuredClone of its state", () => {
  const fields = `initial: { rows: [new Map()] },
    apply(state, key) { const next = structuredClone(state); return [next, next.rows[0].set(key, 1).size]; }`;
  const machine = new OneReducer(defineSloppy(fields));
  assert.deepEqual([machine.call("a"), machine.call("b")], [1, 2]);
});

test("a cycle is refused, and 60 levels of doubled references stay small", () => {
  const cycle: unknown[] = [];
  cycle.push({ cycle });
  assert.throws(() => adopt(cycle), /at \["0"\]\["cycle"\]: it is a cycle/);
  let doubled: unknown[] = [];
  for (let level = 0; level < 60; level++) doubled = [doubled, doubled];
  assert.ok(encodeSealed(adopt(doubled)).length < 1_000);
});

test("random graphs are decoded to the same graph, and encoded to the same bytes again", () => {
  /** Describes a value, with the same number for each reference to one object. */
  const shape = (value: unknown, ids = new Map<unknown, number>()): unknown => {
    if (typeof value !== "object" || value === null) return value;
    if (ids.has(value)) return `#${ids.get(value)}`;
    ids.set(value, ids.size);
    if (value instanceof Date || ArrayBuffer.isView(value)) return structuredClone(value);
    const parts = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value);
    return [value.constructor.name, ...parts.flat().map((part) => shape(part, ids))];
  };
  for (let seed = 0; seed < 300; seed++) {
    const random = seededRandom(seed);
    const pool: unknown[] = [
      null,
      undefined,
      -0,
      NaN,
      1.5,
      2n,
      "é",
      new Date(7),
      Uint8Array.of(1),
      Float64Array.of(NaN),
    ];
    const pick = (): unknown => pool[Math.floor(random() ** 0.5 * pool.length)];
    const some = (): unknown[] => Array.from({ length: Math.floor(random() * 4) }, pick);
    const makers = [
      some,
      () => new Set(some()),
      () => new Map(some().map((key) => [key, pick()])),
      () => Object.fromEntries(some().map((part, index) => [index % 2 === 0 ? `k${index}` : 9 - index, part])),
    ];
    for (let count = 0; count < 12; count++) pool.push(makers[Math.floor(random() * 4)]!());
    const value = pool.slice(-3);
    const bytes = Uint8Array.from(encodeSealed(adopt(value)));
    const decoded = decodeSealed(bytes);
    assert.deepEqual(shape(decoded), shape(value), `seed ${seed}`);
    assert.deepEqual(Uint8Array.from(encodeSealed(decoded)), bytes, `seed ${seed}`);
  }
});
