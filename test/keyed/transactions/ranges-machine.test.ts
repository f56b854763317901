import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple, encodeCbor, encodeTuple, QuorateError } from "@quorate/base";
import { keyed, RANGES_ADDRESS, RANGES_MACHINE, rangesCommands, rangesMachine } from "@quorate/keyed";
import { compose, fromReducer, settlementError } from "@quorate/machine";
import { FIRST_KEYED_GROUP, initialGroupMap, initialPositions, groupOf, positionOf, POSITIONS } from "@quorate/ranges";
import { imageBytes, LogOfMachines, notes, repliesOf, restored } from "../../machine/log-of-machines.ts";
import { ALL_ROOMS, decide, Group, reserve, rooms, write } from "../../machine/keyed-group.ts";

const counter = keyed(
  fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum: number, by: number) => [sum + by, sum + by] }),
);
const GROUPS = 4;
const keys = Array.from({ length: 40 }, (_, index) => `room-${index}`);

function logOfGroup(group: number): LogOfMachines {
  return new LogOfMachines(compose([rangesMachine([initialPositions(group, GROUPS)]), counter, notes]));
}

function increment(key: string): Uint8Array {
  return encodeCbor([key, 1]);
}

function ask(key: string): Uint8Array {
  return encodeCbor({ kind: "ask", key, query: null });
}

function refusesAsWrongGroup(call: () => unknown): void {
  assert.throws(call, (error) => {
    assert.ok(error instanceof QuorateError);
    assert.deepEqual([error.code, error.outcome], ["WRONG_GROUP", "not-applied"]);
    return true;
  });
}

test("of all groups, just the one that the map names applies a command, answers a query and opens a watch", () => {
  const map = initialGroupMap(1, GROUPS, []);
  for (let group = FIRST_KEYED_GROUP; group < FIRST_KEYED_GROUP + GROUPS; group++) {
    const log = logOfGroup(group);
    const session = log.open(5000);
    for (const [index, key] of keys.entries()) {
      const { error, revision } = log.call(session, index + 1, "counter", increment(key), index);
      if (groupOf(map, "counter", key) === group) {
        assert.deepEqual([error, revision], ["", log.composite.revision]);
        log.composite.query("counter", ask(key));
        log.composite.watch("counter", encodeCbor(key), () => undefined).close();
      } else {
        assert.deepEqual([error, revision], ["WRONG_GROUP", 0]);
        refusesAsWrongGroup(() => log.composite.query("counter", ask(key)));
        refusesAsWrongGroup(() => log.composite.watch("counter", encodeCbor(key), () => undefined));
      }
    }
    assert.equal(log.composite.revision, session + keys.length, "a refused command skips its revision");
  }
});

test("a refusal is settled: a copy of the request gets the same answer, also after a restore", () => {
  const log = logOfGroup(2);
  const session = log.open(5000);
  const foreign = keys.find((key) => positionOf(key) >= POSITIONS / 2)!;
  const first = log.call(session, 1, "counter", increment(foreign));
  assert.equal(settlementError({ session, number: 1 }, first)?.outcome, "not-applied");
  log.composite = restored(log.composite);
  assert.deepEqual(log.call(session, 1, "counter", increment(foreign)), first);
});

test("machines without keys, and queries that concern no single key, are answered by every group", () => {
  const log = logOfGroup(3);
  assert.equal(log.note(log.open(5000), 1, "a").error, "");
  log.composite.query("counter", encodeCbor({ kind: "outdated", after: "", limit: 9 }));
});

test("a log without the machine owns all keys", () => {
  const log = new LogOfMachines(compose([counter]));
  const session = log.open(5000);
  for (const [index, key] of keys.entries())
    assert.equal(log.call(session, index + 1, "counter", increment(key), index).error, "");
});

test("the positions are those of the leader that began the log, whatever the other replicas were given", () => {
  const leader = logOfGroup(2);
  const follower = compose([rangesMachine([]), counter, notes]).restore();
  follower.push(imageBytes(leader.composite.image(), 1 << 20));
  const copy = follower.end();
  const session = leader.open(5000);
  for (const [index, key] of keys.entries()) leader.call(session, index + 1, "counter", increment(key), index);
  for (const batch of leader.batches) repliesOf(copy, batch);
  assert.equal(copy.digest, leader.composite.digest);
  const owned = decodeTuple(copy.query(RANGES_MACHINE, encodeTuple(null)));
  assert.deepEqual(owned, [[0, POSITIONS / GROUPS]]);
});

test("the machine has no commands yet, and a damaged image of it is refused", () => {
  const log = logOfGroup(2);
  assert.equal(log.call(log.open(5000), 1, RANGES_MACHINE, encodeTuple([1])).error, "BAD_COMMAND");
  const restore = rangesMachine([]).restore(null as never, 1);
  assert.throws(() => restore.end(), { code: "LOG_CORRUPT" });
});

test("a log has at most one machine that says which keys it owns", () => {
  const other = { ...rangesMachine([]), name: "other" };
  assert.throws(() => compose([rangesMachine([]), other]), { code: "BAD_OPTION" });
});

test("a group owns its first position, and not the one at its end", () => {
  const position = positionOf("a");
  const errorOf = (from: number, end: number) => {
    const log = new LogOfMachines(compose([rangesMachine([{ from, end }]), counter]));
    return log.call(log.open(5000), 1, "counter", increment("a")).error;
  };
  assert.deepEqual([errorOf(position, position + 1), errorOf(0, position)], ["", "WRONG_GROUP"]);
});

test("a machine with positions that cannot move is refused at the positions of other groups", () => {
  const { sharding: _none, ...fixed } = rooms;
  const [owner, other] = [2, 3].map((group) => new Group({ group, machines: [fixed] }));
  assert.deepEqual([owner.call("a", "x"), owner.seen("a"), owner.watch("a").pull().length], ["x", "x", 1]);
  assert.equal(other.call("a", "x"), "WRONG_GROUP");
  refusesAsWrongGroup(() => other.seen("a"));
  refusesAsWrongGroup(() => other.watch("a"));
});

test("with full memory, a part that the log will refuse needs none, but an import and a part that throws do", () => {
  const group = new Group();
  const needsMemory = (command) =>
    group.composite.needsMemory({ session: 1, number: 1 }, RANGES_ADDRESS, rangesCommands.encode(command));
  for (const [part, expected] of [
    [write("a", "x", { address: "other" }), false],
    [{ ...write("a", "x"), address: "notes", command: encodeCbor("x") }, false],
    [write("a", "nonsense"), false],
    [write("a", "look"), false],
    [write("a", "boom"), true],
  ])
    assert.equal(needsMemory(reserve("t", [part])), expected);
  assert.equal(needsMemory(reserve("t", [write("a", "x", { address: "other" }), write("a", "x")])), true);
  assert.equal(needsMemory(group.export(ALL_ROOMS, group)), true);
});

test("the leader is told of unfinished attempts after each command that leaves some, and after a restore", () => {
  for (const command of [reserve("t", [write("a", "x")]), decide("t", [])]) {
    let count = 0;
    const group = new Group({ onUnfinished: () => count++ });
    group.run(decide("alone", [], { votes: [] }));
    group.restart();
    assert.equal(count, 0);
    group.run(command);
    group.restart();
    assert.equal(count, 2);
  }
});

test("a machine that has spans but no positions is refused outside of the group's keys", () => {
  const { positions: _none, ...spanned } = rooms;
  const group = new Group({ group: 3, machines: [spanned] });
  assert.equal(group.call("a", "x"), "WRONG_GROUP");
  refusesAsWrongGroup(() => group.seen("a"));
});
