import assert from "node:assert/strict";
import { test } from "node:test";
import { xxh32 } from "@quorate/base";
import { RecordType } from "../../../packages/log/src/wal/format.ts";
import { getRecord, putRecordHeader } from "../../../packages/log/src/wal/record-codec.ts";
import { accepted, promised } from "./logs.ts";
import { keyOf, prepare } from "./segments.ts";

/** Returns the bytes of a record with valid checksums. They replace other bytes, as in a reused buffer. */
function encode(record, changes = {}) {
  const toWrite = { ...prepare(record), ...changes };
  const bytes = new Uint8Array(64 + toWrite.payload.length).fill(0xff);
  putRecordHeader(bytes, new DataView(bytes.buffer), keyOf(1), 0, {
    ...toWrite,
    payloadChecksum: xxh32(toWrite.payload),
  });
  bytes.set(toWrite.payload, 64);
  return bytes;
}

const decode = (bytes) => getRecord(bytes, keyOf(1), 0);

test("a record may end with the last byte, and is damaged if that is missing", () => {
  for (const [record, state] of [
    [promised(5), "header"],
    [accepted(1, 5), "payload"],
  ]) {
    const bytes = encode(record);
    assert.deepEqual([decode(bytes).found.record, decode(bytes.slice(0, -1)).state], [record, state]);
  }
});

test("an entry does not share memory with the segment that it was read from", () => {
  const bytes = encode(accepted(1, 5));
  const { record } = decode(bytes).found;
  bytes.fill(0);
  assert.deepEqual(record, accepted(1, 5));
});

for (const [what, changes, state] of [
  ["type 0", { type: 0 }, "header"],
  ["an unknown type", { type: RecordType.born + 1 }, "header"],
  ["an unknown kind of entry", { entryKind: 3 }, "payload"],
  ["a lease of the wrong length", { type: RecordType.lease, payload: new Uint8Array(17) }, "payload"],
  ["a membership that is too short", { type: RecordType.members, payload: new Uint8Array(15) }, "payload"],
] as const)
  test(`a record with ${what} is damaged, although its checksums fit`, () => {
    assert.equal(decode(encode(accepted(1, 5), changes)).state, state);
  });
