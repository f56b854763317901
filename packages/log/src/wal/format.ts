/**
 * Byte format of the write-ahead log; `FORMAT.md` describes it with diagrams. All numbers are
 * little-endian.
 *
 * A segment consists of 512-byte sectors: one for the file header, then write units of whole
 * sectors, by default of whole 4 KiB blocks (parity.ts). So no write changes what was already synced.
 * Each sector ends with a stamp (sector-stamp.ts). Offsets do not count the stamps.
 */
import { crc32c } from "@quorate/base";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";

/** The format version that this code writes, and the newest that it reads. */
export const WAL_VERSION = 1;

/** Folder of the segments, inside the data folder. */
export const WAL_FOLDER = "wal";

/** Releases that do not keep the roster take this name in `WAL_FOLDER` for an unfinished segment, and delete it. */
export const ROSTER_FILE = "roster.new";

/**
 * Size in bytes of the stamp at the end of each sector. If a power loss leaves a sector half
 * written, at least its last 16 bytes are unchanged. The stamp must fit in there, so that such a
 * sector still has its old stamp.
 */
export const STAMP_BYTES = 8;

/** Size of a sector in bytes, without its stamp. */
export const CONTENT_BYTES: number = SECTOR_BYTES - STAMP_BYTES;

/** Size of a physical block in bytes, without the stamps of its sectors. */
export const BLOCK_CONTENT_BYTES: number = (BLOCK_BYTES / SECTOR_BYTES) * CONTENT_BYTES;

/** Size of a write unit's header in bytes. */
export const UNIT_HEADER_BYTES = 32;

/**
 * How many copies of its header a seal has. A seal is a write unit without records, and fills one
 * sector with these copies.
 */
export const SEAL_COPIES: number = Math.floor(CONTENT_BYTES / UNIT_HEADER_BYTES);

/** Size of a record's header in bytes. */
export const RECORD_HEADER_BYTES = 64;

/** Offset of the payload checksum in a record's header. */
export const RECORD_PAYLOAD_CHECKSUM_AT = 56;

/** Offset of the header checksum in a record's header. The checksum covers all fields before it. */
export const RECORD_CHECKSUM_AT = 60;

/**
 * Size of one line of a unit's directory in bytes. The directory lies behind the records of the
 * unit, and has one line for each of them.
 */
export const DIRECTORY_LINE_BYTES = 24;

/** Size of the end of a unit, behind the directory: four zero bytes and a 4-byte checksum. */
export const DIRECTORY_END_BYTES = 8;

/**
 * Number of zero bytes after the last record of a unit. They show where the records end, even if
 * the header of the unit is damaged.
 */
export const CHAIN_END_BYTES = 8;

/** Records begin at multiples of this many bytes in their segment. */
export const RECORD_ALIGNMENT = 8;

const SEGMENT_MAGIC = 0x54415551; // "QUAT"
const UNIT_MAGIC = 0x54494e55; // "UNIT"

/** Types of records. The numbers are stored on disk: never reuse one for another meaning. */
export const RecordType = {
  promised: 1,
  accepted: 2,
  members: 3,
  chosen: 4,
  faulty: 5,
  heard: 6,
  lease: 7,
  /** A durable checkpoint covers all slots up to the one in this record. */
  trim: 8,
  /** The group's promised ballot may have been lost (rule 5). */
  promisedLost: 9,
  /** The group had no record before this one. */
  born: 10,
} as const;

/** A number of {@link RecordType}. */
export type RecordTypeNumber = (typeof RecordType)[keyof typeof RecordType];

/**
 * Record flag: the entry is anchored, that is, its first proposer knew every lower slot to be
 * chosen (rule 9).
 */
export const FLAG_ANCHORED = 1;
/**
 * Record flag: the record was copied here from an older segment. A copied vote does not repair a
 * damaged slot, because the vote that was lost may be newer than the copy.
 */
export const FLAG_MOVED = 2;
/**
 * Record flag: this node may have promised a higher ballot in this group, but the record of that
 * promise is lost. The node then abstains (rule 5).
 */
export const FLAG_PROMISED_LOST = 4;
/**
 * Flag of `trim` records: the replica has left the group, and its snapshots are deleted. It must get
 * a newer snapshot before it votes again.
 */
export const FLAG_LEFT = 8;

/** Unit flag: the unit is a seal, without records. */
export const UNIT_FLAG_SEAL = 1;
/** Unit flag: the unit ends with a block, and was written with a parity block if the segment had room for one. */
const UNIT_FLAG_WHOLE_BLOCKS = 2;

/**
 * Identifies a segment. It is part of every checksum, so that data which the disk wrote to the
 * wrong place is detected.
 */
