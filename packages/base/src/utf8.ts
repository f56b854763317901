/** Checks and reads UTF-8 strictly: invalid bytes throw a TypeError, and a byte order mark stays part of its text. */

/** Up to this length, a loop is faster than `TextDecoder`. */
const LOOP_BYTES_MAX = 64;

const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** One list of code units for each length. Joining pieces would make a rope, which its first reader must copy. */
const unitsByLength: number[][] = [];

export function requireUtf8(bytes: Uint8Array): void {
  decoder.decode(bytes);
}

/** Returns the text in `bytes[from … end)`. */
export function decodeUtf8(bytes: Uint8Array, from: number, end: number): string {
  const length = end - from;
  if (length <= LOOP_BYTES_MAX) {
    const units = (unitsByLength[length] ??= Array.from({ length }, () => 0));
    let bits = 0;
    for (let index = 0; index < length; index++) bits |= units[index] = bytes[from + index]!;
    if (bits < 0x80) return Reflect.apply(String.fromCharCode, null, units) as string;
  }
  return decoder.decode(bytes.subarray(from, end));
}
