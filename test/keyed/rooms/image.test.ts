import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { readWholeImage, recordImage } from "@quorate/machine";
import { keyedParts } from "../../../packages/keyed/src/rooms/image.ts";
import { Group, rooms } from "../../machine/keyed-group.ts";
import { keysQuery } from "./keys-query.ts";

/** Restores an image that says that it has `count` keys. */
function restore(count: number, keys: string, hasInitial = true) {
  const values = [count, ...(hasInitial ? [0] : []), ...keys.split("").flatMap((key) => [[key, 1, null, []], 0])];
  const restoring = rooms.restore({ resultBytesMax: 1_000 }, 1);
  restoring.push(readWholeImage(recordImage(values.map((value) => encodeCbor(value)).values())));
  return restoring.end();
}

test("an image must have its initial state, and as many keys as it says, in ascending order", () => {
  assert.deepEqual(restore(2, "ab").query(keysQuery(9)).keys, ["a", "b"]);
  for (const [count, keys] of [
    [2, "ba"],
    [2, "aa"],
    [1, "ab"],
  ])
    assert.throws(() => restore(count, keys), /out of order, or more than it says/);
  assert.throws(() => restore(2, "a"), /fewer keys than it says/);
  assert.throws(() => restore(0, "", false), /fewer keys than it says/);
});

test("the parts of two replicas differ only for the rooms that differ, as they were when frozen", () => {
  const partsOf = (command: string) => {
    const group = new Group();
    group.call("b", command);
    group.call("a", "x");
    const { parts } = group.composite.freezeMachines(true).find(({ name }) => name === "rooms");
    group.call("a", "later " + command);
    return [...parts];
  };
  const [one, other] = [partsOf("x"), partsOf("y")];
  assert.deepEqual([one.map(([key]) => key), one[0]], [["a", "b"], other[0]]);
  assert.notDeepEqual(one[1], other[1]);
});

test("the parts of a machine free their frozen rooms at their end, or when the reader stops before it", () => {
  let releases = 0;
  const partsOf = () => keyedParts({ keys: () => [].values(), release: () => releases++ });
  assert.deepEqual([...partsOf()], []);
  partsOf().return();
  assert.equal(releases, 2);
});
