import { SECTOR_BYTES } from "../disk/sector.ts";
import {
  RECORD_HEADER_BYTES,
  SEAL_COPIES,
  UNIT_HEADER_BYTES,
  CHAIN_END_BYTES,
  CONTENT_BYTES,
  DIRECTORY_END_BYTES,
  DIRECTORY_LINE_BYTES,
} from "../wal/format.ts";
import { paddedEndOf } from "../wal/parity.ts";
import { payloadOf, recordBytesOf } from "../wal/record-codec.ts";
import { fileOffset, type SegmentContent } from "../wal/sector-stamp.ts";
import type { FoundUnit, UnitContent } from "../wal/unit-reader.ts";

/**
 * Size of a segment's file header, at the start of its first sector. The rest of the sector is
 * zeros.
 */
const SEGMENT_HEADER_BYTES = 32;

/**
 * Yields the file offsets of damage that no checksum covers:
 *
 * - damaged stamps. A stamp at the end of each sector says to which segment the sector belongs.
 * - copies of a seal (a write unit without records) that differ from the others.
 * - padding that is not zero. Padding follows the segment's header, each record and each unit.
 *
 * Such damage affects no record. But it shows that the disk does not keep what is written to it.
 */
export function* findHarmlessDamage(
  segment: SegmentContent,
  units: readonly { readonly unit: FoundUnit; readonly content: UnitContent }[],
): Generator<number> {
  for (const sector of segment.sectorsWithDamagedStamp) yield sector * SECTOR_BYTES + CONTENT_BYTES;
  for (const offset of findDamagedContent(segment.bytes, units)) yield fileOffset(offset);
}

function* findDamagedContent(
  segment: Uint8Array,
  units: readonly { readonly unit: FoundUnit; readonly content: UnitContent }[],
): Generator<number> {
  yield* findNonZeroBytes(segment, SEGMENT_HEADER_BYTES, CONTENT_BYTES);
  for (const { unit, content } of units) {
    const { offset, end, header } = unit;
    if (header.isSeal) {
      yield* findDamagedSealBytes(segment, offset);
      if (header.takesWholeBlocks)
        yield* findNonZeroBytes(segment, offset + CONTENT_BYTES, paddedEndOf(offset + CONTENT_BYTES, end));
      continue;
    }
    for (const { offset: at, record } of content.found) {
      const { length } = payloadOf(record);
      yield* findNonZeroBytes(segment, at + RECORD_HEADER_BYTES + length, at + recordBytesOf(length));
    }
    const last = content.damage.length === 0 ? content.found.at(-1) : undefined;
    const directoryAt = offset + header.bytes - DIRECTORY_END_BYTES - header.recordCount * DIRECTORY_LINE_BYTES;
    if (last !== undefined) yield* findNonZeroBytes(segment, last.offset + last.bytes + CHAIN_END_BYTES, directoryAt);
    yield* findNonZeroBytes(segment, offset + header.bytes, end);
  }
}

function* findNonZeroBytes(bytes: Uint8Array, from: number, end: number): Generator<number> {
  for (let at = from; at < end; at++) if (bytes[at] !== 0) yield at;
}

/**
 * Yields the offset of every damaged byte in the sector of a seal. This sector contains several
 * copies of one header, and zeros after them. A byte in a copy is damaged if most copies have
 * another value in its place.
 */
function* findDamagedSealBytes(segment: Uint8Array, offset: number): Generator<number> {
  yield* findNonZeroBytes(segment, offset + SEAL_COPIES * UNIT_HEADER_BYTES, offset + CONTENT_BYTES);
  for (let place = 0; place < UNIT_HEADER_BYTES; place++) {
    const values = Array.from(
      { length: SEAL_COPIES },
      (_, copy) => segment[offset + copy * UNIT_HEADER_BYTES + place]!,
    );
    const usual = [...values].sort((one, other) => one - other)[Math.floor(SEAL_COPIES / 2)]!;
    for (const [copy, value] of values.entries()) if (value !== usual) yield offset + copy * UNIT_HEADER_BYTES + place;
  }
}
