import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { encodeSavedNote, readSavedNotes, readSavedSnapshot } from "../../../packages/log/src/store/saved-snapshot.ts";
import { errorOf, nothing } from "../replica/fakes.ts";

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

test("only the note of a missing group has version 3, and it may list any number of ranges", () => {
  const ranges = Array.from({ length: 5_000 }, (_, index) => ({
    machine: "rooms",
    from: `${index}`,
    end: `${index}0`,
  }));
  const noteOf = (missing: object): Buffer =>
    Buffer.from(encodeSavedNote({ ...NOTE, bytes: 0, part: 2, parts: 2, missing: missing as never }));
  const [first, missing] = [snapshotOf({ parts: 2 }), { group: 2, reason: "silent", ranges }];
  assert.match(first.toString(), /quorate snapshot 2\n/);
  assert.match(noteOf(missing).toString(), /^quorate snapshot 3\n/);
  assert.equal(read(first, noteOf(missing)), `0,${first.length}`);
  for (const wrong of [{ group: 3 }, { reason: null }, { ranges: [null] }])
    assert.match(read(first, noteOf({ ...missing, ...wrong })), /^LOG_CORRUPT/, JSON.stringify(wrong));
});

test("a note that is damaged, or of a newer format, is refused", () => {
  assert.match(read(Buffer.from(snapshotOf().toString().replace("shop", "shoe"))), /^LOG_CORRUPT.*its note is damaged/);
  const body = "quorate snapshot 4\n{}\n";
  const lastLine = [body.length, crc32c(Buffer.from(body))].map((value) => value.toString(16).padStart(8, "0"));
  assert.match(read(Buffer.from(`${body}${lastLine.join(" ")}\n`)), /^LOG_NEWER/);
});

test("an error of the disk is passed on, and damage names the snapshot if the file has several", () => {
  const messages: string[] = [];
  const note = (error: Error | null) => messages.push(error?.message ?? "");
  readSavedNotes({ bytes: 99, read: (_at, _length, done) => done(errorOf("LOG_FAILED")) } as never, note);
  const file = { path: "backup", read: (_at, length, done) => done(null, new Uint8Array(length)) };
  for (const parts of [1, 2]) readSavedSnapshot(file as never, { note: { ...NOTE, parts }, offset: 0 }, nothing, note);
  assert.deepEqual(
    [messages[0], ...messages.slice(1).map((text) => text.includes("snapshot 1 of 2 in backup"))],
    ["an injected LOG_FAILED", false, true],
  );
});
