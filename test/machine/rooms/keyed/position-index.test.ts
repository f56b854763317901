import assert from "node:assert/strict";
import { test } from "node:test";
import { positionOf } from "@quorate/ranges";
import { PositionIndex } from "../../../../packages/machine/src/rooms/keyed/position-index.ts";

test("the index is built at its first use, and kept until 10,000 batches have passed without one", () => {
  let builds = 0;
  const index = new PositionIndex(() => (builds++, ["a"]));
  const buildsAfter = (batches: number) => {
    for (let count = 0; count < batches; count++) index.endBatch();
    assert.deepEqual(index.keysAt(positionOf("a")), ["a"]);
    return builds;
  };
  assert.deepEqual([0, 10_000, 10_000, 10_001].map(buildsAfter), [1, 1, 1, 2]);
});
