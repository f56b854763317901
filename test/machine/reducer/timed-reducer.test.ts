import assert from "node:assert/strict";
import { test } from "node:test";
import { dueMsOfDate } from "../../../packages/machine/src/date/due-dates.ts";
import { TimedReducer } from "../../../packages/machine/src/reducer/timed-reducer.ts";
import { findRefusal } from "../../../packages/machine/src/contract/refuse.ts";
import { overflow } from "../keyed-group.ts";

const AT = { revision: 1, logTimeMs: 1_000, session: 0, version: 1 };
const reducerOf = (fields, log = {}) =>
  new TimedReducer({ name: "m", version: 1, apply: (state) => [state, "applied"], ...fields }, log);
/** The state is the due time. */
const timerOf = (fire) => ({ timer: { dueMs: (state: number) => state, fire } });
const outboxOf = (fields = {}) => ({ outbox: { isFull: () => false, isDelivering: false, ...fields } });
const send = (room, next) => (room.send("m", "k", 1), next);
const isRefusal = (error: unknown) => findRefusal(error) !== null;

test("a timer runs on log time or on the date, whichever has a time", () => {
  const dueMsOf = (dueMs, dueDateMs) => {
    const timer = {
      ...(dueMs === "none" ? {} : { dueMs: () => dueMs }),
      ...(dueDateMs === "none" ? {} : { dueDateMs: () => dueDateMs }),
    };
    return reducerOf({ timer }).timed(0, 1).dueMs;
  };
  for (const [dueMs, dueDateMs, expected] of [
    [5, "none", 5],
    [undefined, "none", Infinity],
    ["none", 7, dueMsOfDate(7)],
    ["none", Infinity, Infinity],
    [Infinity, 7, dueMsOfDate(7)],
    [5, Infinity, 5],
    [Infinity, Infinity, Infinity],
  ])
    assert.equal(dueMsOf(dueMs, dueDateMs), expected);
  assert.throws(() => dueMsOf(5, 7), /both returned a time/);
  for (const bad of [NaN, -Infinity, "5"]) {
    assert.throws(() => dueMsOf(bad, "none"), /dueMs of "m" returned/);
    assert.throws(() => dueMsOf("none", bad), /dueDateMs of "m" returned/);
  }
});

test("apply must return an array, except in logs of version 2", () => {
  const apply = (logVersion: number) => reducerOf({ apply: () => "ab" }, { logVersion }).apply(0, 0, AT);
  assert.throws(() => apply(3), /must return an array/);
  assert.equal(apply(2)[1], "b");
});

test("while the backlog is full, commands with effects are refused, and timers with effects wait for 1 s", () => {
  const fields = {
    effects: true,
    apply: (state, sends, _at, room) => [sends ? send(room, state) : state, "applied"],
    ...timerOf((state, _at, room) => (state === 0 ? send(room, Infinity) : Infinity)),
  };
  const full = reducerOf(fields, outboxOf({ isFull: () => true }));
  assert.throws(() => full.apply(Infinity, true, AT), isRefusal);
  assert.equal(full.apply(Infinity, false, AT)[1], "applied");
  assert.deepEqual([full.fire(0, AT), full.fire(1, AT).state], [{ state: 0, dueMs: 2_000 }, Infinity]);
  const fullForCommands = reducerOf(fields, outboxOf({ isFull: (_effects, isTimer) => !isTimer }));
  assert.equal(fullForCommands.fire(0, AT).effects.length, 1);
});

test("a timer that needs the date waits for 1 s, and any other error is thrown", () => {
  const fields = timerOf((_state, _at, room) => room.dateMs);
  assert.deepEqual(reducerOf({ ...fields, dates: true }).fire(5, AT), { state: 5, dueMs: 2_000 });
  assert.throws(() => reducerOf(fields).fire(5, AT), /add "dates: true"/);
});

for (const [what, log, state, dueMs, isRefused] of [
  ["waits for the date", { date: {} }, 5, 2_000, true],
  ["waits for the backlog", outboxOf(), 5, 1_001, true],
  ["waits, if the command is an effect", outboxOf({ isDelivering: true }), 5, 2_000, false],
  ["is not overdue", outboxOf(), 1_500, 1_500, false],
  ["is behind, and goes on in the next clock step", outboxOf(), 5, 1_000, false],
  ["was turned off by an error", outboxOf(), 5, Infinity, false],
  ["is in a log without dates and effects", {}, 5, 2_000, false],
] as const) {
  test(`a command is ${isRefused ? "refused" : "applied"} while its timer ${what}`, () => {
    const apply = () =>
      reducerOf(
        timerOf(() => Infinity),
        log,
      ).apply(state, 0, AT, "", dueMs);
    if (isRefused) assert.throws(apply, isRefusal);
    else assert.equal(apply()[1], "applied");
  });
}

test("a late timer fires 100 times in one step, and keeps the effects of all firings", () => {
  const fields = { effects: true, ...timerOf((state, _at, room) => (state < 2 ? send(room, state + 1) : state + 1)) };
  const { state, effects } = reducerOf(fields, outboxOf()).fire(0, AT);
  assert.deepEqual([state, effects.length], [100, 2]);
});

test("a timer that stops making progress keeps what it has reached, and one without any progress fails", () => {
  const reducer = reducerOf(timerOf((state) => Math.min(3, state + 1)));
  assert.deepEqual(reducer.fire(0, AT), { state: 3, dueMs: 3 });
  assert.throws(() => reducer.fire(3, AT), /still due at 3/);
});

test("a timer may keep its due time 1,000 times, and once more for each value of its state", () => {
  const firingsUntilStall = (moves: number) => {
    let firings = 0;
    const timer = { dueMs: (count: number) => Math.min(count, moves), fire: (count: number) => (firings++, count + 1) };
    try {
      reducerOf({ timer }).fire(0, AT);
    } catch (error) {
      assert.match(error.message, /still due/);
    }
    return firings;
  };
  assert.deepEqual([firingsUntilStall(0), firingsUntilStall(1)], [1_002, 1_003]);
});

test("rule 28: a later firing that exhausts the stack is not taken for an error of the timer", () => {
  assert.throws(() => reducerOf(timerOf((state) => (state === 0 ? 1 : overflow()))).fire(0, AT), RangeError);
});

test("a release without a timer turns a stored one off", () => {
  assert.deepEqual(reducerOf({}).fire(5, AT), { state: 5, dueMs: Infinity });
});

test("the end of a session changes the state only from the version on that handles it", () => {
  const reducer = reducerOf({ sessionEnded: () => "ended", sessionEndedSince: 2 });
  assert.deepEqual(
    [1, 2].map((version) => reducer.sessionEnded("open", 1, { ...AT, version }).state),
    ["open", "ended"],
  );
});

test("a timer that returns the state that it got is not fired again", () => {
  let firings = 0;
  assert.throws(() => reducerOf(timerOf((state) => (firings++, state))).fire(5, AT), /still due/);
  assert.equal(firings, 1);
});

test("in logs of version 2, a timer that is no longer due has fired, and a command may be a promise", () => {
  const reducer = reducerOf(
    timerOf(() => 2_000),
    { logVersion: 2 },
  );
  assert.deepEqual([reducer.fire(5, AT).state, reducer.apply(0, Promise.resolve(), AT)[1]], [2_000, "applied"]);
  assert.throws(() => reducerOf({}).apply(0, Promise.resolve(), AT), /"checkCommand" returned a promise/);
});
