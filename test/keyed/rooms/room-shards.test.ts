import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { dateMachine, DELETE_STATE, fromReducer } from "@quorate/machine";
import { ALL_KEYS, positionOf, spanOfKey } from "@quorate/ranges";
import { MailGroup, mailer } from "../effects/mail.ts";
import {
  decide,
  Group,
  read,
  reserve,
  reserveSlice,
  resolve,
  sliceOf,
  socialRooms,
  spanOfRoom,
  write,
} from "../../machine/keyed-group.ts";

const commit = (group: Group, ...commands: unknown[]) =>
  group.run(
    decide(
      "t",
      commands.map((command) => write("a", command)),
    ),
  );
const measure = (group: Group, fields = {}) =>
  group.report({ kind: "measure", machine: "rooms", span: ALL_KEYS, keysMax: 99, bytesMax: 1e6, ...fields });

test("a transaction that only looks at rooms neither stores nor changes them", () => {
  const group = new Group();
  assert.deepEqual([commit(group, "look").kind, group.isStored("a")], ["committed", false]);
  group.call("a", "x");
  const { revision } = group;
  commit(group, "look");
  assert.equal(measure(group).revision, revision);
});

for (const [commands, seen] of [
  [["y"], "xy<ended 1>"],
  [["delete"], null],
  [["delete", "look"], null],
  [["delete", "y"], "y"],
] as const) {
  test(`after a transaction of ${commands.join(" and ")}, a room ${seen === null ? "is gone" : "knows only the sessions of its present life"}`, () => {
    const group = new Group({ machines: [socialRooms] });
    group.call("a", "x");
    commit(group, ...commands);
    group.log.close(group.session, 99);
    assert.equal(group.isStored("a") ? group.seen("a") : null, seen);
  });
}

test("like a command, a transaction that changes nothing turns on a timer that has failed", () => {
  const timer = { dueMs: (dueMs: number) => dueMs, fire: () => assert.fail("broken") };
  const apply = (state: number, command) => [command === "look" ? state : command, null];
  const group = new Group({
    machines: [keyed(fromReducer({ name: "rooms", version: 1, initial: Infinity, apply, timer }))],
  });
  group.call("a", 5);
  group.log.pass(5);
  assert.ok(group.composite.dueMs() > 5);
  commit(group, "look");
  assert.equal(group.composite.dueMs(), 5);
});

test("rule 30: no further reader joins from the very time at which a timer is due", () => {
  const group = new Group();
  group.call("a", 50);
  const { revision } = group;
  const join = (id: string, span) => group.outcome(reserve(id, [read("a", 1, revision, { span })]));
  group.log.pass(49);
  assert.deepEqual([join("1", spanOfRoom("a")), join("2", spanOfRoom("a"))], ["reserved", "reserved"]);
  group.log.pass(1);
  assert.deepEqual(
    [join("3", spanOfRoom("a")), join("4", sliceOf("a").span), group.seen("a")],
    ["blocked", "blocked", ""],
  );
});

test("a measurement stops at the first position after its limit of keys or bytes", () => {
  // The order of their positions is b, c, a.
  const group = new Group();
  for (const key of ["c", "b", "a"]) group.call(key, "x");
  const all = measure(group);
  assert.deepEqual([all.keys, all.revision, all.end], [3, group.revision, ALL_KEYS.end]);
  const first = measure(group, { keysMax: 1 });
  assert.deepEqual([first.keys, first.revision, first.end], [1, group.revision - 1, sliceOf("c").span.from]);
  assert.deepEqual(
    [0, 1].map((more) => measure(group, { bytesMax: first.bytes + more }).keys),
    [1, 2],
  );
  assert.ok(group.status().sizes[0].bytes >= all.bytes);
});

test("a span has only the rooms at its own positions, also those that came or went since the last look", () => {
  const group = new Group();
  const keysOf = (span) => measure(group, { span }).keys;
  const twin = "room-65219";
  assert.equal(positionOf(twin), positionOf("a"));
  for (const [key, command, keys] of [
    ["a", "x", 1],
    [twin, "x", 2],
    ["a", "delete", 1],
    [twin, "delete", 0],
  ]) {
    group.call(key, command);
    assert.equal(keysOf(sliceOf("a").span), keys);
  }
  group.call("a", "x");
  assert.deepEqual([spanOfRoom("a"), spanOfRoom("b"), spanOfKey("0000/a")].map(keysOf), [1, 0, 0]);
});

test("a slice of rooms cannot begin or end within a position", () => {
  const { from, end } = sliceOf("a").span;
  for (const span of [
    { from: `${from}a`, end },
    { from, end: `${from}a` },
  ]) {
    const group = new Group();
    group.run(reserveSlice("m", { machine: "rooms", span }));
    assert.throws(
      () => group.report({ kind: "export", id: "m", offset: 0, bytesMax: 9 }),
      /begin and end at a position/,
    );
  }
});

test("a group imports rooms only once it has the date and the effects that they bring", () => {
  const rooms = keyed(fromReducer(mailer));
  for (const [hasDate, machines] of [
    [true, [rooms]],
    [false, [rooms]],
    [true, [dateMachine, rooms]],
  ]) {
    const [source, target] = [new MailGroup(), new Group({ group: 3, machines })];
    if (hasDate) source.setDate(9_000);
    assert.match(target.run(source.export(sliceOf("a"), target)).reason, /does not have dates and effects yet/);
  }
  const [source, target] = [new Group({ machines: [dateMachine, rooms] }), new Group({ group: 3 })];
  source.log.call(0, 0, dateMachine.name, dateMachine.codecs.command.encode([9_000, 9_000, true]));
  assert.match(target.run(source.export(sliceOf("a"), target)).reason, /does not have dates and effects yet/);
});

test("an import never replaces a room", () => {
  const [source, target] = [new Group(), new Group({ group: 3 })];
  source.call("a", "x");
  const command = source.export(sliceOf("a"), target);
  target.run(command);
  assert.match(target.run({ ...command, slice: sliceOf("b") }).reason, /exists already/);
});

test("a session that ends while its room is reserved is told after the commit", () => {
  const group = new Group({ machines: [socialRooms] });
  const sessions = [group.log.open(100), group.log.open(100)];
  for (const session of sessions) group.call("a", "x", session);
  group.run(reserve("t", [write("a", "y")]));
  group.log.pass(100);
  group.restart();
  assert.deepEqual([group.seen("a"), group.composite.dueMs() > 100], ["xx", true]);
  group.run(resolve("t"));
  group.log.pass(0);
  assert.equal(group.seen("a"), `xxy<ended ${sessions[0]}><ended ${sessions[1]}>`);
});

test("as with commands, a room that returns to the initial state stays stored unless it was deleted", () => {
  const numbers = keyed(
    fromReducer({ name: "rooms", version: 1, initial: 0, apply: (_state, next) => [next ?? DELETE_STATE, null] }),
  );
  const group = new Group({ machines: [numbers] });
  group.call("a", 1);
  commit(group, 0);
  assert.equal(group.isStored("a"), true);
  commit(group, undefined, 0);
  assert.equal(group.isStored("a"), false);
});

test("the offset of a room's clock is rounded up to whole milliseconds", () => {
  const exportAfter = (logTimeMs: number) => {
    const [source, target] = [new Group(), new Group({ group: 3 })];
    source.call("a", "x");
    target.log.pass(logTimeMs);
    source.move(sliceOf("a"), target);
    return [...target.composite.freezeMachines(true).find(({ name }) => name === "rooms").parts];
  };
  assert.deepEqual(exportAfter(0.5), exportAfter(0));
});
