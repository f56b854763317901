/** Converts between bytes and strings that have one character for each byte. */

interface NodeBuffer {
  from(text: string, encoding: "latin1"): Uint8Array;
}

/** Each byte is an argument of a call, and takes space on the stack. */
const SLICE_BYTES = 4096;

export function packBytes(bytes: Uint8Array): string {
  if (bytes.length <= SLICE_BYTES) return Reflect.apply(String.fromCharCode, null, bytes) as string;
  let packed = "";
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) packed += packBytes(bytes.subarray(at, at + SLICE_BYTES));
  return packed;
}

/** The result may be a view of a pool, so do not keep it. */
export function unpackBytes(packed: string): Uint8Array {
  // A loop would take most of the time of a snapshot. Browsers have no `Buffer`, but write no snapshots either.
  const { Buffer } = globalThis as { readonly Buffer?: NodeBuffer };
  return Buffer?.from(packed, "latin1") ?? Uint8Array.from(packed, (character) => character.charCodeAt(0));
}
