import assert from "node:assert/strict";
import { test } from "node:test";
import { MovePace } from "../../../packages/cluster/src/ranges/move-pace.ts";

test("a move takes large slices without a rest, unless clients write or slices are slow", () => {
  const pace = new MovePace(50);
  const counters = [0, 0];
  const slice = (local: number, atSource: number, tookMs: number): number[] => {
    pace.noteLoad((counters[0] += local), (counters[1] += atSource));
    return [pace.sliceBytes >> 10, pace.endSlice(tookMs)];
  };
  assert.deepEqual(slice(0, 0, 20), [256, 10]);
  assert.deepEqual(
    [20, 20, 20, 300, 150].map((tookMs) => slice(4, 2, tookMs)),
    [256, 512, 1024, 1024, 512].map((size) => [size, 0]),
  );
  assert.deepEqual(slice(4, 50, 20), [256, 10]);
  assert.deepEqual(slice(50, 2, 900), [256, 100]);
  assert.deepEqual(slice(4, 2_000, 900), [1_000, 100], "a saturated source gives more");
  assert.deepEqual(slice(4, 90_000, 900), [4_096, 100]);
});
