import assert from "node:assert/strict";
import { test } from "node:test";
import { positionOf, POSITIONS } from "@quorate/ranges";
import { Group, reserve, reserveSlice, sliceOf, write } from "../../machine/keyed-group.ts";

const PAGE = { kind: "page", positions: [[0, POSITIONS]], prefix: "", after: "", limit: 9, content: "keys" };

test("rule 30: a page ends before a reserved room, which then is read alone, whether it exists or not", () => {
  const group = new Group();
  for (const key of ["a", "b", "c", "e"]) group.call(key, "x");
  const arrivedAt = group.revision;
  group.run(reserve("t", [write("d", "y"), write("b", "y")]));
  const page = (fields, waitsUpTo = arrivedAt) => {
    const { keys, next } = group.ask({ ...PAGE, ...fields }, waitsUpTo);
    return `${keys.join("")} > ${next}`;
  };
  assert.deepEqual(
    ["", "a", "b", "c", "d"].map((after) => page({ after })),
    ["a > a", "b > b", "c > c", " > d", "e > null"],
  );
  assert.deepEqual([page({ prefix: "c" }), page({}, 0)], ["c > null", "abce > null"]);
  assert.throws(() => page({ after: "a" }, group.revision), { code: "OVERLOADED" });
});

test("rule 30: a page waits for a slice that moves within its positions, and has no room at their end", () => {
  const group = new Group();
  for (const key of ["a", "b"]) group.call(key, "x");
  group.run(reserveSlice("m", sliceOf("a")));
  assert.throws(() => group.ask(PAGE, 1), { code: "OVERLOADED" });
  assert.deepEqual(group.ask({ ...PAGE, positions: [[0, positionOf("a")]] }, 1).keys, ["b"]);
});
