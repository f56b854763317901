import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed, rangesMachine } from "@quorate/keyed";
import { compose, encodeBatch, fromReducer } from "@quorate/machine";
import { Group, sliceOf } from "../../machine/keyed-group.ts";
import { repliesOf, restored } from "../../machine/log-of-machines.ts";

/** A room is a number, which a command replaces. */
const release = (versionMin: number, version: number, upgrade?) =>
  keyed(
    fromReducer({
      name: "rooms",
      version,
      versionMin,
      versionFor: () => 1,
      initial: 0,
      apply: (_state, next) => [next, null],
      ...(upgrade && { upgrade }),
    }),
  );
const addTen = (state: number) => state + 10;
const except = (wrong: number) => (state: number) => (state === wrong ? -1 : addTen(state));

/** Returns a group whose rooms `1`, `2`, ... have these numbers in version 1. Version 2 is in force. */
function upgradedGroup(upgrade = addTen, { rooms = 2, session = 3 } = {}): Group {
  const group = new Group({ machines: [release(1, 3, upgrade)], versions: { session, "quorate.ranges": 2, rooms: 1 } });
  for (let state = 1; state <= rooms; state++) group.call(`${state}`, state);
  group.activate({ rooms: 2 });
  return group;
}

/** Returns the warnings of a release that starts from the state of `group`, or the code of its refusal. */
function start(group: Group, next) {
  try {
    restored(compose([rangesMachine([]), next], { group: group.id }), group.image());
    return next.keyMemory.takeWarnings().length === 0 ? "starts" : "warns";
  } catch (error) {
    return `${error.code} ${error.detail.version} ${error.detail.keys}`;
  }
}

for (const [what, next, expected] of [
  ["keeps the step", release(2, 3, addTen), "starts"],
  ["corrects the step, and still supports the old version", release(1, 3, except(1)), "starts"],
  ["has no upgrade", release(2, 3), "LOG_OLDER 1 2"],
  ["converts the initial state differently", release(2, 3, except(0)), "LOG_OLDER 1 2"],
  ["converts a room differently", release(2, 3, except(2)), "LOG_OLDER 1 2"],
  ["throws for a room", release(2, 3, (state) => (state === 1 ? assert.fail() : addTen(state))), "LOG_OLDER 1 2"],
] as const) {
  test(`while rooms need a step, a release that ${what}: ${expected}`, () => {
    assert.equal(start(upgradedGroup(), next), expected);
  });
}

test("an upgrade that changes no sample must still exist, but a release needs none if there never was one", () => {
  assert.equal(
    start(
      upgradedGroup((state) => state),
      release(2, 3),
    ),
    "LOG_OLDER 1 2",
  );
  assert.equal(start(upgradedGroup(null), release(2, 3)), "starts");
});

test("a release that keeps a step which reads the clock starts", () => {
  const addDate = (state: number) => state + Date.now();
  const group = new Group({
    machines: [release(1, 3, addDate)],
    versions: { session: 11, "quorate.ranges": 2, rooms: 1 },
  });
  group.call("1", 1);
  group.log.pass(500);
  group.activate({ rooms: 2 });
  assert.equal(start(group, release(2, 3, addDate)), "starts");
  assert.equal(start(group, release(2, 3, addTen)), "LOG_OLDER 1 1");
});

test("only the first eight rooms are samples", () => {
  const group = upgradedGroup(addTen, { rooms: 9 });
  assert.deepEqual(
    [8, 9].map((wrong) => start(group, release(2, 3, except(wrong)))),
    ["LOG_OLDER 1 9", "starts"],
  );
});

test("a sample that was converted or deleted proves nothing, and without old rooms no step is needed", () => {
  const group = upgradedGroup(addTen, { rooms: 3 });
  group.call("1", 1);
  group.call("2", undefined);
  assert.deepEqual([start(group, release(2, 3, except(1))), start(group, release(2, 3))], ["starts", "LOG_OLDER 1 1"]);
  group.call("3", 1);
  assert.equal(start(group, release(2, 3)), "starts");
});

test("a sample that changes between the proof and the activation proves nothing", () => {
  const group = new Group({ machines: [release(1, 3, addTen)], versions: { session: 3, rooms: 1 } });
  group.call("1", 1);
  const activation = group.composite.activation("rooms", 2);
  group.call("1", 5);
  repliesOf(group.composite, encodeBatch(0, [], [activation]));
  assert.equal(start(group, release(2, 3, addTen)), "starts");
});

test("each of several steps has its proof, and the error names the last one that is lost", () => {
  const byVersion = (state: number, version: number) => state * 10 + version;
  const group = new Group({ machines: [release(1, 3, byVersion)], versions: { session: 3, rooms: 1 } });
  group.call("1", 1);
  group.activate({ rooms: 3 });
  const without = (lost: number) => (state: number, version: number) =>
    version === lost ? state : byVersion(state, version);
  assert.deepEqual(
    [byVersion, without(3)].map((upgrade) => start(group, release(3, 3, upgrade))),
    ["starts", "LOG_OLDER 2 1"],
  );
  assert.equal(start(group, release(2, 3, without(3))), "starts");
});

test("rooms that are older than all proofs cause a warning if the release has no upgrade", () => {
  const group = upgradedGroup(addTen, { session: 2 });
  assert.deepEqual(
    [release(2, 3), release(2, 3, addTen), release(1, 3)].map((next) => start(group, next)),
    ["warns", "starts", "starts"],
  );
});

test("proofs move with the rooms that need them", () => {
  const source = upgradedGroup();
  const target = new Group({
    group: 3,
    machines: [release(1, 3, addTen)],
    versions: { session: 3, "quorate.ranges": 2, rooms: 2 },
  });
  for (const key of ["1", "2"]) source.move(sliceOf(key), target, key);
  assert.deepEqual([target.state("1"), start(target, release(2, 3))], [11, "LOG_OLDER 1 2"]);
});

test("a later version adds its proof to those of the earlier ones", () => {
  const group = upgradedGroup();
  group.activate({ rooms: 3 });
  const onlyFirstStep = (state: number, version: number) => (version === 2 ? addTen(state) : state);
  assert.equal(start(group, release(3, 3, onlyFirstStep)), "LOG_OLDER 2 2");
});
