/**
 * Mends the block that a power cut has destroyed while the disk was writing it. Such a block is garbage or unreadable, just
 * like one that was synced and damaged later. If recovery took it for corrupt, a power cut on a majority would stop their groups.
 *
 * The first block of the write that is neither bad nor stamped as written decides (parity.ts has the layout):
 * - If it is parity, all other blocks are there. The bad one is rebuilt, provided that the unit's checksums then hold.
 * - If it has an old sector that is not parity, the write has not ended, so nothing in it was acknowledged. The bad block
 *   is marked as unused, and recovery then finds a torn unit.
 * - Otherwise the unit may have been synced. Nothing changes, and recovery finds a corrupt end.
 *
 * Invariant: the block behind a synced unit is stamped as parity or as written. Recovery keeps this when it cuts off a
 * torn unit there (repair-segment.ts).
 */
import type { Done } from "../disk/disk.ts";
import { readSkippingBadBlocks } from "../disk/read-around.ts";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import { BLOCK_CONTENT_BYTES, CONTENT_BYTES } from "./format.ts";
import { blockStartOf, lastParityOffsetOf, putParity } from "./parity.ts";
import {
  createUnusedSectors,
  fileOffset,
  putParityStamps,
  putWrittenStamps,
  type SectorStates,
  SegmentContent,
} from "./sector-stamp.ts";
import { createHeaderSector, FIRST_UNIT_OFFSET, type Segment } from "./segment.ts";
import { findUnits, type FoundUnit, readUnit } from "./unit-reader.ts";

/** A segment at the end of the log, and the states of its sectors. */
export interface EndSegment {
  readonly segment: Segment;
  readonly sectors: SectorStates;
}

