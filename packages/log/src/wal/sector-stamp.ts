/**
 * Every 512-byte sector of a segment ends with a stamp, which names the segment that the sector was
 * written for. So the log can reuse a file as a new segment without clearing it first: the stamps
 * of the old sectors have lower segment numbers. If a power loss interrupts the write of a sector,
 * its last bytes stay unchanged, so the sector keeps its old stamp.
 *
 * Offsets in the log count *content*: the bytes of all sectors, one after the other, without the
 * stamps.
 */
import { SECTOR_BYTES } from "../disk/sector.ts";
import { CONTENT_BYTES, type SegmentKey, STAMP_BYTES } from "./format.ts";

/** The segment number in the stamps of unused sectors. */
const UNUSED_SEGMENT = 0;

/**
 * A damaged stamp is recognized if at least this many of its 8 bytes match an expected stamp. For
 * random bytes, the probability of such a match is 1 in 2^34.
 */
const MATCHING_BYTES_MIN = 5;

/**
 * The stamp of a parity sector (parity.ts) is that of an unused one, with a mark of its segment in these three bytes. The
 * other five are enough to take the sector for unused.
 */
const PARITY_MARK_MASK = 0xffffff;

/**
 * The state of a sector, as its stamp shows it:
 *
 * - `old`: the sector is unused, holds parity, or is left from an earlier use of the file
 * - `written`: the sector was written for this segment
 * - `unexpected`: the sector is damaged, or the disk wrote data to it that belongs to another place
 */
export type SectorState = "old" | "written" | "unexpected";

/** The stamp of an unexpected sector, as read from the disk. */
export interface UnexpectedStamp {
  /** Offset of the sector's content. */
  readonly offset: number;
  readonly maskedSegment: number;
  readonly checksum: number;
}

/** The states of consecutive sectors. */
export class SectorStates {
  /** Content offset of the first sector. */
  readonly from: number;
  /** Content offsets of the old sectors that were written as parity for this segment, in ascending order. */
  readonly parity: readonly number[];
  readonly #states: readonly SectorState[];

  constructor(from: number, states: readonly SectorState[], parity: readonly number[] = []) {
    this.from = from;
    this.parity = parity;
    this.#states = states;
  }

  /** Content offset at which the last sector ends. */
  get end(): number {
    return this.from + this.#states.length * CONTENT_BYTES;
  }

  /** Returns the state of the sector whose content begins at `offset`. */
  stateAt(offset: number): SectorState {
    return this.#states[(offset - this.from) / CONTENT_BYTES] ?? "old";
  }
}

/** Converts an offset in the content, which has no stamps, to an offset in the file. */
export function fileOffset(offset: number): number {
  return Math.floor(offset / CONTENT_BYTES) * SECTOR_BYTES + (offset % CONTENT_BYTES);
}

/** Returns the size of the content, without stamps, of a file with `fileBytes` bytes. */
export function contentBytesOf(fileBytes: number): number {
  return Math.floor(fileBytes / SECTOR_BYTES) * CONTENT_BYTES;
}

/**
 * Adds a stamp to each sector of `content`, and returns the bytes to write to the file. `content`
 * must consist of whole sectors. Its first byte has the content offset `offset` in the segment.
 */
export function stampSectors(content: Uint8Array, key: SegmentKey, offset: number): Uint8Array {
  return addStamps(content, key, offset, key.segment);
}

/**
 * Like {@link stampSectors}, but marks the sectors as unused. Their content stays the same. So if
 * the power fails while the result is written, each sector is either unchanged or marked as unused.
 */
export function stampAsUnused(content: Uint8Array, key: SegmentKey, offset: number): Uint8Array {
  return addStamps(content, key, offset, UNUSED_SEGMENT);
}

/**
 * Returns the bytes of unused sectors: zeros, and stamps that mark the sectors as unused.
 * `sectorFirst` is the number of the first sector. If `spent` has the right size, it is overwritten and returned.
 */
export function createUnusedSectors(
  key: SegmentKey,
  sectorFirst: number,
  sectorCount: number,
  spent?: Uint8Array,
): Uint8Array {
  const length = sectorCount * SECTOR_BYTES;
  return putStamps(spent?.length === length ? spent.fill(0) : new Uint8Array(length), key, UNUSED_SEGMENT, sectorFirst);
}

