import assert from "node:assert/strict";
import { test } from "node:test";
import { ChunkQueue } from "../../../packages/log/src/transfer/chunk-queue.ts";
import { Calls } from "../replica/fakes.ts";
import { Turns } from "../turns.ts";

test("chunks for a node wait in order while more than the limit is queued for it, until they are dropped", () => {
  const [clock, calls] = [new Turns(), new Calls()];
  const queued = { 2: 101, 3: 100 };
  const queue = new ChunkQueue({ clock, queuedBytesMax: 100, queuedBytes: (node) => queued[node] });
  for (const name of "abcd") queue.add(2, 50, calls.of(name));
  queue.add(3, 50, calls.of("other node"));
  assert.deepEqual(calls.take(), ["other node"]);
  queued[2] = 50;
  clock.advance(10);
  assert.deepEqual(calls.take(), ["a", "b"]);
  queue.clear();
  clock.advance(100);
  assert.deepEqual(calls.take(), []);
});
