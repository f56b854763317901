import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import {
  CONTENT_BYTES,
  getSeal,
  getSegmentHeader,
  getUnitHeader,
  placeChecksum,
  putSeal,
  putSegmentHeader,
  putUnitHeader,
  SEAL_COPIES,
  segmentKey,
} from "../../../packages/log/src/wal/format.ts";

const KEY = segmentKey("test", 1);

test("the hashes of a cluster's name never change, because each segment on disk has them", () => {
  assert.deepEqual([KEY.clusterLow, KEY.clusterHigh], [0xd58c41eb, 0x3202e8bd]);
});

test("the checksum of a place continues that of its segment with all four bytes of the offset", () => {
  for (const bytes of [
    [1, 2, 3, 4],
    [5, 6, 7, 8],
  ]) {
    const offset = Buffer.from(bytes).readUint32LE();
    assert.equal(placeChecksum(KEY, offset), crc32c(Uint8Array.from(bytes), KEY.checksum));
  }
});

test("the header of a segment needs its whole sector, and the magic number besides its checksum", () => {
  const bytes = new Uint8Array(CONTENT_BYTES);
  putSegmentHeader(bytes, KEY, 8_192);
  assert.deepEqual(
    [bytes, bytes.subarray(0, -1)].map((each) => getSegmentHeader(each).isIntact),
    [true, false],
  );
  bytes[0] ^= 1;
  new DataView(bytes.buffer).setUint32(28, crc32c(bytes, 0, 0, 28), true);
  assert.equal(getSegmentHeader(bytes).isIntact, false);
});

test("the header of a unit is read only if the whole unit is there", () => {
  for (const length of [32, 100]) {
    const header = { unit: 7, bytes: length, recordCount: 0, isSeal: false, takesWholeBlocks: true, oldestSegment: 1 };
    const bytes = new Uint8Array(length);
    putUnitHeader(bytes, 0, KEY, 504, header);
    assert.deepEqual(
      [bytes, bytes.slice(0, -1)].map((each) => getUnitHeader(each, KEY, 504, 0)),
      [header, null],
    );
  }
});

test("a seal stays within its sector, and is read as long as one copy is intact", () => {
  const bytes = new Uint8Array(2 * CONTENT_BYTES);
  putSeal(bytes, 0, KEY, 504, 7, 1);
  assert.ok(bytes.subarray(SEAL_COPIES * 32).every((byte) => byte === 0));
  bytes.fill(0, 0, (SEAL_COPIES - 1) * 32);
  assert.deepEqual(getSeal(bytes, KEY, 504, 0), {
    unit: 7,
    bytes: 32,
    recordCount: 0,
    isSeal: true,
    takesWholeBlocks: false,
    oldestSegment: 1,
  });
});
