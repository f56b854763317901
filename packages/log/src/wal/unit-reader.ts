import { crc32c } from "@quorate/base";
import {
  alignUp,
  CHAIN_END_BYTES,
  DIRECTORY_END_BYTES,
  DIRECTORY_LINE_BYTES,
  getSeal,
  getUnitHeader,
  getUint64,
  placeChecksum,
  RECORD_ALIGNMENT,
  UNIT_HEADER_BYTES,
  type UnitHeader,
  viewOf,
  CONTENT_BYTES,
} from "./format.ts";
import { paddedEndOf } from "./parity.ts";
import { type FoundRecord, getRecord, type LostRecord, type RecordReadResult } from "./record-codec.ts";
import { type SegmentContent, findWrittenEnd } from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET } from "./segment.ts";

/** A unit with an intact header, and its place. */
export interface FoundUnit {
  readonly segment: number;
  readonly offset: number;
  /** Where the next unit may begin. */
  readonly end: number;
  readonly header: UnitHeader;
}

/** The records that were found in a unit or in a damaged part of the log. */
export interface UnitContent {
  /** Readable records, in the order in which they were appended. */
  readonly found: readonly FoundRecord[];
  /** Records that were written but cannot be read. */
  readonly lost: readonly LostRecord[];
  /** Whether further records may be lost whose groups and slots are unknown. */
  readonly mayMissMore: boolean;
  /** Offsets of damage in the segment. Empty means that the unit is intact. */
  readonly damage: readonly number[];
}

/** Finds all units with intact headers, in log order. Skips damaged parts sector by sector. */
export function findUnits(segment: SegmentContent): readonly FoundUnit[] {
  const { bytes, from, key } = segment;
  const units: FoundUnit[] = [];
  for (let offset = Math.max(from, FIRST_UNIT_OFFSET); offset < segment.end;) {
    const at = offset - from;
    const header = getUnitHeader(bytes, key, offset, at) ?? getSeal(bytes, key, offset, at);
    const next = offset + (header === null ? CONTENT_BYTES : alignUp(header.bytes, CONTENT_BYTES));
    if (header !== null) units.push({ segment: key.segment, offset, end: next, header });
    offset = next;
  }
  return units;
}

/** Reads the records of a unit with an intact header. */
export function readUnit(segment: SegmentContent, unit: FoundUnit): UnitContent {
  const { header, offset } = unit;
  if (header.recordCount === 0) return { found: [], lost: [], mayMissMore: false, damage: [] };
  const chain = readChain(segment, offset + UNIT_HEADER_BYTES, offset + header.bytes);
  const directoryAt = findDirectory(segment, offset, offset + header.bytes, header.recordCount);
  if (chain.found.length === header.recordCount && chain.damage.length === 0) {
    return { found: chain.found, lost: chain.lost, mayMissMore: false, damage: directoryAt === 0 ? [offset] : [] };
  }
  if (chain.found.length + chain.lost.length === header.recordCount) return { ...chain, mayMissMore: false };
  if (directoryAt === 0) return { ...findIntactRecords(segment, offset, offset + header.bytes), mayMissMore: true };
  const found: FoundRecord[] = [];
  const lost: LostRecord[] = [];
  const damage: number[] = [];
  for (const line of readDirectory(segment, directoryAt, header.recordCount)) {
    const readResult = readRecordAt(segment, line.offset);
    if (readResult.state === "whole") {
      found.push(readResult.found);
    } else {
      lost.push(readResult.state === "payload" ? readResult.lost : line);
      damage.push(line.offset);
    }
  }
  return { found, lost, mayMissMore: false, damage };
}

/**
 * Reads a unit of which only the header is damaged; returns `null` if more is damaged.
 *
 * The records must follow each other without a gap, up to the zeros after the last one. The
 * directory, which lists the records, must be intact and have one line for each record. All sectors
 * between the directory and `end` must be unused, because otherwise a second unit may have been
 * there.
 */
