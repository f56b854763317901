import assert from "node:assert/strict";
import { test } from "node:test";
import { Outbox } from "../../../../packages/machine/src/system/effects/outbox.ts";

const NO_BYTES = new Uint8Array(0);
const effectOf = (channel: string, bytes = NO_BYTES) => ({ channel, bytes });
const idsOf = (outbox: Outbox) => [...outbox.values()].map(({ id }) => id);

/** Each letter is an effect in the channel of this name. Ids count from 1. */
function outboxOf(letters: string): Outbox {
  const outbox = new Outbox();
  for (const letter of letters) outbox.add(effectOf(letter), null, 0);
  return outbox;
}

test("rule 47: ids rise, and are at least the revision", () => {
  const outbox = new Outbox();
  assert.deepEqual(
    [0, 10, 10, 5].map((revision) => outbox.add(effectOf("a"), null, revision)),
    [1, 10, 11, 12],
  );
});

test("an outbox is full at 1,000 effects of the channel, 10,000 of all channels, or 32 MiB", () => {
  const large = new Uint8Array((1 << 20) - 1);
  for (const [count, effectAt] of [
    [1_000, () => effectOf("a")],
    [10_000, (index: number) => effectOf(`${index % 20}`)],
    [32, () => effectOf("b", large)],
  ]) {
    const outbox = new Outbox();
    const isFull = (factor = 1) => outbox.isFull([effectOf("c"), effectOf("a")], factor);
    for (let index = 1; index < count; index++) outbox.add(effectAt(index), null, 0);
    assert.equal(isFull(), false);
    const id = outbox.add(effectAt(0), null, 0);
    assert.deepEqual([isFull(), isFull(2)], [true, false]);
    outbox.remove(id);
    assert.equal(isFull(), false);
  }
});

test("a finished effect takes those before it in its channel along, and no others", () => {
  const outbox = outboxOf("abaa");
  for (const id of [3, 3, 0]) outbox.removeUpTo(id);
  assert.deepEqual(idsOf(outbox), [2, 4]);
  outbox.removeUpTo(4);
  assert.deepEqual([[...outbox.channels], [...outbox.fresh]], [[["b", [2]]], ["b"]]);
});

test("only the first effect of a channel can fail, and its channel then waits for the pause", () => {
  const outbox = outboxOf("aab");
  const sets = () => [[...outbox.fresh].join(""), [...outbox.retrying].join(""), outbox.dueMs(), outbox.failedCount];
  for (const id of [2, 9]) outbox.fail({ id, reason: "no", pauseMs: 50 }, 100);
  assert.deepEqual(sets(), ["ab", "", Infinity, 0]);
  for (const failures of [1, 2]) {
    outbox.fail({ id: 1, reason: "no", pauseMs: 50 }, 100);
    outbox.releaseDue(149);
    assert.deepEqual([sets(), outbox.get(1).failures], [["b", "", 150, 1], failures]);
    outbox.releaseDue(150);
    assert.deepEqual(sets(), ["b", "a", Infinity, 1]);
  }
  outbox.remove(1);
  assert.deepEqual(sets(), ["ba", "", Infinity, 0]);
});
