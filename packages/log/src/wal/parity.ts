/**
 * The layout of write units for disks with physical sectors (blocks) of 4 KiB. A power cut can destroy the whole block that
 * such a disk is writing, including the bytes that the write did not change.
 *
 * - A unit is padded to the end of a block. So no later write touches a block that has a synced record.
 * - The same write puts a parity block behind the unit: the XOR of its blocks. By it, recovery tells a torn block from a
 *   corrupt one (torn-block.ts).
 * - The next unit begins on the parity block, which therefore takes no space, except at the end of a segment.
 */
import { must } from "@quorate/paxos";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import { alignUp, BLOCK_CONTENT_BYTES, CONTENT_BYTES, type SegmentKey } from "./format.ts";
import { putParityStamps } from "./sector-stamp.ts";

const BLOCK_WORDS = BLOCK_BYTES / Int32Array.BYTES_PER_ELEMENT;

/** Returns the offset at which the block with this content offset begins. */
export function blockStartOf(offset: number): number {
  return offset - (offset % BLOCK_CONTENT_BYTES);
}

/** Returns where a unit ends whose own bytes end at `offset`. The last block of a segment may be short. */
export function paddedEndOf(offset: number, segmentEnd: number): number {
  return Math.min(alignUp(offset, BLOCK_CONTENT_BYTES), segmentEnd);
}

/** Returns the offset of the last whole block of a segment. A unit that ends behind this has no room for parity. */
export function lastParityOffsetOf(segmentEnd: number): number {
  return blockStartOf(segmentEnd) - BLOCK_CONTENT_BYTES;
}

/**
 * Fills the last block of `bytes` with the parity of the sectors before it.
 *
 * @param offset - the content offset of the parity block in its segment.
 */
export function putParity(bytes: Uint8Array, key: SegmentKey, offset: number): void {
  const unitBytes = bytes.length - BLOCK_BYTES;
  must(offset % BLOCK_CONTENT_BYTES === 0 && unitBytes % SECTOR_BYTES === 0, "parity takes one whole block");
  // Most units have one block, so that a copy is all. The first block of a unit may be short.
  const copiedBytes = Math.min(unitBytes, BLOCK_BYTES);
  bytes.fill(0, unitBytes, bytes.length - copiedBytes);
  bytes.copyWithin(bytes.length - copiedBytes, unitBytes - copiedBytes, unitBytes);
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / Int32Array.BYTES_PER_ELEMENT);
  const parityAt = words.length - BLOCK_WORDS;
  for (let end = parityAt - BLOCK_WORDS; end > 0; end -= BLOCK_WORDS) {
    const distance = words.length - end;
    for (let at = Math.max(0, end - BLOCK_WORDS); at < end; at++) words[at + distance]! ^= words[at]!;
  }
  putParityStamps(bytes.subarray(unitBytes), key, offset / CONTENT_BYTES);
}
