import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryRelease } from "../../../../packages/log/src/replica/engine/entry-release.ts";
import { entryOf } from "../fakes.ts";

const COPIES = { keepsNoViewOf: () => true };

function setUp(sharedEntryBytesMax: number) {
  const released: number[] = [];
  const engine = { firstHeldSlot: 1 };
  const log = { release: ({ slot }) => released.push(slot) };
  return { released, engine, release: new EntryRelease({ log, sharedEntryBytesMax }, engine) };
}

test("an applied entry is released only when the engine has dropped it", () => {
  const { released, engine, release } = setUp(0);
  for (const slot of [1, 2, 3]) release.batchApplied(entryOf(slot, { bytes: new Uint8Array(10_000) }), COPIES);
  release.outputDispatched();
  assert.deepEqual(released, []);
  engine.firstHeldSlot = 3;
  release.outputDispatched();
  assert.deepEqual(released, [1, 2]);
});

test("no entry is released that an observer or a machine may keep", () => {
  for (const { what, length, composite, isReleased } of [
    { what: "larger than the observer keeps", length: 20_001, composite: COPIES, isReleased: true },
    { what: "kept by the observer", length: 20_000, composite: COPIES, isReleased: false },
    { what: "a composite without a promise", length: 20_001, composite: {}, isReleased: false },
  ]) {
    const { released, engine, release } = setUp(20_000);
    release.batchApplied(entryOf(1, { bytes: new Uint8Array(length) }), composite);
    engine.firstHeldSlot = 2;
    release.outputDispatched();
    assert.equal(released.length > 0, isReleased, what);
  }
});