export interface SegmentKey {
  /** Two independent 32-bit hashes of the cluster's name. */
  readonly clusterLow: number;
  readonly clusterHigh: number;
  /** Number of the segment, 1 or more. */
  readonly segment: number;
  /** CRC-32C of the fields above. {@link placeChecksum} continues from this value. */
  readonly checksum: number;
}

/**
 * Returns the key of a cluster's segment. The hashes are FNV-1a (RFC 9923) over UTF-16 code units,
 * with two different bases.
 */
export function segmentKey(cluster: string, segment: number): SegmentKey {
  const clusterLow = fnv1a(cluster, 0x811c9dc5);
  const clusterHigh = fnv1a(cluster, 0x2f6b1c93);
  const bytes = new Uint8Array(16);
  const view = viewOf(bytes);
  view.setUint32(0, clusterLow, true);
  view.setUint32(4, clusterHigh, true);
  setUint64(view, 8, segment);
  return { clusterLow, clusterHigh, segment, checksum: crc32c(bytes) };
}

function fnv1a(text: string, basis: number): number {
  let hash = basis;
  for (let index = 0; index < text.length; index++) {
    const codeUnit = text.charCodeAt(index);
    hash = Math.imul(hash ^ (codeUnit & 0xff), 0x01000193);
    hash = Math.imul(hash ^ (codeUnit >>> 8), 0x01000193);
  }
  return hash >>> 0;
}

const offsetBytes = new Uint8Array(4);

/**
 * Returns the checksum of a place (segment key and offset). The checksum of each header starts from
 * it, so a header is only valid in the place for which it was written.
 */
export function placeChecksum(key: SegmentKey, offset: number): number {
  offsetBytes[0] = offset;
  offsetBytes[1] = offset >>> 8;
  offsetBytes[2] = offset >>> 16;
  offsetBytes[3] = offset >>> 24;
  return crc32c(offsetBytes, key.checksum);
}

/** Writes a non-negative integer below 2^53 as 64 bits. */
export function setUint64(view: DataView, offset: number, value: number): void {
  view.setUint32(offset, value >>> 0, true);
  view.setUint32(offset + 4, Math.floor(value / 2 ** 32), true);
}

/** Reads an integer that {@link setUint64} wrote. */
export function getUint64(view: DataView, offset: number): number {
  return view.getUint32(offset, true) + view.getUint32(offset + 4, true) * 2 ** 32;
}

/** Rounds `value` up to a multiple of `alignment`. */
export function alignUp(value: number, alignment: number): number {
  return Math.ceil(value / alignment) * alignment;
}

const NO_BYTES = new Uint8Array(0);
let lastViewedBytes: Uint8Array = NO_BYTES;
let lastView: DataView = new DataView(NO_BYTES.buffer);

/** Returns a `DataView` of the same memory. */
export function dataViewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Like {@link dataViewOf}, but reuses the last view, because many records in a row are read from
 * one array.
 */
export function viewOf(bytes: Uint8Array): DataView {
  if (bytes !== lastViewedBytes) {
    lastView = dataViewOf(bytes);
    lastViewedBytes = bytes;
  }
  return lastView;
}

/** Returns the path of a segment. Paths sort like segment numbers. */
export function segmentPath(segment: number): string {
  return `${WAL_FOLDER}/${String(segment).padStart(16, "0")}.seg`;
}

/**
 * Returns the number of the segment with this file name; 0 if the name is not that of a segment.
 */
export function parseSegmentName(name: string): number {
  return /^[0-9]{16}\.seg$/.test(name) ? Number(name.slice(0, 16)) : 0;
}

/** Writes the file header of a segment, which is the content of its first sector. */
export function putSegmentHeader(bytes: Uint8Array, key: SegmentKey, segmentBytes: number): void {
  const view = viewOf(bytes);
  bytes.fill(0, 0, CONTENT_BYTES);
  view.setUint32(0, SEGMENT_MAGIC, true);
  view.setUint32(4, WAL_VERSION, true);
  view.setUint32(8, key.clusterLow, true);
  view.setUint32(12, key.clusterHigh, true);
  setUint64(view, 16, key.segment);
  view.setUint32(24, segmentBytes, true);
  view.setUint32(28, crc32c(bytes, 0, 0, 28), true);
}

/** The file header of a segment. Its fields are only valid if `isIntact` is true. */
export interface SegmentHeader {
  readonly isIntact: boolean;
  readonly version: number;
  readonly clusterLow: number;
  readonly clusterHigh: number;
  /** Size of the whole segment file. */
  readonly bytes: number;
  readonly segment: number;
}

