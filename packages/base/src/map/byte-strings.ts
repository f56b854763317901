/** Converts between bytes and strings that have one character for each byte. */

interface NodeBuffer {
  from(text: string, encoding: "latin1"): Uint8Array;
  from(buffer: ArrayBufferLike, offset: number, length: number): { toString(encoding: "latin1"): string };
}

/** Each byte is an argument of a call, and takes space on the stack. */
const SLICE_BYTES = 4096;
/** From this length on, the native conversion saves more time than its call costs. */
const NATIVE_BYTES_MIN = 32;

export function packBytes(bytes: Uint8Array): string {
  const { Buffer } = globalThis as { readonly Buffer?: NodeBuffer };
  if (bytes.length >= NATIVE_BYTES_MIN && Buffer !== undefined)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  if (bytes.length <= SLICE_BYTES) return Reflect.apply(String.fromCharCode, null, bytes) as string;
  let packed = "";
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) packed += packBytes(bytes.subarray(at, at + SLICE_BYTES));
  return packed;
}

const double = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8));

/** Returns the eight bytes of a big-endian double, each combined with `mask` by XOR. */
export function packDouble(value: number, mask: number = 0): string {
  double.setFloat64(0, value);
  const byte = (at: number): number => double.getUint8(at) ^ mask;
  return String.fromCharCode(byte(0), byte(1), byte(2), byte(3), byte(4), byte(5), byte(6), byte(7));
}

/** The result may be a view of a pool, so do not keep it. */
export function unpackBytes(packed: string): Uint8Array {
  // A loop would take most of the time of a snapshot. Browsers have no `Buffer`, but write no snapshots either.
  const { Buffer } = globalThis as { readonly Buffer?: NodeBuffer };
  return Buffer?.from(packed, "latin1") ?? Uint8Array.from(packed, (character) => character.charCodeAt(0));
}