/** The new bytes of a block. */
export interface MendedBlock {
  readonly segment: Segment;
  /** In the file. */
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** The only bad block at the end of the log. */
interface BadBlock extends EndSegment {
  readonly offset: number;
  /** Where the unit begins that was written to this block. */
  readonly unitOffset: number;
  /** Whether the block lies right behind a unit that may have been synced. */
  readonly followsWholeUnit: boolean;
}

/**
 * Finds out whether the end of the log has one bad block, and what belongs there. The result is `null` otherwise.
 *
 * @param last - the last unit with an intact header.
 * @param end - the segment of that unit and all later ones; all segments if there is no such unit.
 * @param writesWholeBlocks - whether this node is set to write the layout of parity.ts.
 */
export function findMendedBlock(
  last: FoundUnit | null,
  end: readonly EndSegment[],
  writesWholeBlocks: boolean,
  done: Done<MendedBlock | null>,
): void {
  const bad = findOnlyBadBlock(last, end);
  if (bad === null) return done(null, null);
  // The unit shares this block with synced units. These must not be erased, and its parity does not cover them.
  if (bad.unitOffset > bad.offset && bad.unitOffset !== FIRST_UNIT_OFFSET) return done(null, null);
  const { segment, sectors } = bad;
  const isFirstWrite = last === null && segment.number === 1;
  // Otherwise the block may have earlier units, and the write had no parity.
  const mayBeTorn = writesWholeBlocks && (isFirstWrite || last?.header.takesWholeBlocks === true);
  const lastParityOffset = lastParityOffsetOf(segment.contentBytes);
  // No unit begins in the last block, so only the parity of the last unit was there.
  if (mayBeTorn && bad.offset === bad.unitOffset && bad.offset === lastParityOffset)
    return done(null, markAsUnused(bad));
  const next = findFirstUnwrittenBlock(bad);
  if (next < bad.offset) {
    // The unit is torn anyway. But the repair of that may destroy a second block, so this one goes first.
    const isTorn = bad.unitOffset === last?.offset || sectors.stateAt(bad.unitOffset) === "old";
    return done(null, mayBeTorn && isTorn && bad.offset <= lastParityOffset ? markAsUnused(bad) : null);
  }
  if (next > lastParityOffset) return done(null, null);
  const offsets = listSectors(next, next + BLOCK_CONTENT_BYTES);
  const isParity = (offset: number): boolean => sectors.parity.includes(offset);
  if (offsets.every(isParity)) return rebuild(bad, next, done);
  const isUnfinished = offsets.some((offset) => sectors.stateAt(offset) === "old" && !isParity(offset));
  done(null, isUnfinished && mayBeTorn ? markAsUnused(bad) : null);
}

function findOnlyBadBlock(last: FoundUnit | null, end: readonly EndSegment[]): BadBlock | null {
  let found: BadBlock | null = null;
  for (const [index, { segment, sectors }] of end.entries()) {
    const lastHere = last?.segment === segment.number ? last : null;
    for (let at = lastHere?.offset ?? FIRST_UNIT_OFFSET; at < sectors.end; at += CONTENT_BYTES) {
      if (sectors.stateAt(at) !== "unexpected") continue;
      const offset = blockStartOf(at);
      if (index > 1 || (found !== null && (found.segment !== segment || found.offset !== offset))) return null;
      const unitOffset = lastHere === null ? FIRST_UNIT_OFFSET : at < lastHere.end ? lastHere.offset : lastHere.end;
      const followsWholeUnit: boolean =
        lastHere?.end === offset && listSectors(lastHere.offset, offset).every((own) => sectors.stateAt(own) !== "old");
      found ??= { segment, sectors, offset, unitOffset, followsWholeUnit };
    }
  }
  return found;
}

function findFirstUnwrittenBlock({ sectors, offset, unitOffset }: BadBlock): number {
  let at = unitOffset;
  while (blockStartOf(at) === offset || sectors.stateAt(at) === "written") at += CONTENT_BYTES;
  return blockStartOf(at);
}

function markAsUnused({ segment, offset, followsWholeUnit }: BadBlock): MendedBlock {
  const { key } = segment;
  const bytes = createUnusedSectors(key, offset / CONTENT_BYTES, BLOCK_BYTES / SECTOR_BYTES);
  if (followsWholeUnit) putParityStamps(bytes, key, offset / CONTENT_BYTES);
  if (offset === 0) bytes.set(createHeaderSector(key, segment.bytes));
  return { segment, position: fileOffset(offset), bytes };
}

function rebuild(bad: BadBlock, parityOffset: number, done: Done<MendedBlock | null>): void {
  const { segment, offset, unitOffset } = bad;
  const { file, key } = segment;
  const from = blockStartOf(unitOffset);
  const start = fileOffset(from);
  // The header of a seal may claim the whole rest of the segment.
  readSkippingBadBlocks(file, start, segment.bytes - start, (error, raw) => {
    if (error !== null) return done(error, null);
    const block = raw.subarray(fileOffset(offset) - start).subarray(0, BLOCK_BYTES);
    const write = raw.subarray(fileOffset(unitOffset) - start, fileOffset(parityOffset) + BLOCK_BYTES - start);
    // With the parity in place of the bad block, the XOR of all blocks is the missing one.
    block.set(write.subarray(-BLOCK_BYTES));
    putParity(write, key, parityOffset);
    block.set(write.subarray(-BLOCK_BYTES));
    putWrittenStamps(block, key, offset / CONTENT_BYTES);
    if (offset === 0) block.set(createHeaderSector(key, segment.bytes));
    const mended = { segment, position: fileOffset(offset), bytes: new Uint8Array(block) };
    const content = new SegmentContent(raw, key, from / CONTENT_BYTES);
    const unit = findUnits(content).find((found) => found.offset === unitOffset);
    done(null, unit !== undefined && readUnit(content, unit).damage.length === 0 ? mended : null);
  });
}

function listSectors(from: number, end: number): number[] {
  return Array.from({ length: (end - from) / CONTENT_BYTES }, (_, sector) => from + sector * CONTENT_BYTES);
}