function addStamps(content: Uint8Array, key: SegmentKey, offset: number, segment: number): Uint8Array {
  const sectors = content.length / CONTENT_BYTES;
  const bytes = new Uint8Array(sectors * SECTOR_BYTES);
  for (let sector = 0; sector < sectors; sector++) {
    const from = sector * CONTENT_BYTES;
    bytes.set(content.subarray(from, from + CONTENT_BYTES), sector * SECTOR_BYTES);
  }
  return putStamps(bytes, key, segment, offset / CONTENT_BYTES);
}

/**
 * Writes the stamps of all sectors in `bytes`, and returns `bytes`.
 *
 * @param mark - what the first word of a stamp hides.
 */
function putStamps(
  bytes: Uint8Array,
  key: SegmentKey,
  segment: number,
  sectorFirst: number,
  mark = segment,
): Uint8Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const clusterSalt = clusterSaltOf(key);
  const segmentSalt = segmentSaltOf(segment);
  for (let at = CONTENT_BYTES, sector = sectorFirst; at < bytes.length; at += SECTOR_BYTES, sector++) {
    const placeHash = hashWord(sector ^ key.clusterLow, clusterSalt);
    view.setInt32(at, placeHash ^ mark, true);
    view.setInt32(at + 4, hashWord(placeHash, segmentSalt), true);
  }
  return bytes;
}

/** The content of consecutive sectors of a segment, as read from the disk. */
export class SegmentContent {
  readonly key: SegmentKey;
  /** Content offset of the first byte. */
  readonly from: number;
  /** The contents of the sectors, one after the other. Old sectors are replaced by zeros. */
  readonly bytes: Uint8Array;
  /** Numbers of the sectors whose stamp is damaged. */
  readonly sectorsWithDamagedStamp: readonly number[];
  readonly sectors: SectorStates;
  /** The stamps of all sectors whose state is `unexpected`. */
  readonly unexpected: readonly UnexpectedStamp[];

  /**
   * @param rawSectors - whole sectors of the file. The constructor overwrites them, so the caller
   * must not use them afterwards.
   * @param sectorFirst - number of the first sector in `rawSectors`, counted from the beginning of
   * the file.
   * @param lowestSegment - the number of the oldest existing segment. If the stamp of a sector has
   * a lower segment number, the sector is left from an earlier use of the file.
   */
  constructor(rawSectors: Uint8Array, key: SegmentKey, sectorFirst: number = 0, lowestSegment: number = key.segment) {
    const sectorCount = Math.floor(rawSectors.length / SECTOR_BYTES);
    const view = new DataView(rawSectors.buffer, rawSectors.byteOffset, rawSectors.byteLength);
    const states: SectorState[] = [];
    const damaged: number[] = [];
    const parity: number[] = [];
    for (let sector = 0; sector < sectorCount; sector++) {
      const at = stampOffsetOf(sector);
      const number = readStampedSegment(view, at, key, sectorFirst + sector);
      if (number !== null) {
        states.push(stateOf(number, key, lowestSegment));
        continue;
      }
      const mark = readParityMark(view, at, key, sectorFirst + sector);
      if (mark === parityMarkOf(key.segment)) parity.push((sectorFirst + sector) * CONTENT_BYTES);
      if (mark === null) damaged.push(sector);
      states.push(mark === null ? "unexpected" : "old");
    }
    for (const [sector, number] of recognizeDamagedStamps(damaged, sectorCount, view, key, sectorFirst)) {
      states[sector] = stateOf(number, key, lowestSegment);
    }
    this.key = key;
    this.from = sectorFirst * CONTENT_BYTES;
    this.sectorsWithDamagedStamp = damaged.map((sector) => sectorFirst + sector);
    this.sectors = new SectorStates(this.from, states, parity);
    this.unexpected = findUnexpectedStamps(view, this.sectors);
    this.bytes = removeStamps(rawSectors, states);
  }

  /** Offset of the end of the content. */
  get end(): number {
    return this.from + this.bytes.length;
  }
}

