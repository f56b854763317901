import assert from "node:assert/strict";
import { test } from "node:test";
import { ChunkSize } from "../../../packages/log/src/transfer/chunk-size.ts";
import { assertCases } from "../replica/fakes.ts";

/** Returns the size after each round trip, as a multiple of the first. Infinity stands for a lost chunk. */
function sizesAfter(roundsMs: readonly number[]): number[] {
  const size = new ChunkSize(1_000);
  let [position, nowMs] = [0, 1_000];
  size.onRequest(position, nowMs);
  return roundsMs.map((roundMs) => {
    const end = position + size.bytes;
    size.onSent(end, nowMs);
    if (roundMs !== Infinity) [position, nowMs] = [end, nowMs + roundMs];
    size.onRequest(position, nowMs);
    return size.bytes / 1_000;
  });
}

test("chunks double up to eight times their size on a distant link, while they take hardly longer", () => {
  assertCases(sizesAfter, [
    [[19], [1]],
    [
      [20, 20, 20, 20],
      [2, 4, 8, 8],
    ],
    [[250], [2]],
    [[251], [1]],
    [
      [100, 125, 126, 150, 151],
      [2, 4, 4, 4, 2],
    ],
  ]);
});

test("after a lost chunk the size is halved, and stays for 32 chunks", () => {
  assert.deepEqual(sizesAfter([50, 50, Infinity, ...Array(33).fill(50)]), [2, 4, ...Array(33).fill(2), 4]);
});
