import assert from "node:assert/strict";
import { test } from "node:test";
import { DELETE_STATE, fromReducer, PersistentMap } from "@quorate/machine";
import { KINDS, OneReducer } from "../one-reducer.ts";

const DATE_MS = 1_800_000_000_000;
const reducerOf = (fields) => fromReducer({ name: "m", version: 1, ...fields });

/** The state is the due time, and a command replaces it. Null keeps it. */
const alarmOf = (clock: "dueMs" | "dueDateMs", fields = {}) =>
  reducerOf({
    initial: Infinity,
    apply: (dueMs, next) => [next ?? dueMs, "set"],
    timer: { [clock]: (dueMs) => dueMs, fire: () => Infinity },
    ...fields,
  });

for (const [kind, setup] of KINDS) {
  test(`${kind}: a command that returns no pair, or no state, fails and changes nothing`, () => {
    const initial = ["a", "b"];
    const slips = {
      same: (list) => list,
      initial: () => initial,
      short: (list) => [list],
      long: (list) => [...list, "more"],
      lost: () => [undefined, "ok"],
    };
    const apply = (list, name) => (Array.isArray(name) ? [name, "set"] : slips[name](list));
    // A small state is lent as a copy, and a large one as a proxy.
    for (const list of [
      ["ann", "ben"],
      ["ann", Array(1_000).fill("ben")],
    ]) {
      const one = new OneReducer(reducerOf({ initial, apply, commands: slips }), setup);
      assert.equal(one.call(list), "set");
      for (const name of Object.keys(slips)) {
        const advice = name === "lost" ? "DELETE_STATE" : String.raw`Write \[state, result\]`;
        assert.match(one.call(name) as string, new RegExp(`^MACHINE_FAULT.*"apply".*${advice}`));
        assert.match(one.call([name]) as string, new RegExp(`^MACHINE_FAULT.*"${name}".*${advice}`));
      }
      assert.deepEqual(one.read(), list);
    }
  });

  test(`${kind}: a log of version 11 takes the first items of any list for the state and the result`, () => {
    const reducer = reducerOf({ initial: ["a", "b", "c"], apply: (list) => list });
    const one = new OneReducer(reducer, { ...setup, logVersion: 11 });
    assert.deepEqual([one.call(null), one.read()], ["b", "a"]);
  });

  test(`${kind}: a command may not set a timer to a time of the other clock`, () => {
    for (const { clock, accepted, refused, advice } of [
      {
        clock: "dueMs",
        accepted: [1e12 - 1, 1e13, Number.MAX_SAFE_INTEGER, Infinity],
        refused: [1e12, DATE_MS, 1e13 - 1],
        advice: /at\.logTimeMs \+ delayMs/,
      },
      {
        clock: "dueDateMs",
        accepted: [-1, 0, 1e12, DATE_MS, Infinity],
        refused: [0.5, DATE_MS / 1_000, 1e12 - 1],
        advice: /room\.dateMs \+ delayMs/,
      },
    ] as const) {
      const one = new OneReducer(alarmOf(clock), setup);
      for (const ms of accepted) {
        assert.equal(one.call(ms), "set");
        for (const wrongMs of refused) assert.match(one.call(wrongMs) as string, advice);
        assert.equal(one.read(), ms);
      }
    }
  });

  test(`${kind}: a timer that sets itself to a date fails, and is reported`, () => {
    const one = new OneReducer(alarmOf("dueMs", { timer: { dueMs: (ms) => ms, fire: () => DATE_MS } }), setup);
    one.call(100);
    one.pass(200);
    assert.equal(one.read(), 100);
    assert.match(String(one.faults[0]!.error), /is a date and not a log time/);
  });

  test(`${kind}: a wrong timer from log version 11 does not keep its state from taking commands`, () => {
    for (const [clock, wrongMs, rightMs] of [
      ["dueMs", DATE_MS, 5_000],
      ["dueDateMs", 5_000, DATE_MS],
    ] as const) {
      const one = new OneReducer(alarmOf(clock), { ...setup, logVersion: 11, restarts: true });
      assert.equal(one.call(wrongMs), "set");
      one.activate("session", 12);
      assert.deepEqual([one.call(null), one.call(rightMs)], ["set", "set"]);
      assert.match(one.call(wrongMs) as string, /^MACHINE_FAULT/);
    }
  });

  test(`${kind}: a stored date does not keep an earlier deadline from firing`, () => {
    const firstOf = (queue) => queue.keys().next().value;
    const reducer = reducerOf({
      initial: PersistentMap.empty(),
      apply: (queue, dueMs) => [queue.with(dueMs, null), null],
      timer: { dueMs: firstOf, fire: (queue) => queue.without(firstOf(queue)) },
    });
    const one = new OneReducer(reducer, { ...setup, logVersion: 11 });
    for (const dueMs of [100, DATE_MS]) one.call(dueMs);
    one.activate("session", 12);
    one.pass(200);
    assert.deepEqual([[...(one.read() as Map<number, null>).keys()], one.faults], [[DATE_MS], []]);
  });
}

test("the initial state of a room does not excuse a log time as dueDateMs", () => {
  const timer = { dueDateMs: (usedMs) => usedMs + 60_000, fire: () => DELETE_STATE };
  const one = new OneReducer(alarmOf("dueDateMs", { initial: 0, timer }), { isKeyed: true });
  assert.match(one.call(7) as string, /before September 2001/);
});

test("a job may not be due at a log time", () => {
  const apply = (state, dueDateMs, _at, room) => (room.addJob("mails", 1, { dueDateMs }), [state, null]);
  const one = new OneReducer(reducerOf({ initial: 0, effects: true, apply }));
  assert.match(one.call(5_000) as string, /room\.addJob: dueDateMs is 5000, which is before September 2001/);
});
