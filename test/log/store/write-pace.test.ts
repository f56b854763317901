import assert from "node:assert/strict";
import { test } from "node:test";
import { WritePace } from "../../../packages/log/src/store/write-pace.ts";

test("a write has four times the last growth of the log, in 1 to 16 chunks; a log that shrinks keeps the pace", () => {
  let logBytes = 10_000;
  const pace = new WritePace(100, () => logBytes);
  const chunksAfter = (growthBytes: number): number => ((logBytes += growthBytes), pace.beginWrite());
  assert.deepEqual([0, 100, 51, -5_000, 0, 1_000].map(chunksAfter), [1, 4, 3, 3, 1, 16]);
});
