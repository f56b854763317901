import type { FramePart } from "@quorate/log";
import { BadFrame, decodePeerFrame, encodePeerMessage, encodeSender, joinItems } from "@quorate/net/codec";

/**
 * Returns a copy of the bytes with up to three flipped bits, or cut short. The random number `bits`
 * selects the damage.
 */
export function damageBytes(bytes: Uint8Array, bits: number): Uint8Array {
  if (bits % 4 === 0) return bytes.slice(0, (bits >>> 2) % bytes.length);
  const copy = bytes.slice();
  for (let flips = 1 + ((bits >>> 2) % 3), hash = bits; flips > 0; flips--) {
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d) >>> 0;
    copy[(hash >>> 3) % copy.length]! ^= 1 << (hash % 8);
  }
  return copy;
}

/**
 * Calls `decode`. Returns the message of the `BadFrame` error that it throws, or "" if it succeeds.
 * Rethrows other errors.
 */
export function decodingError(decode: () => unknown): string {
  try {
    decode();
    return "";
  } catch (error) {
    if (error instanceof BadFrame) return error.message;
    throw error;
  }
}

/** Encodes a frame between nodes as production code sends it. */
function encodePeerFrame(parts: readonly FramePart[]): Uint8Array {
  return joinItems(
    parts.flatMap(({ group, sender, message }) => [encodeSender(group, sender), encodePeerMessage(message)]),
  );
}

/**
 * Damages a copy of a frame that node `from` sent. Returns why the receiver refuses the copy, or ""
 * if it still decodes.
 */
export function refusalOfPeerFrame(from: number, parts: readonly FramePart[], bits: number): string {
  const bytes = damageBytes(encodePeerFrame(parts), bits);
  return decodingError(() => decodePeerFrame(bytes, from));
}
