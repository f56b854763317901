interface NodeBuffer {
  compare(one: Uint8Array, other: Uint8Array): number;
}

/** From this length on, the native comparison saves more time than its call costs. Browsers lack it. */
const NATIVE_BYTES_MIN = 64;

export function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  const { length } = one;
  if (length !== other.length) return false;
  if (length >= NATIVE_BYTES_MIN) {
    const { Buffer } = globalThis as { readonly Buffer?: NodeBuffer };
    if (Buffer !== undefined) return Buffer.compare(one, other) === 0;
  }
  for (let index = 0; index < length; index++) if (one[index] !== other[index]) return false;
  return true;
}
