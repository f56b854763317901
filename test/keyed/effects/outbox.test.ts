import assert from "node:assert/strict";
import { test } from "node:test";
import { Outbox } from "../../../packages/keyed/src/effects/outbox.ts";

const NO_BYTES = new Uint8Array(0);
const effectOf = (to: string) => ({ channel: JSON.stringify(["m", "sender", "m", to]), bytes: NO_BYTES });
const targetsOf = (channels: Iterable<{ to: string }>) => [...channels].map(({ to }) => to.at(-1)).join("");

/** Each letter is an effect in the channel of this name. Ids count from 1. */
function outboxOf(letters: string): Outbox {
  const outbox = new Outbox();
  for (const letter of letters) outbox.add(effectOf(letter), null, 0);
  return outbox;
}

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
