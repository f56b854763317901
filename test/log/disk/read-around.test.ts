import assert from "node:assert/strict";
import { test } from "node:test";
import { readSkippingBadBlocks } from "../../../packages/log/src/disk/read-around.ts";
import { made } from "./files.ts";

const BLOCK = 4_096;

/** Reads from a file of four blocks. Returns the number of zeros, the reported positions, and the number of reads. */
function read(badBlocks, from, end, failingRead = 0) {
  const { turns, disk, file } = made(4 * BLOCK);
  for (const block of badBlocks) disk.makeBlockUnreadable("f", block * BLOCK);
  let reads = 0;
  disk.fault = () => (++reads === failingRead ? { kind: "full", position: 0 } : null);
  const reported = [];
  const bytes = turns.finish<Uint8Array>((done) =>
    readSkippingBadBlocks(file, from, end - from, done, (at) => reported.push(at)),
  );
  return [bytes.filter((byte) => byte === 0).length, reported, reads];
}

test("only the bytes of a bad block become zeros, and halving finds it", () => {
  assert.deepEqual(read([], 0, 4 * BLOCK), [0, [], 1]);
  assert.deepEqual(read([1], 0, 4 * BLOCK), [BLOCK, [BLOCK], 5]);
  assert.deepEqual(read([1], 0, 2 * BLOCK), [BLOCK, [BLOCK], 3]);
  assert.deepEqual(read([0], BLOCK - 10, 2 * BLOCK + 10), [10, [BLOCK - 10], 3]);
  assert.deepEqual(read([2], BLOCK - 10, 2 * BLOCK + 10), [10, [2 * BLOCK], 5]);
});

test("a range within one bad block is zeros, but several blocks of which none is readable are an error", () => {
  assert.deepEqual(read([1], BLOCK + 10, BLOCK + 30), [20, [BLOCK + 10], 2]);
  assert.throws(() => read([1, 2], BLOCK, 3 * BLOCK), { code: "LOG_CORRUPT" });
});

test("an error that is no damage is passed on, whichever read it hits", () => {
  for (const failingRead of [1, 2]) assert.throws(() => read([1], 0, 4 * BLOCK, failingRead), { code: "DISK_FULL" });
});
