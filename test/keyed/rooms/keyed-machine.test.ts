import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, DELETE_STATE, fromReducer, machineAddress } from "@quorate/machine";
import { MailGroup } from "../effects/mail.ts";
import { Group, overflow, recorder, reserve, resolve, write } from "../../machine/keyed-group.ts";
import { restored } from "../../machine/log-of-machines.ts";
import { keysQuery } from "./keys-query.ts";

const FIRST = { session: 3, "quorate.ranges": 2, rooms: 1 };
const release = (version: number, fields = {}) =>
  keyed(fromReducer({ ...recorder, version, versionMin: 1, versionFor: () => 1, ...fields }));
const mark = (state, version: number) => ({ ...state, seen: `${state.seen}<${version}>` });
const outdatedOf = (group: Group) => group.ask({ kind: "outdated", after: "", limit: 9 });

/** Returns a group in which version 2 is in force, and whose rooms `a` and `b` are of version 1. */
function upgradedGroup(upgrade = mark): Group {
  const group = new Group({ machines: [release(3, { upgrade })], versions: FIRST });
  group.call("a", "a");
  group.call("b", "b");
  group.activate({ rooms: 2 });
  return group;
}

test("a new date fires the overdue timers at once, except those of reserved rooms", () => {
  const group = new MailGroup();
  for (const key of ["a", "b"]) group.call(key, { dateMs: 1.8e12 });
  group.run(reserve("t", [write("a", "look")]));
  group.setDate(1.8e12);
  assert.deepEqual([group.seen("a"), group.seen("b"), group.composite.dueMs() > 0], ["", "<fired>", true]);
});

test("one clock step fires at most 1,000 timers with dates", () => {
  const definition = keyed(
    fromReducer({
      name: "m",
      version: 1,
      initial: Infinity,
      apply: () => [0, null],
      timer: { dueDateMs: (state) => state, fire: () => DELETE_STATE },
    }),
  );
  const machine = definition.create({ resultBytesMax: 1_000, date: { nowMs: 0, logTimeOf: () => 0 } });
  const at = { revision: 1, logTimeMs: 0, session: 0, version: 1 };
  for (let key = 0; key <= 1_000; key++) machine.apply([`${key}`, null], at);
  machine.advance(at);
  assert.deepEqual(machine.query(keysQuery(9), at).keys, ["999"]);
});

test("a command takes an extra revision only if the timer of its own room is overdue", () => {
  const group = new Group();
  const revisions: number[] = [];
  const commands = [
    ["a", 0],
    ["b", "x"],
    ["b", "x"],
    ["a", "x"],
  ].map((command) => ["rooms", encodeCbor(command)]);
  group.composite.step(group.batchOf(...commands), (_, { revision }) => revisions.push(revision));
  assert.deepEqual([revisions, group.seen("a")], [[2, 3, 4, 6], "<fired>x"]);
});

test("a watch that is closed twice does not end a later watch of its room", () => {
  const group = new Group();
  const [first, second] = [group.watch("a"), group.watch("a")];
  first.close();
  group.call("a", "x");
  second.close();
  const third = group.watch("a");
  second.close();
  group.call("a", "y");
  assert.deepEqual([first.wakes, second.wakes, third.wakes], [0, 1, 1]);
});

test("requests with a bad key, kind or limit are refused", () => {
  const group = new Group();
  for (const request of ["", null, 7, { tag: -1 }]) assert.throws(() => group.watch(request), /expected/);
  for (const query of [null, { kind: "ask", key: "", query: null }, keysQuery(0)])
    assert.throws(() => group.ask(query), /expected/);
  for (const command of [null, "x", { convert: [""] }])
    assert.match(group.send("rooms", encodeCbor(["", command])).reason, /expected a key/);
});

test("a conversion stores the rooms in the version in force, except those that are reserved or whose upgrade throws", () => {
  const group = upgradedGroup((state, version) => (state.seen === "b" ? assert.fail("broken") : mark(state, version)));
  const oldestOf = () => JSON.parse(group.composite.describeFormats())[1];
  assert.deepEqual([outdatedOf(group).counts, oldestOf()], [[[1, 2]], [2, 1]]);
  group.run(reserve("t", [write("a", "x")]));
  assert.deepEqual([group.call("", { convert: ["a", "b", "absent"] }), outdatedOf(group).keys], [["b"], ["a", "b"]]);
  group.run(resolve("t", 0));
  for (const failed of [1, 2].map(() => group.call("", { convert: ["a", "a"] }))) assert.deepEqual(failed, []);
  assert.deepEqual(
    [outdatedOf(group).counts, group.seen("a")],
    [
      [
        [1, 1],
        [2, 1],
      ],
      "a<2>",
    ],
  );
  group.call("", { replaceRoom: "b", record: null, overwrites: true });
  assert.deepEqual([outdatedOf(group).counts, oldestOf()], [[[2, 1]], [2, 2]]);
});

test("a conversion without an upgrade changes only the version of a room, also in the image", () => {
  const group = new Group({ machines: [release(2)], versions: FIRST });
  group.call("a", "x");
  group.activate({ rooms: 2 });
  group.restart();
  group.call("", { convert: ["a"] });
  group.restart();
  assert.deepEqual(outdatedOf(group).counts, [[2, 1]]);
});

test("rule 28: a conversion that exhausts the stack is not taken for a failed upgrade", () => {
  const group = upgradedGroup((state) => (state.seen === "b" ? overflow() : state));
  assert.throws(() => group.call("", { convert: ["a", "b"] }), { code: "OUT_OF_RESOURCES" });
  assert.deepEqual(outdatedOf(group).keys, ["a", "b"]);
});

test("keys are converted only once all nodes can do it", () => {
  assert.equal(new Group({ versions: { session: 2, rooms: 1 } }).call("", { convert: [] }), "BAD_COMMAND");
});

test("new rooms begin with the leader's initial state if it has one for that version, and else with the converted one", () => {
  const upgradedTo = (version: number, logVersion = 3) => {
    const group = new Group({ machines: [release(1)], versions: { session: logVersion, rooms: 1 } });
    const next = release(3, { upgrade: mark, initial: { seen: "new", dueMs: Infinity } });
    group.log.composite = restored(compose([next]), group.image());
    group.activate({ rooms: version });
    return group.seen("a");
  };
  assert.deepEqual([upgradedTo(2), upgradedTo(3), upgradedTo(3, 2)], ["<2>", "new", "<2><3>"]);
});

test("a new room needs memory even if its state is no larger than the initial one", () => {
  const { composite } = new Group();
  assert.equal(composite.needsMemory({ session: 1, number: 1 }, "rooms", encodeCbor(["a", 5])), true);
});

test("rule 28: a timer that exhausts the stack is not hidden behind the error of another room", () => {
  const fire = (_state, _at, { key }) => (key === "a" ? assert.fail("broken") : overflow());
  const machine = release(1, { timer: { ...recorder.timer, fire } }).create({ resultBytesMax: 1_000 });
  const at = { revision: 1, logTimeMs: 0, session: 0, version: 1 };
  for (const key of ["a", "b"]) machine.apply([key, 0], at);
  assert.throws(() => machine.advance(at), RangeError);
});

test("a command needs the version that its reducer names, and a conversion only the first", () => {
  const rooms = release(3, { versionFor: () => 2 });
  assert.deepEqual(
    [machineAddress(rooms, ["a", "x"]), machineAddress(rooms, ["", { convert: [] }])],
    ["rooms@2", "rooms"],
  );
});
