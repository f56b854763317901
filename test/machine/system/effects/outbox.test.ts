import assert from "node:assert/strict";
import { test } from "node:test";
import { Outbox } from "../../../../packages/machine/src/system/effects/outbox.ts";

const NO_BYTES = new Uint8Array(0);
const effectOf = (to: string) => ({ channel: JSON.stringify(["m", "sender", "m", to]), bytes: NO_BYTES });
const targetsOf = (channels: Iterable<{ to: string }>) => [...channels].map(({ to }) => to.at(-1)).join("");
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

test("a finished effect takes those before it in its channel along, and no others", () => {
  const outbox = outboxOf("abaa");
  for (const id of [3, 3, 0]) outbox.removeUpTo(id);
  assert.deepEqual(idsOf(outbox), [2, 4]);
  outbox.removeUpTo(4);
  assert.deepEqual([targetsOf(outbox.channels.values()), targetsOf(outbox.fresh)], ["b", "b"]);
});

test("only the first effect of a channel can fail, and its channel then waits for the pause", () => {
  const outbox = outboxOf("aab");
  const sets = () => [targetsOf(outbox.fresh), targetsOf(outbox.retrying), outbox.dueMs(), outbox.failedCount];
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