/** Moves the contents of the sectors together, in place. Old sectors become zeros. */
function removeStamps(rawSectors: Uint8Array, states: readonly SectorState[]): Uint8Array {
  for (let sector = 0; sector < states.length; sector++) {
    const from = sector * SECTOR_BYTES;
    const to = sector * CONTENT_BYTES;
    if (states[sector] === "old") rawSectors.fill(0, to, to + CONTENT_BYTES);
    else rawSectors.copyWithin(to, from, from + CONTENT_BYTES);
  }
  return rawSectors.subarray(0, states.length * CONTENT_BYTES);
}

/**
 * Returns where the disk should have written the sector with this stamp: its content offset in the
 * segment of `key`, or -1 if the sector was written for another segment.
 *
 * @param contentBytes - content size of the segment.
 */
export function findIntendedOffset(
  { maskedSegment: low, checksum: high }: UnexpectedStamp,
  key: SegmentKey,
  contentBytes: number,
): number {
  const placeHash = low ^ key.segment;
  if (checksumOf(placeHash, key.segment) !== high) return -1;
  for (let sector = 0; sector * CONTENT_BYTES < contentBytes; sector++) {
    if (placeHashOf(key, sector) === placeHash) return sector * CONTENT_BYTES;
  }
  return -1;
}

/**
 * If the sector with this stamp was written for a segment before that of `key`, returns the number
 * of that earlier segment; otherwise 0.
 *
 * @param contentBytes - content size of each segment.
 */
export function findEarlierSegment(
  { maskedSegment: low, checksum: high }: UnexpectedStamp,
  key: SegmentKey,
  contentBytes: number,
): number {
  for (let sector = 0; sector * CONTENT_BYTES < contentBytes; sector++) {
    const placeHash = placeHashOf(key, sector);
    const number = (low ^ placeHash) >>> 0;
    if (number < key.segment && checksumOf(placeHash, number) === high) return number;
  }
  return 0;
}

function findUnexpectedStamps(view: DataView, sectors: SectorStates): readonly UnexpectedStamp[] {
  const stamps: UnexpectedStamp[] = [];
  for (let offset = sectors.from; offset < sectors.end; offset += CONTENT_BYTES) {
    if (sectors.stateAt(offset) !== "unexpected") continue;
    const at = stampOffsetOf((offset - sectors.from) / CONTENT_BYTES);
    stamps.push({ offset, maskedSegment: view.getUint32(at, true), checksum: view.getUint32(at + 4, true) });
  }
  return stamps;
}

/**
 * Tries to recognize the stamps of the sectors in `damaged`. Returns the segment numbers in the
 * recognized stamps, by sector.
 *
 * A damaged stamp is compared with each stamp that the sector may have had: for this segment, for
 * an unused sector, and for every segment whose number is in an intact stamp of another sector.
 */
function recognizeDamagedStamps(
  damaged: readonly number[],
  sectorCount: number,
  view: DataView,
  key: SegmentKey,
  sectorFirst: number,
): ReadonlyMap<number, number> {
  const segmentsBySector = new Map<number, number>();
  if (damaged.length === 0) return segmentsBySector;
  const expected = new Set([UNUSED_SEGMENT, key.segment >>> 0]);
  for (let sector = 0; sector < sectorCount; sector++) {
    const number = readStampedSegment(view, stampOffsetOf(sector), key, sectorFirst + sector);
    if (number !== null) expected.add(number);
  }
  for (const sector of damaged) {
    for (const number of expected) {
      if (isSimilarToStampOf(view, stampOffsetOf(sector), key, number, sectorFirst + sector))
        segmentsBySector.set(sector, number);
    }
  }
  return segmentsBySector;
}

function stampOffsetOf(sector: number): number {
  return sector * SECTOR_BYTES + CONTENT_BYTES;
}

/**
 * Returns the state of a sector that was written for segment `number` (0: unused). The sector is
 * old if that segment no longer exists. If `number` is another existing segment, the disk wrote the
 * sector to the wrong place, so the sector is unexpected.
 */
