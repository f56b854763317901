import assert from "node:assert/strict";
import { test } from "node:test";
import { CheckpointQueue } from "../../../../packages/log/src/replica/context/checkpoint-queue.ts";

test("two groups take checkpoints at the same time, and the others follow in the order of their requests", () => {
  const woken: number[] = [];
  const queue = new CheckpointQueue((group) => woken.push(group));
  assert.deepEqual(
    [5, 3, 9, 1, 9].map((group) => queue.enter(group)),
    [true, true, false, false, false],
  );
  queue.leave(3);
  assert.deepEqual(woken, [9]);
  assert.equal(queue.enter(1), false, "group 9 has waited longer");
  assert.equal(queue.enter(3), false, "and so has group 1");
  assert.equal(queue.enter(9), true);
});

test("a group that no longer waits does not delay the others", () => {
  const woken: number[] = [];
  const queue = new CheckpointQueue((group) => woken.push(group));
  for (const group of [1, 2, 3, 4]) queue.enter(group);
  queue.leave(1);
  assert.deepEqual(woken, [3]);
  queue.leave(3);
  assert.deepEqual(woken, [3, 4]);
  assert.equal(queue.enter(4), true);
  assert.deepEqual(
    [1, 2, 3, 4].filter((group) => queue.isWaiting(group)),
    [],
  );
});
