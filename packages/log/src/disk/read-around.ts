import type { DiskFile, Done } from "./disk.ts";
import { BLOCK_BYTES } from "./sector.ts";

/**
 * Reads bytes, with zeros in place of blocks that the disk cannot read. So the records outside a
 * bad block stay readable.
 *
 * Errors: `LOG_CORRUPT` if the range has several blocks and none of them is readable; all other
 * errors of {@link DiskFile.read}.
 *
 * @param onBadBlock - called with the position of each block that is replaced by zeros.
 */
export function readSkippingBadBlocks(
  file: DiskFile,
  position: number,
  bytes: number,
  done: Done<Uint8Array>,
  onBadBlock?: (position: number) => void,
): void {
  file.read(position, bytes, (error, read) => {
    if (error === null || error.code !== "LOG_CORRUPT") return done(error, read);
    const result = new Uint8Array(Math.max(0, Math.min(bytes, file.bytes - position)));
    let partsRead = 0;
    // Halves that fail are split again, so a few reads find one bad block among thousands.
    const pending = splitInHalves(position, position + result.length);
    const isSingle = pending.length === 1;
    const next = (): void => {
      const part = pending.pop();
      if (part === undefined) return done(partsRead === 0 && !isSingle ? error : null, result);
      const [from, end] = part;
      file.read(from, end - from, (partError, partBytes) => {
        if (partError === null) {
          result.set(partBytes, from - position);
          partsRead += 1;
        } else if (partError.code !== "LOG_CORRUPT") return done(partError, result);
        else if (end - from > BLOCK_BYTES || !isInOneBlock(from, end)) pending.push(...splitInHalves(from, end));
        else onBadBlock?.(from);
        next();
      });
    };
    next();
  });
}

function isInOneBlock(from: number, end: number): boolean {
  return Math.floor(from / BLOCK_BYTES) === Math.floor((end - 1) / BLOCK_BYTES);
}

/**
 * Splits a range in two at the boundary of a block. Returns the range itself if it lies in one
 * block.
 */
function splitInHalves(from: number, end: number): [from: number, end: number][] {
  if (isInOneBlock(from, end)) return [[from, end]];
  const first = Math.floor(from / BLOCK_BYTES);
  const last = Math.floor((end - 1) / BLOCK_BYTES);
  const middle = Math.ceil((first + last) / 2) * BLOCK_BYTES;
  return [
    [from, middle],
    [middle, end],
  ];
}
