import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeSavedNote, readSavedNotes } from "../../../packages/log/src/snapshot/saved-snapshot.ts";

const NOTE = { cluster: "shop", node: 1, savedAt: "2026-06-01T00:00:00Z", bytes: 10, chosenTo: 0, part: 1, parts: 1 };

function snapshotOf(fields: object = {}): Buffer {
  return Buffer.concat([new Uint8Array(NOTE.bytes), encodeSavedNote({ ...NOTE, ...fields })]);
}

/** Returns the offsets of the snapshots in a file, or the error. */
function read(...parts: Uint8Array[]): string {
  const content = Buffer.concat(parts);
  const file = {
    path: "backup",
    bytes: content.length,
    read: (position: number, length: number, done: (error: null, bytes: Uint8Array) => void) =>
      done(null, content.subarray(position, position + length)),
  };
  let outcome = "";
  readSavedNotes(file as never, (error, found) => {
    outcome = error === null ? found.map(({ offset }) => offset).join() : `${error.code}: ${error.message}`;
  });
  return outcome;
}

test("a note with a field of the wrong type is refused, although its checksum matches", () => {
  assert.equal(read(snapshotOf()), "0");
  for (const wrong of [...Object.keys(NOTE).map((name) => ({ parts: 2, [name]: null })), { bytes: 11 }])
    assert.match(read(snapshotOf(wrong)), /^LOG_CORRUPT.*none of a saved snapshot/, JSON.stringify(wrong));
});

test("a file must have all its snapshots in order, and its end", () => {
  const [first, second, third] = [1, 2, 3].map((part) => snapshotOf({ part, parts: 3 })) as [Buffer, Buffer, Buffer];
  assert.equal(read(first, second, third), `0,${first.length},${2 * first.length}`);
  for (const parts of [
    [first, second],
    [first, third],
    [second, third],
    [second, first, third],
    [snapshotOf({ parts: 2 }), second, third],
  ])
    assert.match(read(...parts), /^LOG_CORRUPT.*others are missing/);
  assert.match(read(snapshotOf().subarray(0, -1)), /^LOG_CORRUPT.*cut short/);
});
