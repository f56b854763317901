import { concatenate } from "../concatenate.ts";

/** Where a text is in encoded bytes: its head begins at `head`, and its UTF-8 bytes at `start`. */
export interface TextPlace {
  readonly head: number;
  readonly start: number;
  readonly length: number;
}

/**
 * cbor-x decodes longer texts with a `TextDecoder` that removes a byte order mark at the beginning,
 * if its native add-on is missing.
 */
const KEPT_BYTES_MAX = 64;
const MARK = [0xef, 0xbb, 0xbf];
/** The head of a text whose length follows in four bytes. */
const TEXT_HEAD = 0x7a;

export function startsWithMark(text: Uint8Array): boolean {
  return text[0] === MARK[0] && text[1] === MARK[1] && text[2] === MARK[2];
}

/**
 * Returns encoded bytes in which each text that would lose its byte order mark has a second one. So
 * cbor-x decodes the right text, with and without its add-on.
 *
 * @param marked - the texts in `bytes` that begin with a byte order mark, in their order.
 */
export function doubleLostMarks(bytes: Uint8Array, marked: readonly TextPlace[]): Uint8Array {
  const parts: Uint8Array[] = [];
  let copiedTo = 0;
  for (const { head, start, length } of marked) {
    if (length <= KEPT_BYTES_MAX) continue;
    const longer = new DataView(new ArrayBuffer(5));
    longer.setUint8(0, TEXT_HEAD);
    longer.setUint32(1, length + MARK.length);
    parts.push(bytes.subarray(copiedTo, head), new Uint8Array(longer.buffer), Uint8Array.from(MARK));
    copiedTo = start;
  }
  if (parts.length === 0) return bytes;
  parts.push(bytes.subarray(copiedTo));
  return concatenate(parts);
}