function stateOf(number: number, { segment }: SegmentKey, lowestSegment: number): SectorState {
  if (number === segment >>> 0) return "written";
  return number < lowestSegment ? "old" : "unexpected";
}

/**
 * Writes the stamp of a sector at `at`. `segment` is the number of the segment that the sector is
 * written for; `sector` is the number of the sector in that segment.
 */
export function putStamp(view: DataView, at: number, key: SegmentKey, segment: number, sector: number): void {
  const placeHash = placeHashOf(key, sector);
  view.setUint32(at, (placeHash ^ segment) >>> 0, true);
  view.setUint32(at + 4, checksumOf(placeHash, segment), true);
}

/** Stamps the sectors of `bytes` as written. `sectorFirst` is the number of the first one in its segment. */
export function putWrittenStamps(bytes: Uint8Array, key: SegmentKey, sectorFirst: number): void {
  putStamps(bytes, key, key.segment, sectorFirst);
}

/** Stamps the sectors of `bytes` as parity. `sectorFirst` is the number of the first one in its segment. */
export function putParityStamps(bytes: Uint8Array, key: SegmentKey, sectorFirst: number): void {
  putStamps(bytes, key, UNUSED_SEGMENT, sectorFirst, parityMarkOf(key.segment));
}

/** The mark is never 0, and is inverted so that the stamp is not similar to that of a written sector. */
function parityMarkOf(segment: number): number {
  return (~segment & PARITY_MARK_MASK) | 0x800000;
}

/** Returns the mark in the stamp of a parity sector of any segment; `null` for another stamp. */
function readParityMark(view: DataView, at: number, key: SegmentKey, sector: number): number | null {
  const placeHash = placeHashOf(key, sector);
  const mark = (view.getUint32(at, true) ^ placeHash) >>> 0;
  const isMark = mark === (mark & PARITY_MARK_MASK) && mark >= 0x800000;
  return isMark && view.getUint32(at + 4, true) === checksumOf(placeHash, UNUSED_SEGMENT) ? mark : null;
}

/**
 * Returns the number of the segment that a sector was written for; `null` if its stamp is damaged.
 */
function readStampedSegment(view: DataView, at: number, key: SegmentKey, sector: number): number | null {
  const placeHash = placeHashOf(key, sector);
  const number = (view.getUint32(at, true) ^ placeHash) >>> 0;
  return view.getUint32(at + 4, true) === checksumOf(placeHash, number) ? number : null;
}

function isSimilarToStampOf(view: DataView, at: number, key: SegmentKey, segment: number, sector: number): boolean {
  const wanted = new Uint8Array(STAMP_BYTES);
  putStamp(new DataView(wanted.buffer), 0, key, segment, sector);
  let same = 0;
  for (let index = 0; index < STAMP_BYTES; index++) if (view.getUint8(at + index) === wanted[index]) same += 1;
  return same >= MATCHING_BYTES_MIN;
}

function placeHashOf(key: SegmentKey, sector: number): number {
  return hashWord(sector ^ key.clusterLow, clusterSaltOf(key));
}

function checksumOf(placeHash: number, segment: number): number {
  return hashWord(placeHash, segmentSaltOf(segment)) >>> 0;
}

function clusterSaltOf({ clusterHigh }: SegmentKey): number {
  return Math.imul(clusterHigh, 0x85ebca77);
}

function segmentSaltOf(segment: number): number {
  return Math.imul(segment | 0, 0xc2b2ae3d) ^ 0x243f6a88;
}

/** Mixes the two words, and applies the finalizer of MurmurHash3 (A. Appleby). */
function hashWord(word: number, salt: number): number {
  let hash = Math.imul(word, 0x9e3779b1) ^ salt;
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

/**
 * Returns where the written part between `from` and `end` stops: the end of the last sector that is
 * not old (unused, or left from an earlier use of the file). Returns `from` if all sectors are old.
 */
export function findWrittenEnd(sectors: SectorStates, from: number, end: number = sectors.end): number {
  for (let offset = end - CONTENT_BYTES; offset >= from; offset -= CONTENT_BYTES) {
    if (sectors.stateAt(offset) !== "old") return offset + CONTENT_BYTES;
  }
  return from;
}
