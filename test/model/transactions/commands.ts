/**
 * What the callers of transactions do. A part is `[target, method, ...arguments]`, and its target is a room
 * (`MACHINE/KEY`) or a keyspace (`NAME/TENANT`).
 */
import * as fc from "fast-check";
import { TOO_LATE_MS } from "../../../sim/src/world/step-traps.ts";
import { FAULTS } from "../harness/program.ts";
import { few, flag, named, operator, some } from "../kv/commands.ts";

export const ROOMS = ["accounts/ann", "accounts/ben", "accounts/cat", "notes/ann"];
export const SPACES = ["stock/", "mail/ann"];
export const KEYS = ["a", "b", "c", "d"];

const account = fc.constantFrom(...ROOMS.slice(0, 3));
const room = fc.constantFrom(...ROOMS);
const space = fc.constantFrom("stock/", ...SPACES);
const key = fc.constantFrom(...KEYS);
const text = fc.constantFrom("1", "2", "5", "x");
const range = fc.constantFrom({ prefix: "" }, { from: "a", end: "c" }, { from: "b", end: "d" }, { from: "c" });
const paging = { limit: fc.nat(2), after: key, descending: flag, keysOnly: flag };
const lifetime = fc.constantFrom({}, {}, { keepLifetime: true }, { ttlMs: 3_600_000 });
const part = (target: fc.Arbitrary<string>, name: string, ...parameters: fc.Arbitrary<unknown>[]) =>
  fc.tuple(target, fc.constant(name), ...parameters);
const weighted = (...choices: [weight: number, arbitrary: fc.Arbitrary<unknown>][]) =>
  fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })));

const call = weighted(
  [24, part(account, "call", fc.constantFrom(2, 1, 1, 1, 0, -1, -1, -2))],
  [8, part(fc.constant("notes/ann"), "call", fc.constantFrom("x", "y", "z"))],
  [1, part(account, "call", fc.constant("throw"))],
);
const change = weighted(
  [6, part(space, "put", key, text, lifetime)],
  [1, part(space, "touch", key, lifetime)],
  [3, part(space, "delete", key, fc.constant({}))],
  [1, part(space, "deleteRange", range, fc.constant({}))],
  [2, part(space, "increment", key, fc.constantFrom(1, -2))],
  [1, part(space, "append", key, text)],
);
const write = fc.oneof(call, change);
const readOne = fc.oneof(part(room, "read"), part(space, "get", key));
const read = weighted([4, readOne], [2, part(space, "range", range, some(paging))], [1, part(space, "count", range)]);

const condition = fc.oneof(
  part(space, "value", key, fc.constant("!="), text),
  part(space, "version", fc.oneof(key, range), operator, fc.nat(2)),
  part(space, "absent", key),
  part(space, "present", key),
);
const operation = weighted(
  [5, change],
  [1, part(space, "get", key)],
  [2, part(space, "range", range, some({ ...paging, countOnly: flag }))],
  [1, part(space, "compareAndSet", key, fc.option(text, { freq: 2 }), fc.option(text), lifetime)],
);
const addition = weighted(
  [7, named("call", call, fc.constant({}))],
  [1, named("call", call, fc.record({ expect: fc.constantFrom(0, 1, 2, "") }))],
  [7, named("do", operation)],
);
const guarded = weighted(
  [3, addition],
  [2, named("when", condition)],
  [2, named("otherwise", fc.oneof(call, operation))],
);

/** What the function of `transact` does. `ifOdd` depends on what it has read, so a second run may use other keys. */
const readsOf = (each: fc.Arbitrary<unknown>) =>
  weighted(
    [8, named("read", each)],
    [1, named("readAtOnce", fc.array(each, { minLength: 2, maxLength: 3 }))],
    [1, named("ifOdd", named("read", each))],
    [3, named("sleep", fc.constantFrom(5, 30, 30, 300))],
  );
const action = weighted([7, named("write", write)], [2, named("ifOdd", named("write", write))], [1, readsOf(read)]);
const script = fc.tuple(few(readsOf(read), 4), few(action, 4)).map((halves) => halves.flat());
const throws = weighted([8, fc.constant(false)], [1, fc.constant(true)]);
/** The caller gives up early, by its time limit or its signal. */
const haste = weighted(
  [7, fc.constant(null)],
  [1, fc.record({ by: fc.constantFrom("timeoutMs", "signal"), ms: fc.constantFrom(2, 5, 12, 40) })],
);
const idempotencyKey = weighted([4, fc.constant(null)], [1, fc.constantFrom("1", "2", "3", "4", "5", "6")]);

/** Each way to read one key, also as a range. */
const readOfKey = (name: string, one: string) => {
  const narrow = { from: one, end: `${one}0` };
  return { get: [name, "get", one], range: [name, "range", narrow, {}], count: [name, "count", narrow] };
};
/** A key or a room, with the additions that create and remove it, and a read of it. */
const cell = weighted(
  [
    5,
    fc.tuple(space, key, fc.constantFrom("get", "get", "get", "get", "range", "count")).map(([name, one, how]) => ({
      on: ["do", [name, "put", one, "1", {}]],
      off: ["do", [name, "delete", one, {}]],
      read: readOfKey(name, one)[how],
    })),
  ],
  [
    1,
    account.map((name) => ({
      on: ["call", [name, "call", 1], {}],
      off: ["call", [name, "call", -1], {}],
      read: [name, "read"],
    })),
  ],
);
/** Transactions across groups that have no key in common, each with a read of what it writes. */
const disjoint = fc
  .tuple(
    space,
    fc.shuffledSubarray(KEYS, { minLength: 3, maxLength: 3 }),
    fc.constantFrom("get", "range", "range", "count"),
    text,
  )
  .map(([name, keys, how, value]) =>
    keys.map((one, index) => ({
      additions: [
        ...SPACES.map((each) => ["do", [each, "put", one, value, {}]]),
        ["call", [ROOMS[index], "call", 1], {}],
      ],
      read: readOfKey(name, one)[how],
    })),
  );

export const COMMANDS = {
  atomic: [6, few(addition, 5), haste],
  guardedAtomic: [6, few(guarded, 6), haste],
  transact: [14, script, throws, idempotencyKey, haste],
  readOnly: [4, few(readsOf(readOne), 5)],
  misbehave: [1, script, flag],
  crowd: [1, room, write],
  readDuringSwaps: [3, cell, cell, fc.option(write, { freq: 2 })],
  readUnresolved: [1, disjoint],
  write: [6, write],
  read: [6, readOne],
  move: [2, ...FAULTS["move"]!.slice(1)],
  // After the long delay, a participant has asked for the outcome.
  trap: [3, ...FAULTS["trap"]!.slice(1, -1), weighted([5, FAULTS["trap"]![3]!], [1, fc.constant(TOO_LATE_MS)])],
} as const;