/** Reads the file header of a segment. */
export function getSegmentHeader(bytes: Uint8Array): SegmentHeader {
  if (bytes.length < CONTENT_BYTES) {
    return { isIntact: false, version: 0, clusterLow: 0, clusterHigh: 0, bytes: 0, segment: 0 };
  }
  const view = viewOf(bytes);
  return {
    isIntact: view.getUint32(0, true) === SEGMENT_MAGIC && view.getUint32(28, true) === crc32c(bytes, 0, 0, 28),
    version: view.getUint32(4, true),
    clusterLow: view.getUint32(8, true),
    clusterHigh: view.getUint32(12, true),
    bytes: view.getUint32(24, true),
    segment: getUint64(view, 16),
  };
}

/** The header of a write unit. */
export interface UnitHeader {
  /** Number of the unit. It grows by one with each unit, and never restarts on the same disk. */
  readonly unit: number;
  /** Size of the header, records and directory in bytes, without the padding to the next sector. */
  readonly bytes: number;
  readonly recordCount: number;
  readonly isSeal: boolean;
  /** Whether the unit has the layout of parity.ts. */
  readonly takesWholeBlocks: boolean;
  /** Number, modulo 2^32, of the oldest segment that was needed when this unit was written. */
  readonly oldestSegment: number;
}

/**
 * Writes a unit's header at index `at` of `bytes`. `offset` is the unit's offset in the segment.
 */
export function putUnitHeader(
  bytes: Uint8Array,
  at: number,
  key: SegmentKey,
  offset: number,
  header: UnitHeader,
): void {
  const view = viewOf(bytes);
  view.setUint32(at, UNIT_MAGIC, true);
  view.setUint32(at + 4, header.bytes, true);
  setUint64(view, at + 8, header.unit);
  view.setUint32(at + 16, header.recordCount, true);
  const flags = (header.isSeal ? UNIT_FLAG_SEAL : 0) | (header.takesWholeBlocks ? UNIT_FLAG_WHOLE_BLOCKS : 0);
  view.setUint32(at + 20, flags, true);
  view.setUint32(at + 24, header.oldestSegment >>> 0, true);
  view.setUint32(at + 28, crc32c(bytes, placeChecksum(key, offset), at, at + 28), true);
}

/**
 * Reads the header of the unit at `offset` of a segment. In the given bytes, the unit begins at
 * index `at`. Returns `null` if there is no intact header.
 */
export function getUnitHeader(
  segment: Uint8Array,
  key: SegmentKey,
  offset: number,
  at: number = offset,
): UnitHeader | null {
  if (at + UNIT_HEADER_BYTES > segment.length) return null;
  const view = viewOf(segment);
  if (view.getUint32(at, true) !== UNIT_MAGIC) return null;
  if (view.getUint32(at + 28, true) !== crc32c(segment, placeChecksum(key, offset), at, at + 28)) return null;
  const bytes = view.getUint32(at + 4, true);
  if (at + bytes > segment.length) return null;
  return {
    unit: getUint64(view, at + 8),
    bytes,
    recordCount: view.getUint32(at + 16, true),
    isSeal: (view.getUint32(at + 20, true) & UNIT_FLAG_SEAL) !== 0,
    takesWholeBlocks: (view.getUint32(at + 20, true) & UNIT_FLAG_WHOLE_BLOCKS) !== 0,
    oldestSegment: view.getUint32(at + 24, true),
  };
}

/**
 * Writes a seal, which fills one sector, at index `at`. It has as many copies of its header as fit,
 * so that it survives damage to some of them.
 *
 * @param unitBytes - the length in its header. Readers skip that much, even if less is written.
 */
export function putSeal(
  bytes: Uint8Array,
  at: number,
  key: SegmentKey,
  offset: number,
  unit: number,
  oldestSegment: number,
  unitBytes: number = UNIT_HEADER_BYTES,
  takesWholeBlocks: boolean = false,
): void {
  const header = { unit, bytes: unitBytes, recordCount: 0, isSeal: true, takesWholeBlocks, oldestSegment };
  bytes.fill(0, at, at + CONTENT_BYTES);
  for (let copy = 0; copy < SEAL_COPIES; copy++)
    putUnitHeader(bytes, at + copy * UNIT_HEADER_BYTES, key, offset, header);
}

/**
 * Reads the seal at `offset` of a segment. In the given bytes, the seal begins at index `at`.
 * Returns `null` if no copy of its header is intact.
 */
export function getSeal(segment: Uint8Array, key: SegmentKey, offset: number, at: number = offset): UnitHeader | null {
  for (let copy = 0; copy < SEAL_COPIES; copy++) {
    const header = getUnitHeader(segment, key, offset, at + copy * UNIT_HEADER_BYTES);
    if (header?.isSeal === true) return header;
  }
  return null;
}
