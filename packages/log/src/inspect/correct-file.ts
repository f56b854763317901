/**
 * Corrects one flipped bit in each checksummed piece of a segment or snapshot. Each piece says where the next ones are,
 * so it is corrected before it is followed. Other damage is left for the readers of the file to report.
 */
import { crc32c, xxh32 } from "@quorate/base";
import { Block, readUint32 } from "../format/block.ts";
import { decodeTail, type Part, pointerAt, TRAILER_BYTES } from "../format/part.ts";
import { CHUNK_HEADER_BYTES, chunkChecksum, decodeHeader, ROWS_VERSION } from "../format/snapshot-format.ts";
import {
  alignUp,
  placeChecksum,
  RECORD_ALIGNMENT,
  RECORD_CHECKSUM_AT,
  RECORD_HEADER_BYTES,
  RECORD_PAYLOAD_CHECKSUM_AT,
  type SegmentKey,
  UNIT_HEADER_BYTES,
} from "../wal/format.ts";
import { fileOffset, SegmentContent } from "../wal/sector-stamp.ts";
import { findUnits } from "../wal/unit-reader.ts";
import { findFlippedBitByCrc, findFlippedBitByXxh32 } from "./flipped-bit.ts";

const UINT32_BYTES = 4;
/** The header of a snapshot is shorter, unless the group has dozens of members. */
const SEARCHED_HEADER_BYTES = 1_024;

/** The right value of each damaged byte, by its position in the file. */
export type Corrections = ReadonlyMap<number, number>;

/** Bytes that are corrected in place. Each method returns whether its piece is intact afterwards. */
class Corrector {
  readonly bytes: Uint8Array;
  readonly corrections = new Map<number, number>();

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Tries each bit of a few bytes. A length needs this, because it decides what its checksum covers. */
  byTrial(from: number, count: number, isIntact: () => boolean): boolean {
    if (isIntact()) return true;
    for (let at = from; at < Math.min(from + count, this.bytes.length); at++) {
      const original = this.bytes[at]!;
      for (let bit = 0; bit < 8; bit++) {
        this.bytes[at] = original ^ (1 << bit);
        if (!isIntact()) continue;
        this.corrections.set(at, this.bytes[at]!);
        return true;
      }
      this.bytes[at] = original;
    }
    return false;
  }

  byXxh32(from: number, count: number, stored: number): boolean {
    const piece = this.bytes.subarray(from, from + count);
    return xxh32(piece) === stored || this.flip(from, findFlippedBitByXxh32(piece, stored));
  }

  flip(from: number, bit: number | null): boolean {
    if (bit === null) return false;
    const at = from + Math.floor(bit / 8);
    this.bytes[at]! ^= 1 << (bit % 8);
    this.corrections.set(at, this.bytes[at]!);
    return true;
  }
}

/** Overwrites `file`. Recovery needs no unit header or directory if the records are intact, so only these are corrected. */
export function correctSegment(file: Uint8Array, key: SegmentKey): Corrections {
  const content = new SegmentContent(file, key);
  const { bytes } = content;
  const corrector = new Corrector(bytes);
  const hasIntactHeader = (at: number): boolean =>
    crc32c(bytes, placeChecksum(key, at), at, at + RECORD_CHECKSUM_AT) === readUint32(bytes, at + RECORD_CHECKSUM_AT);
  for (const { offset, header } of findUnits(content)) {
    let at = offset + UNIT_HEADER_BYTES;
    for (let left = header.recordCount; left > 0; left--) {
      if (!corrector.byTrial(at, RECORD_HEADER_BYTES, () => hasIntactHeader(at))) break;
      const length = readUint32(bytes, at);
      corrector.byXxh32(at + RECORD_HEADER_BYTES, length, readUint32(bytes, at + RECORD_PAYLOAD_CHECKSUM_AT));
      at += alignUp(RECORD_HEADER_BYTES + length, RECORD_ALIGNMENT);
    }
  }
  return new Map([...corrector.corrections].map(([offset, value]) => [fileOffset(offset), value]));
}

/** Overwrites `file`. */
export function correctSnapshot(file: Uint8Array, cluster: string): Corrections {
  const corrector = new Corrector(file);
  if (correctImage(corrector, 0, cluster) !== ROWS_VERSION) return corrector.corrections;
  for (let part = correctFooter(corrector, file.length); part !== null; part = correctFooter(corrector, part.offset)) {
    if (part.offset > 0) correctImage(corrector, part.offset, cluster);
    for (const { root } of part.tables.values())
      for (const indexBlock of correctChildren(corrector, part, root)) correctChildren(corrector, part, indexBlock);
  }
  return corrector.corrections;
}

/** Corrects the header at `offset`, and the chunks behind it. Returns the format; null if the header stays damaged. */
function correctImage(corrector: Corrector, offset: number, cluster: string): number | null {
  const { bytes } = corrector;
  const start = bytes.subarray(offset);
  corrector.byTrial(offset, SEARCHED_HEADER_BYTES, () => decodeHeader(start, cluster).state === "whole");
  const header = decodeHeader(start, cluster);
  if (header.state !== "whole") return null;
  let at = offset + header.bytes;
  let previous = header.checksum;
  const chunk = (): Uint8Array => bytes.subarray(at + CHUNK_HEADER_BYTES).subarray(0, readUint32(bytes, at));
  const stored = (): number => readUint32(bytes, at + UINT32_BYTES);
  const isIntact = (): boolean =>
    chunk().length === readUint32(bytes, at) && chunkChecksum(previous, chunk()) === stored();
  while (
    corrector.byTrial(at, CHUNK_HEADER_BYTES, isIntact) ||
    corrector.flip(
      at + CHUNK_HEADER_BYTES,
      findFlippedBitByCrc(chunk().length, chunkChecksum(previous, chunk()) ^ stored()),
    )
  ) {
    if (chunk().length === 0) break;
    previous = stored();
    at += CHUNK_HEADER_BYTES + chunk().length;
  }
  return header.version;
}

/** Returns the part that ends at `end`; null if there is none, or its footer stays damaged. */
function correctFooter(corrector: Corrector, end: number): Part | null {
  if (end < TRAILER_BYTES) return null;
  const { bytes } = corrector;
  const checksumAt = end - UINT32_BYTES;
  const from = (): number => Math.max(0, end - TRAILER_BYTES - readUint32(bytes, checksumAt - UINT32_BYTES));
  const stored = (): number => readUint32(bytes, checksumAt);
  const isIntact = (): boolean => from() > 0 && xxh32(bytes, from(), checksumAt) === stored();
  const isCorrected =
    corrector.byTrial(end - TRAILER_BYTES, TRAILER_BYTES, isIntact) ||
    (from() > 0 && corrector.byXxh32(from(), checksumAt - from(), stored()));
  return isCorrected ? decodeTail("", end, bytes.subarray(from(), end)) : null;
}

/** Returns the children of `parent` that are intact afterwards. */
function correctChildren(corrector: Corrector, part: Part, parent: Block): Block[] {
  const children: Block[] = [];
  for (let index = 0; index < parent.count; index++) {
    const { position, bytes, checksum } = pointerAt(parent, index);
    const from = part.offset + position;
    if (corrector.byXxh32(from, bytes, checksum))
      children.push(new Block(corrector.bytes.subarray(from, from + bytes)));
  }
  return children;
}
