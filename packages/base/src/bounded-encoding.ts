import { type Codec, SizeExceeded } from "./codec.ts";
import { QuorateError } from "./errors.ts";

/**
 * Encodes a value; returns null if it needs more than `bytesMax` bytes. Throws the codec's error
 * for a value that cannot be encoded.
 */
export function encodeWithin<T>(codec: Codec<T>, value: T, bytesMax: number): Uint8Array | null {
  try {
    const bytes = codec.encode(value, bytesMax);
    return bytes.length <= bytesMax ? bytes : null;
  } catch (error) {
    if (error instanceof SizeExceeded) return null;
    throw error;
  }
}

/**
 * Encodes an answer or an event of `machine`.
 *
 * @throws QuorateError `TOO_LARGE` if the encoded value has more than `bytesMax` bytes.
 */
export function encodeAnswer<T>(machine: string, codec: Codec<T>, value: T, bytesMax: number): Uint8Array {
  try {
    const bytes = codec.encode(value, bytesMax);
    if (bytes.length <= bytesMax) return bytes;
  } catch (error) {
    // By name, because the file of a machine may import another copy of Quorate than the node runs.
    if (!(error instanceof RangeError && error.name === "SizeExceeded")) throw error;
  }
  throw new QuorateError(
    "TOO_LARGE",
    `The answer of machine "${machine}" has more than ${bytesMax} bytes, the most that one answer may have. Ask for less at once.`,
    { outcome: "not-applied", detail: { machine, bytesMax } },
  );
}
