import assert from "node:assert/strict";
import { test } from "node:test";
import { LIMITS } from "../store/images.ts";
import { TransferPair } from "./transfer-pair.ts";

test("a snapshot arrives over a link that needs longer for a chunk than the receiver first waits", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.bytesPerMs = 4;
  assert.ok(LIMITS.chunkBytes / pair.bytesPerMs > 2 * LIMITS.retryMs);
  pair.sender.offer(1, 2);
  pair.turns.advance(7_000);
  assert.equal(pair.installed.length, 1, `${pair.chunks} chunks were sent, ${pair.queuedBytes} bytes wait`);
  assert.ok(pair.chunks <= 25, `${pair.chunks} chunks for 21`);
});

test("many snapshots for one node share a slow link, and let other messages pass", () => {
  const pair = new TransferPair();
  const groups = Array.from({ length: 30 }, (_, index) => index + 1);
  for (const group of groups) pair.write(9, 4_500, group);
  pair.bytesPerMs = 100;
  for (const group of groups) pair.sender.offer(group, 2);
  let queuedBytesMax = 0;
  for (let ms = 0; ms < 2_000; ms += 10) {
    pair.turns.advance(10);
    queuedBytesMax = Math.max(queuedBytesMax, pair.queuedBytes);
  }
  assert.equal(pair.installed.length, groups.length, `${pair.chunks} chunks were sent`);
  assert.ok(pair.chunks <= 1.2 * 5 * groups.length, `${pair.chunks} chunks for ${5 * groups.length}`);
  assert.ok(queuedBytesMax <= 8 * LIMITS.chunkBytes, `${queuedBytesMax} bytes were queued`);
});

test("A transfer whose chunks wait for a busy link is not restarted for a newer snapshot.", () => {
  const pair = new TransferPair();
  const otherBytes = 2 * LIMITS.sendQueuedBytesMax;
  pair.write(9, 20_000);
  pair.sender.offer(1, 2);
  pair.turns.advance(5);
  pair.write(12, 20_000);
  for (let round = 0; round < 30 && pair.installed.length === 0; round++) {
    pair.queuedBytes += otherBytes;
    pair.turns.advance(4 * LIMITS.retryMs);
    pair.queuedBytes -= otherBytes;
    // The receiver still lacks entries, so its requests for them cause offers all the time.
    for (const chunksBefore = pair.chunks; pair.chunks === chunksBefore && pair.installed.length === 0;) {
      pair.turns.advance(1);
      pair.sender.offer(1, 2);
    }
  }
  assert.equal(pair.installed[0]?.slot, 9);
});

test("a transfer whose round trip is longer than the first retry is not restarted for newer snapshots", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.bytesPerMs = 4;
  for (let ms = 0; ms < 15_000 && pair.installed.length === 0; ms += 10) {
    if (ms % 1_000 === 990) pair.write(10 + ms, 20_000);
    pair.sender.offer(1, 2);
    pair.turns.advance(10);
  }
  assert.equal(pair.installed[0]?.slot, 9);
});
