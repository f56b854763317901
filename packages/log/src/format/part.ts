/**
 * A snapshot of format 2 is a chain of parts, newest first. Each has a header, an image without rows, blocks of rows and
 * a footer. `FORMAT.md` has the bytes.
 */
import { checkBytes, checkInt, checkList, checkText, checkTuple, concatenate, tupleCodec, xxh32 } from "@quorate/base";
import type { RowTotals } from "@quorate/machine";
import { logCorrupt } from "../errors.ts";
import type { Reads } from "./file-reads.ts";
import { Block, readUint32, writeUint32 } from "./block.ts";

/** The size of the part (u64), the size of its footer, and the checksum of the footer and these 12 bytes. */
export const TRAILER_BYTES = 16;
/** The position in the part (u48), the length and the checksum of a block. */
const POINTER_BYTES = 14;
/** Most footers are read together with their trailer. */
const TAIL_BYTES = 4_096;

export interface PartTable {
  /** Those of the whole snapshot that begins with this part. */
  readonly totals: RowTotals;
  /** The size of the keys and values in this part. */
  readonly rowBytes: number;
  /** Its rows point to index blocks, whose rows point to the blocks of the table. Each has the last key of its block. */
  readonly root: Block;
}

/** What the footer of a part says. */
export interface Footer {
  /** The slot and the checksum of the next older part; slot 0 if there is none. */
  readonly previousSlot: number;
  readonly previousChecksum: number;
  /** Where the image ends, and the checksum of its last chunk, which covers the header too. */
  readonly imageEnd: number;
  readonly imageChecksum: number;
  readonly tables: ReadonlyMap<string, PartTable>;
}

export interface Part extends Footer {
  readonly path: string;
  /** Where the part begins in its file. */
  readonly offset: number;
  readonly bytes: number;
  readonly checksum: number;
}

/** Says where a block is. Its checksum is outside of it, so old bytes in a reused file do not pass. */
export interface BlockPointer {
  readonly position: number;
  readonly bytes: number;
  readonly checksum: number;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const footerCodec = tupleCodec(
  checkTuple(
    natural,
    natural,
    natural,
    natural,
    checkList(checkTuple(checkText(256), natural, natural, natural, natural, checkBytes(Infinity)), Infinity),
  ),
);

/** @param rest - the filter of a block of rows; for an index block, where its first block begins (u48). */
export function encodePointer(position: number, block: Uint8Array, rest: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(POINTER_BYTES + rest.length);
  bytes.set(encodePosition(position));
  writeUint32(bytes, 6, block.length);
  writeUint32(bytes, 10, xxh32(block));
  bytes.set(rest, POINTER_BYTES);
  return bytes;
}

export function encodePosition(position: number): Uint8Array {
  const bytes = new Uint8Array(6);
  writeUint32(bytes, 0, position);
  bytes.set([position / 2 ** 32, position / 2 ** 40], 4);
  return bytes;
}

function positionIn(bytes: Uint8Array): number {
  return readUint32(bytes, 0) + (bytes[4]! + 256 * bytes[5]!) * 2 ** 32;
}

export function pointerAt(parent: Block, index: number): BlockPointer {
  const bytes = parent.valueAt(index)!;
  return { position: positionIn(bytes), bytes: readUint32(bytes, 6), checksum: readUint32(bytes, 10) };
}

export function filterAt(indexBlock: Block, index: number): Uint8Array {
  return indexBlock.valueAt(index)!.subarray(POINTER_BYTES);
}

/** Returns where the blocks of an index block begin. It follows them directly. */
export function stretchFromAt(root: Block, index: number): number {
  return positionIn(root.valueAt(index)!.subarray(POINTER_BYTES));
}

/** @throws QuorateError `LOG_CORRUPT` unless `bytes` are the block that `pointer` means. */
export function checkBlock(part: Part, pointer: BlockPointer, bytes: Uint8Array): Block {
  if (bytes.length !== pointer.bytes || xxh32(bytes) !== pointer.checksum)
    throw logCorrupt(part.path, part.offset + pointer.position, "a block is damaged");
  return new Block(bytes);
}

/** Returns the footer and the trailer of a part, which has `position` bytes before them. */
export function encodeTail(footer: Footer, position: number): Uint8Array {
  const { previousSlot, previousChecksum, imageEnd, imageChecksum, tables } = footer;
  const listed = [...tables].map(
    ([name, { totals, rowBytes, root }]) =>
      [name, totals.count, totals.bytes, totals.sum, rowBytes, root.bytes] as const,
  );
  const encoded = footerCodec.encode([previousSlot, previousChecksum, imageEnd, imageChecksum, listed]);
  const tail = concatenate([encoded, new Uint8Array(TRAILER_BYTES)]);
  tail.set(encodePosition(position + tail.length), encoded.length);
  writeUint32(tail, encoded.length + 8, encoded.length);
  writeUint32(tail, encoded.length + 12, xxh32(tail, 0, tail.length - 4));
  return tail;
}

/** @param tail - the footer and the trailer of the part that ends at `end`. */
export function decodeTail(path: string, end: number, tail: Uint8Array): Part {
  const checksum = readUint32(tail, tail.length - 4);
  const bytes = positionIn(tail.subarray(-TRAILER_BYTES));
  if (xxh32(tail, 0, tail.length - 4) !== checksum || bytes > end || bytes < tail.length)
    throw logCorrupt(path, end - tail.length, "the footer of the snapshot is damaged");
  const [previousSlot, previousChecksum, imageEnd, imageChecksum, listed] = footerCodec.decode(
    tail.subarray(0, -TRAILER_BYTES),
  );
  const tables = new Map(
    listed.map(([name, count, totalBytes, sum, rowBytes, root]) => [
      name,
      { totals: { count, bytes: totalBytes, sum }, rowBytes, root: new Block(root.slice()) },
    ]),
  );
  return {
    path,
    offset: end - bytes,
    bytes,
    checksum,
    previousSlot,
    previousChecksum,
    imageEnd,
    imageChecksum,
    tables,
  };
}

/** Reads the footers of all parts in a file, and returns the parts, newest first. */
export function* readParts(path: string, fileBytes: number): Reads<readonly Part[]> {
  const parts: Part[] = [];
  for (let end = fileBytes; end > 0; end = parts[0]!.offset) {
    const from = Math.max(0, end - TAIL_BYTES);
    let tail = yield { path, position: from, bytes: end - from };
    const tailBytes = TRAILER_BYTES + readUint32(tail, tail.length - 8);
    if (tail.length !== end - from || tailBytes > end)
      throw logCorrupt(path, from, "the snapshot is cut short, or its end is damaged");
    if (tailBytes > tail.length) tail = yield { path, position: end - tailBytes, bytes: tailBytes };
    const part = decodeTail(path, end, tail.subarray(-tailBytes));
    if (parts[0] !== undefined && !follows(part, parts[0]))
      throw logCorrupt(path, end, "the parts of the snapshot do not belong together");
    parts.unshift(part);
  }
  return parts;
}

/** Whether `part` has the changes since `older`. */
export function follows(part: Part, older: Part): boolean {
  return part.previousSlot !== 0 && part.previousChecksum === older.checksum;
}
