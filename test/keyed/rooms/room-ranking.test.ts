import assert from "node:assert/strict";
import { test } from "node:test";
import { RoomRanking } from "../../../packages/keyed/src/rooms/room-ranking.ts";
import { Group } from "../../machine/keyed-group.ts";

function statesOf(count: number) {
  const keys = Array.from({ length: count }, (_, index) => ({ key: `${index}`.padStart(4, "0") }));
  return {
    size: count,
    cells: { from: (from: string) => keys.filter(({ key }) => key >= from), sizeOf: ({ key }) => Number(key) },
  };
}

test("changes are counted from the first query on, and the busiest and largest rooms come first", () => {
  const group = new Group();
  const rank = (afterRevision: number) => group.ask({ kind: "ranking", after: "", afterRevision });
  group.call("large", "x".repeat(100));
  const { revision } = group;
  assert.deepEqual(rank(0).busiest, []);
  for (const key of ["a", "b", "b"]) group.call(key, "x");
  const { rooms, busiest, largest } = rank(revision);
  assert.deepEqual(
    [rooms, busiest, largest[0][0]],
    [
      3,
      [
        ["b", 2],
        ["a", 1],
      ],
      "large",
    ],
  );
  assert.deepEqual(rank(revision + 1).busiest, [["b", 2]]);
  assert.deepEqual(rank(revision - 1).busiest.at(-1), ["a", 4 / 3], "the change before the first query is estimated");
});

test("changes whose samples were dropped are estimated from the others", () => {
  const ranking = new RoomRanking();
  const busiestAt = (revision: number) => ranking.read(statesOf(0), { after: "", afterRevision: 0 }, revision).busiest;
  busiestAt(0);
  for (let revision = 1; revision <= 2_048; revision++)
    ranking.noteChange(revision <= 1_024 ? "early" : "late", revision);
  assert.deepEqual(busiestAt(2_048), [["late", 2_048]]);
});

test("sampling stops after 200,000 changes without a query", () => {
  const ranking = new RoomRanking();
  const query = () => ranking.read(statesOf(0), { after: "", afterRevision: 0 }, 0);
  assert.equal(ranking.isSampling, false);
  ranking.noteChange("a", 1);
  assert.deepEqual([ranking.isSampling, query().busiest], [false, []]);
  for (let count = 1; count < 200_000; count++) ranking.noteChange("a", 1);
  assert.equal(ranking.isSampling, true);
  ranking.noteChange("a", 1);
  assert.deepEqual([ranking.isSampling, query().busiest], [false, []]);
});

test("one query measures 2,000 rooms, and names the eight largest", () => {
  const read = (after: string) => new RoomRanking().read(statesOf(2_001), { after, afterRevision: 0 }, 0);
  const { largest, next } = read("");
  assert.deepEqual([largest.length, largest[0], next], [8, ["1999", 1_999], "1999"]);
  assert.deepEqual([read(next).largest, read(next).next], [[["2000", 2_000]], ""]);
});
