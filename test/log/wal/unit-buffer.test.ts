import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { segmentKey, CONTENT_BYTES } from "../../../packages/log/src/wal/format.ts";
import { type RecordToWrite, prepareRecord, type StoredRecord } from "../../../packages/log/src/wal/record-codec.ts";
import { SegmentContent } from "../../../packages/log/src/wal/sector-stamp.ts";
import { UnitBuffer } from "../../../packages/log/src/wal/unit-buffer.ts";
import { findUnits, readUnit } from "../../../packages/log/src/wal/unit-reader.ts";
import { accepted, entry } from "./logs.ts";
import { contentOf, damage, keyOf, prepare, segmentFile } from "./segments.ts";

const KEY = segmentKey("test", 5);
const SUMMARY = { promised: 1_025, promisedLost: false, slotLast: 9 };

function vote(slot: number, bytes: number): StoredRecord {
  return { kind: "accepted", entry: entry(slot, 1_025, String.fromCharCode(97 + (slot % 26)).repeat(bytes)) };
}

function toWrite(record: StoredRecord): RecordToWrite {
  return prepareRecord(1, record, false, SUMMARY);
}

test("what was laid out is read back from the sectors, each stamped, record by record, also from a buffer that was used before", async () => {
  const buffer = new UnitBuffer((bytes) => new Uint8Array(bytes));
  const lengths = fc.array(fc.oneof(fc.nat(80), fc.nat(3_000), fc.constantFrom(503, 504, 505, 70_000)), {
    minLength: 1,
    maxLength: 12,
  });
  await fc.assert(
    fc.property(lengths, fc.nat(40), (given, sector) => {
      const from = (1 + sector) * CONTENT_BYTES;
      buffer.begin(KEY, from, 1 << 24);
      const records = given.map((bytes, index) => vote(index + 1, bytes));
      const offsets = records.map((record) => buffer.add(toWrite(record)));
      const segment = new SegmentContent(buffer.finish(3, 1), KEY, 1 + sector);
      assert.deepEqual(segment.sectorsWithDamagedStamp, []);
      for (let at = from; at < segment.end; at += CONTENT_BYTES) assert.equal(segment.sectors.stateAt(at), "written");
      const [unit, ...others] = findUnits(segment);
      assert.deepEqual([unit?.offset, unit?.end, unit?.header.unit, others.length], [from, segment.end, 3, 0]);
      const { found, damage } = readUnit(segment, unit!);
      assert.deepEqual(damage, []);
      assert.deepEqual(
        found.map(({ record, offset, summary }) => [record, offset, summary]),
        records.map((record, index) => [record, offsets[index], SUMMARY]),
      );
      assert.ok(segment.bytes.subarray(unit!.header.bytes).every((byte) => byte === 0));
    }),
    { seed: 1, numRuns: 60 },
  );
});

test("a record for which there is no room is not added, and the unit is whole without it", () => {
  const buffer = new UnitBuffer((bytes) => new Uint8Array(bytes));
  buffer.begin(KEY, CONTENT_BYTES, 2 * CONTENT_BYTES);
  assert.ok(buffer.add(toWrite(vote(1, 500))) > 0);
  assert.equal(buffer.add(toWrite(vote(2, 400))), -1);
  const segment = new SegmentContent(buffer.finish(1, 1), KEY, 1);
  assert.equal(segment.bytes.length, 2 * CONTENT_BYTES);
  assert.equal(readUnit(segment, findUnits(segment)[0]!).found.length, 1);
});

test("a unit may have any number of records, and may fill its room to the last byte", () => {
  const buffer = new UnitBuffer((bytes) => new Uint8Array(bytes));
  buffer.begin(keyOf(1), 504, 504);
  assert.equal(buffer.add(prepare(accepted(1, 5, "x".repeat(368)))), 536);

  const records = Array.from({ length: 70 }, (_, slot) => ({ kind: "chosen", slot }));
  const content = contentOf(damage(segmentFile(1, [[1, ...records]]), 1, 40));
  const { found, lost } = readUnit(content, findUnits(content)[0]);
  assert.deepEqual([found.map(({ record }) => record), lost.length], [records.slice(1), 1]);
});

test("the buffer grows for a record that is larger than it", () => {
  const buffer = new UnitBuffer((bytes) => new Uint8Array(bytes));
  const record = accepted(1, 5, "x".repeat(300_000));
  buffer.begin(keyOf(1), 504, Infinity);
  buffer.add(prepare(record));
  const content = new SegmentContent(buffer.finish(1, 1), keyOf(1), 1);
  assert.equal(readUnit(content, findUnits(content)[0]).found[0].record.entry.bytes.length, 300_000);
});
