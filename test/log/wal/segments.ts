/** Builds the files of a log unit by unit, so that a test decides where each record and each damage is. */
import { MemoryDisk } from "@quorate/log";
import { CONTENT_BYTES, segmentKey, segmentPath } from "../../../packages/log/src/wal/format.ts";
import { prepareRecord } from "../../../packages/log/src/wal/record-codec.ts";
import { createUnusedSectors, SegmentContent } from "../../../packages/log/src/wal/sector-stamp.ts";
import { createHeaderSector } from "../../../packages/log/src/wal/segment.ts";
import { UnitBuffer } from "../../../packages/log/src/wal/unit-buffer.ts";
import { Turns } from "../turns.ts";
import { CLUSTER } from "./logs.ts";

export const SECTORS = 16;

export const keyOf = (segment) => segmentKey(CLUSTER, segment);

export function prepare(record, group = 1) {
  const { ballot = 0, slot = 0 } = record.entry ?? {};
  return prepareRecord(group, record, false, { promised: ballot, promisedLost: false, slotLast: slot });
}

/** @param units - the number of each unit, followed by its records in group 1. A unit without records is a seal. */
export function segmentFile(segment, units, oldestSegment = 1) {
  const key = keyOf(segment);
  const file = createUnusedSectors(key, 0, SECTORS);
  file.set(createHeaderSector(key, file.length));
  const buffer = new UnitBuffer((bytes) => new Uint8Array(bytes));
  let sector = 1;
  for (const [unit, ...records] of units) {
    const offset = sector * CONTENT_BYTES;
    buffer.begin(key, offset, Infinity);
    for (const record of records) buffer.add(prepare(record));
    const bytes = records.length > 0 ? buffer.finish(unit, oldestSegment) : buffer.seal(unit, oldestSegment);
    file.set(bytes, sector * 512);
    sector += bytes.length / 512;
  }
  return file;
}

/** Flips a bit in a sector. Byte 0 of a unit is in its header, byte 32 in its first record, and byte 96 in the payload. */
export function damage(file, sector, byte = 0) {
  file[sector * 512 + byte] ^= 1;
  return file;
}

/** Makes a sector look as if it had never been written. */
export function unwrite(file, sector) {
  file.set(createUnusedSectors(keyOf(1), sector, 1), sector * 512);
  return file;
}

export const contentOf = (file, segment = 1) => new SegmentContent(file.slice(), keyOf(segment));

/** Returns a disk with these files by segment number. `operations` gets all that is done to it, such as `write 2 at 512`. */
export function diskWith(files) {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  for (const [segment, file] of Object.entries<Uint8Array>(files))
    turns.finish((done) => disk.create(segmentPath(Number(segment)), file.length, () => file, done));
  const operations = [];
  disk.fault = ({ kind, path, position }) => {
    operations.push(`${kind} ${Number.parseInt(path.slice("wal/".length))}${position === 0 ? "" : ` at ${position}`}`);
    return null;
  };
  return { turns, disk, operations };
}

export const slotsOf = (records) => records.map(({ record }) => record.entry.slot);
