import assert from "node:assert/strict";
import { test } from "node:test";
import { SlotWindow } from "../../packages/paxos/src/acceptor/slot-window.ts";
import { entryOf } from "./parts.ts";

test("a window has exactly the entries that were set and not dropped, also with gaps and as it grows", () => {
  const window = new SlotWindow(5);
  assert.equal(window.lastSlot, 4);
  const expected = new Set<number>();
  let [firstSlot, lastSlot] = [5, 4];
  // A negative number drops all slots up to its amount.
  for (const step of [5, 20, 8, -5, 22, -8, 25, -3, 41, 200, -200, 202, -300, 301, 316, -301, 318, 560]) {
    if (step > 0) {
      window.set(entryOf(step));
      expected.add(step);
    } else {
      window.dropTo(-step);
      firstSlot = Math.max(firstSlot, 1 - step);
    }
    lastSlot = Math.max(lastSlot, Math.abs(step));
    const found = Array.from({ length: 600 }, (_, slot) => (window.get(slot) === null ? [] : [slot])).flat();
    const kept = [...expected].filter((slot) => slot >= firstSlot).sort((one, other) => one - other);
    assert.deepEqual([found, window.firstSlot, window.lastSlot], [kept, firstSlot, lastSlot], `after ${step}`);
  }
});

test("a dropped entry does not return in a later slot", () => {
  const window = new SlotWindow(1);
  window.set(entryOf(1));
  window.dropTo(1);
  for (let slot = 2; slot < 200; slot += 2) {
    window.set(entryOf(slot));
    assert.equal(window.get(slot - 1), null);
    window.dropTo(slot - 1);
  }
});
