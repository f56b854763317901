import assert from "node:assert/strict";
import { test } from "node:test";
import { withKeys } from "../../../packages/quorate/src/machine-suite/rooms.ts";
import { rooms } from "../keyed-group.ts";
import { alarms, notes } from "../log-of-machines.ts";

const last = () => 0.99;
const commandOf = (definition, command: unknown, options = {}) =>
  withKeys(definition, { command: () => command, ...options }).command(last);

test("commands for one room get a key, unless they are pairs that begin with a text", () => {
  for (const command of [1, "ab", ["k"], ["k", 1, 2], [1, 2]])
    assert.deepEqual(commandOf(rooms, command), ["c", command]);
  assert.deepEqual(commandOf(rooms, ["k", 1]), ["k", 1]);
  assert.deepEqual(commandOf(rooms, ["k", 1], { keys: ["x", "y"] }), ["y", ["k", 1]]);
  for (const definition of [notes, { ...alarms, positions: {} }]) assert.equal(commandOf(definition, 1), 1);
});

test("queries and watches get a key too", () => {
  const { query, watch } = withKeys(rooms, { command: () => 1, query: () => "q" });
  assert.deepEqual([query(last), watch(last)], [{ kind: "ask", key: "c", query: "q" }, "c"]);
  assert.equal(withKeys(rooms, { command: () => 1 }).query, undefined);
});

test("the option keys needs a keyed machine and a key", () => {
  for (const [definition, keys] of [
    [notes, ["a"]],
    [rooms, []],
  ])
    assert.throws(() => commandOf(definition, 1, { keys }), /needs a keyed machine/);
});