export function readWithoutHeader(segment: SegmentContent, offset: number, end: number): UnitContent | null {
  const chain = readChain(segment, offset + UNIT_HEADER_BYTES, end);
  const recordCount = chain.found.length;
  if (recordCount === 0 || chain.damage.length > 0 || !chain.isComplete) return null;
  const unpaddedEnd = chain.end + CHAIN_END_BYTES + recordCount * DIRECTORY_LINE_BYTES + DIRECTORY_END_BYTES;
  const unitEnd = [unpaddedEnd, paddedEndOf(unpaddedEnd, segment.end)].find(
    (candidate) => candidate <= end && findDirectory(segment, offset, candidate, recordCount) !== 0,
  );
  if (unitEnd === undefined) return null;
  const next = offset + alignUp(unitEnd - offset, CONTENT_BYTES);
  if (findWrittenEnd(segment.sectors, next, end) !== next) return null;
  return { found: chain.found, lost: [], mayMissMore: false, damage: [offset] };
}

/** Finds every intact record in a damaged part of the log. */
export function findIntactRecords(segment: SegmentContent, from: number, end: number): UnitContent {
  const found: FoundRecord[] = [];
  const lost: LostRecord[] = [];
  for (let offset = alignUp(from, RECORD_ALIGNMENT); offset < end;) {
    const readResult = readRecordAt(segment, offset);
    if (readResult.state === "whole") found.push(readResult.found);
    else if (readResult.state === "payload") lost.push(readResult.lost);
    offset += readResult.state === "whole" ? readResult.found.bytes : RECORD_ALIGNMENT;
  }
  return { found, lost, mayMissMore: true, damage: [from] };
}

/** Records that follow each other without a gap. */
interface Chain {
  readonly found: readonly FoundRecord[];
  readonly lost: readonly LostRecord[];
  readonly damage: readonly number[];
  /** Whether the zeros that mark the end of the records were found. They begin at `end`. */
  readonly isComplete: boolean;
  readonly end: number;
}

function readChain(segment: SegmentContent, from: number, end: number): Chain {
  const found: FoundRecord[] = [];
  const lost: LostRecord[] = [];
  const damage: number[] = [];
  let offset = from;
  while (offset < end) {
    if (isZero(segment.bytes, offset - segment.from, CHAIN_END_BYTES))
      return { found, lost, damage, isComplete: true, end: offset };
    const readResult = readRecordAt(segment, offset);
    if (readResult.state === "whole") {
      found.push(readResult.found);
      offset += readResult.found.bytes;
      continue;
    }
    damage.push(offset);
    if (readResult.state === "header") break;
    lost.push(readResult.lost);
    offset += readResult.bytes;
  }
  return { found, lost, damage, isComplete: false, end: offset };
}

interface DirectoryLine extends LostRecord {
  readonly offset: number;
}

/**
 * Returns the offset of a unit's directory, which lists its records; 0 if the directory is missing
 * or damaged. The unit begins at `offset` and ends at `end`.
 */
function findDirectory(segment: SegmentContent, offset: number, end: number, recordCount: number): number {
  const from = end - DIRECTORY_END_BYTES - recordCount * DIRECTORY_LINE_BYTES;
  if (from < offset + UNIT_HEADER_BYTES) return 0;
  const { bytes, key } = segment;
  const checksumAt = end - 4 - segment.from;
  const checksum = crc32c(bytes, placeChecksum(key, offset), from - segment.from, checksumAt);
  return viewOf(bytes).getUint32(checksumAt, true) === checksum ? from : 0;
}

function readDirectory(segment: SegmentContent, from: number, recordCount: number): readonly DirectoryLine[] {
  const view = viewOf(segment.bytes);
  const start = from - segment.from;
  return Array.from({ length: recordCount }, (_, index) => {
    const at = start + index * DIRECTORY_LINE_BYTES;
    return {
      offset: view.getUint32(at, true),
      type: view.getUint32(at + 4, true),
      group: view.getUint32(at + 8, true),
      subject: getUint64(view, at + 16),
      summary: null,
    };
  });
}

function readRecordAt({ bytes, from, key }: SegmentContent, offset: number): RecordReadResult {
  return getRecord(bytes, key, offset, offset - from);
}

function isZero(bytes: Uint8Array, from: number, length: number): boolean {
  for (let at = from; at < from + length; at++) if (bytes[at] !== 0) return false;
  return true;
}
