import type { DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import { BLOCK_CONTENT_BYTES, CONTENT_BYTES } from "./format.ts";
import { lastParityOffsetOf, paddedEndOf, putParity } from "./parity.ts";
import {
  fileOffset,
  putParityStamps,
  type SectorStates,
  type SegmentContent,
  stampSectors,
  stampAsUnused,
} from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET, createHeaderSector, type Segment } from "./segment.ts";
import type { FoundUnit } from "./unit-reader.ts";

/** What recovery must repair in one segment. */
export interface SegmentRepair {
  /** Parts of the content that recovery has cut off. Their sectors must be marked as unused. */
  readonly cutOff: readonly { readonly from: number; readonly end: number }[];
  /** The last unit of the log, which must be written again; `null` if it is not in this segment. */
  readonly unitToRewrite: FoundUnit | null;
  readonly isHeaderDamaged: boolean;
  /** Whether the end of the log has the layout of parity.ts. */
  readonly takesWholeBlocks: boolean;
}

/**
 * Repairs a segment: marks cut-off sectors as unused, rewrites a damaged file header, writes the
 * last unit of the log again, and syncs.
 *
 * The last unit must be written again, because recovery may have read it only from the page cache
 * of the operating system. After a failed sync, the system treats the pages as written, although
 * the disk does not have them. But a power cut during that write could destroy a block of the unit.
 * So a unit of whole blocks is written only if the disk does not show it past the cache.
 *
 * Cut-off sectors keep their content, and only their stamps change. So if the power fails during
 * the repair, the next recovery still recognizes the end of the log as torn.
 *
 * Recovery does not call this function if the end of the log is corrupt. The last unit then need
 * not be written again: the log wrote something after it, so it was already synced. A repair could
 * also do harm. It could overwrite a sector that the disk wrote to the wrong place. This sector may
 * be the only proof that a unit is missing, so it must stay until the log has recorded that.
 *
 * Source: A. Rebello et al., *Can Applications Recover from fsync Failures?* (USENIX ATC 2020),
 * section 3.
 */
export function repairSegment(
  segment: Segment,
  content: SegmentContent,
  { cutOff, unitToRewrite, isHeaderDamaged, takesWholeBlocks }: SegmentRepair,
  done: Done,
): void {
  const { key, file } = segment;
  const writes: RepairWrite[] = cutOff.map(({ from, end }) => ({
    from,
    bytes: stampAsUnused(content.bytes.subarray(from, end), key, from),
  }));
  const [first] = writes;
  // The block behind a synced unit must never look unused (torn-block.ts).
  if (takesWholeBlocks && first !== undefined && first.from % BLOCK_CONTENT_BYTES === 0)
    putParityStamps(first.bytes.subarray(0, BLOCK_BYTES), key, first.from / CONTENT_BYTES);
  if (isHeaderDamaged) putHeader(writes, createHeaderSector(key, segment.bytes), content.sectors);
  if (unitToRewrite !== null) writes.push(...listWritesOfUnit(segment, content, unitToRewrite, cutOff.length > 0));
  if (writes.length === 0) return done(null, undefined);
  runInOrder(
    writes,
    (write, next) => writeIfNeeded(file, write, next),
    (error) => {
      if (error !== null) done(error, undefined);
      else file.sync(done);
    },
  );
}

/** Bytes to write at content offset `from`. */
interface RepairWrite {
  readonly from: number;
  readonly bytes: Uint8Array;
  /** Whether to leave the write out if the disk has these bytes. */
  readonly mayBeSynced?: boolean;
}

/** @param isFollowedByCut - whether a torn unit has taken the place of the parity. */
function listWritesOfUnit(
  { key, contentBytes }: Segment,
  content: SegmentContent,
  { offset, end, header }: FoundUnit,
  isFollowedByCut: boolean,
): RepairWrite[] {
  if (!header.takesWholeBlocks)
    return [{ from: offset, bytes: stampSectors(content.bytes.subarray(offset, end), key, offset) }];
  const writtenEnd = header.isSeal ? paddedEndOf(offset + CONTENT_BYTES, contentBytes) : end;
  const bytes = stampSectors(content.bytes.subarray(offset, writtenEnd), key, offset);
  const unit = { from: offset, bytes, mayBeSynced: true };
  if (isFollowedByCut || writtenEnd > lastParityOffsetOf(contentBytes)) return [unit];
  const withParity = new Uint8Array(bytes.length + BLOCK_BYTES);
  withParity.set(bytes);
  putParity(withParity, key, writtenEnd);
  return [unit, { from: writtenEnd, bytes: withParity.subarray(bytes.length), mayBeSynced: true }];
}

function writeIfNeeded(file: DiskFile, { from, bytes, mayBeSynced }: RepairWrite, done: Done): void {
  const write = (): void => file.write(fileOffset(from), [bytes], done);
  if (mayBeSynced !== true || file.readThrough === undefined) return write();
  file.readThrough(fileOffset(from), bytes.length, (error, stored) => {
    const isStored =
      error === null &&
      stored !== null &&
      stored.length === bytes.length &&
      stored.every((byte, at) => byte === bytes[at]);
    if (isStored) done(null, undefined);
    else write();
  });
}

/**
 * Adds the segment's file header to the writes.
 *
 * If the disk cannot read a block of 4096 bytes, it cannot write only a part of this block. So the
 * header is joined with the write that begins right after it, if there is one. Otherwise, a header
 * in an unreadable block stays damaged. This does no harm, because recovery can read the units
 * without the header.
 */
function putHeader(writes: RepairWrite[], header: Uint8Array, sectors: SectorStates): void {
  const followingIndex = writes.findIndex(({ from }) => from === FIRST_UNIT_OFFSET);
  if (followingIndex >= 0) {
    const { bytes } = writes[followingIndex]!;
    const joined = new Uint8Array(header.length + bytes.length);
    joined.set(header);
    joined.set(bytes, header.length);
    writes[followingIndex] = { from: 0, bytes: joined };
    return;
  }
  const count = BLOCK_BYTES / SECTOR_BYTES;
  const isBlockLost = Array.from({ length: count }, (_, sector) => sectors.stateAt(sector * CONTENT_BYTES)).every(
    (state) => state === "unexpected",
  );
  if (!isBlockLost) writes.push({ from: 0, bytes: header });
}
