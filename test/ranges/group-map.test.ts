import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple, encodeTuple } from "@quorate/base";
import {
  FIRST_KEYED_GROUP,
  initialGroupMap,
  initialPositions,
  type GroupMap,
  groupMapField,
  groupOf,
  GROUPS_MAX,
  groupsOf,
  laterMap,
  positionOf,
  POSITIONS,
  RANGES_MAX,
} from "@quorate/ranges";
import * as fc from "fast-check";

const machines = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 5 }), { maxLength: 4 });
const maps = fc.record({ version: fc.integer({ min: 1 }), count: fc.integer({ min: 1, max: GROUPS_MAX }), machines });

test("the group of a key is the one whose first positions contain the key", async () => {
  await fc.assert(
    fc.property(maps, fc.string(), ({ version, count, machines: inMainGroup }, key) => {
      const map = initialGroupMap(version, count, inMainGroup);
      const group = groupOf(map, "another machine", key);
      const { from, end } = initialPositions(group, count);
      assert.ok(group >= FIRST_KEYED_GROUP && group < FIRST_KEYED_GROUP + count);
      assert.ok(from <= positionOf(key) && positionOf(key) < end);
      for (const machine of inMainGroup) assert.equal(groupOf(map, machine, key), 1);
    }),
  );
});

test("the groups of a machine are those that own its keys", () => {
  const map = initialGroupMap(1, 3, ["kept"]);
  assert.deepEqual(groupsOf(map, "kept"), [1]);
  assert.deepEqual(groupsOf(map, "another machine"), [2, 3, 4]);
});

test("a key is found in every range of a map whose ranges have moved, by a plain search too", async () => {
  const cuts = fc.uniqueArray(fc.integer({ min: 1, max: POSITIONS - 1 }), { maxLength: 12 });
  const owners = fc.iterator(fc.integer({ min: 1, max: 9 }), { minLength: Infinity });
  await fc.assert(
    fc.property(
      fc.dictionary(fc.constantFrom("b", "d", "f"), cuts),
      cuts,
      owners,
      fc.string(),
      (own, shared, groups, key) => {
        const ranges = Object.entries({ "": shared, ...own })
          .sort(([one], [other]) => (one < other ? -1 : 1))
          .flatMap(([machine, inside]) => {
            const edges = [0, ...[...inside].sort((one, other) => one - other), POSITIONS];
            return edges.slice(1).map((end, index) => ({
              machine,
              from: edges[index]!,
              end,
              group: groups.next().value as number,
              epoch: 1,
            }));
          });
        const map: GroupMap = groupMapField.decode(groupMapField.encode({ version: 1, ranges }));
        for (const machine of ["a", "b", "c", "d", "e", "f", "g"]) {
          const position = positionOf(key);
          const candidates = ranges.filter(({ from, end }) => from <= position && position < end);
          const owner =
            candidates.find((range) => range.machine === machine) ?? candidates.find((range) => range.machine === "");
          assert.equal(groupOf(map, machine, key), owner!.group);
        }
      },
    ),
  );
});

test("a map comes back equal from a frame and from a JSON file", async () => {
  await fc.assert(
    fc.property(maps, ({ version, count, machines: inMainGroup }) => {
      const map = initialGroupMap(version, count, inMainGroup);
      const tuple = groupMapField.encode(map);
      assert.deepEqual(groupMapField.decode(decodeTuple(encodeTuple(tuple))), map);
      assert.deepEqual(groupMapField.decode(JSON.parse(JSON.stringify(tuple))), map);
    }),
    { numRuns: 30 },
  );
});

test("the later of two maps has the higher version", () => {
  const [old, young] = [initialGroupMap(3, 4, []), initialGroupMap(4, 4, ["rooms"])];
  assert.equal(laterMap(old, young), young);
  assert.equal(laterMap(young, old), young);
});

const all = ["", 0, POSITIONS, 2, 1];
const invalid: Readonly<Record<string, unknown>> = {
  "no array": "map",
  "a missing list": [1],
  "a list that is none": [1, 5],
  "no ranges": [1, []],
  "no ranges for the other machines": [1, [["rooms", 0, POSITIONS, 2, 1]]],
  "version 0": [0, [all]],
  "a version with a fraction": [1.5, [all]],
  "group 0": [1, [["", 0, POSITIONS, 0, 1]]],
  "a group above 2^32 − 1": [1, [["", 0, POSITIONS, 2 ** 32, 1]]],
  "epoch 0": [1, [["", 0, POSITIONS, 2, 0]]],
  "a range without an epoch": [1, [["", 0, POSITIONS, 2]]],
  "a machine that is a number": [1, [[7, 0, POSITIONS, 2, 1]]],
  "a long machine": [1, [all, ["x".repeat(49), 0, POSITIONS, 2, 1]]],
  "positions above the last one": [1, [["", 0, POSITIONS + 1, 2, 1]]],
  "a beginning above 0": [1, [["", 1, POSITIONS, 2, 1]]],
  "minus zero": [1, [["", -0, POSITIONS, 2, 1]]],
  "an early end": [1, [["", 0, 100, 2, 1]]],
  "an early end of an earlier machine": [
    1,
    [
      ["", 0, 100, 2, 1],
      ["rooms", 0, POSITIONS, 2, 1],
    ],
  ],
  "a gap": [
    1,
    [
      ["", 0, 100, 2, 1],
      ["", 101, POSITIONS, 3, 1],
    ],
  ],
  "an overlap": [
    1,
    [
      ["", 0, 100, 2, 1],
      ["", 99, POSITIONS, 3, 1],
    ],
  ],
  "an empty range": [
    1,
    [
      ["", 0, 100, 2, 1],
      ["", 100, 100, 3, 1],
      ["", 100, POSITIONS, 3, 1],
    ],
  ],
  "machines out of order": [1, [all, ["b", 0, POSITIONS, 2, 1], ["a", 0, POSITIONS, 2, 1]]],
  "a machine twice": [1, [all, ["b", 0, POSITIONS, 2, 1], ["b", 0, POSITIONS, 2, 1]]],
  "too many ranges": [1, Array.from({ length: RANGES_MAX + 1 }, (_, index) => ["", index, index + 1, 2, 1])],
};
for (const [what, value] of Object.entries(invalid)) {
  test(`a map from another node is refused: ${what}`, () => {
    assert.throws(() => groupMapField.decode(value), TypeError);
  });
}
