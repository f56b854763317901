/**
 * Returns the same bytes as a plain `Uint8Array`, without copying them. Call this before `slice`:
 * on a `Buffer` of Node, `slice` does not copy, but returns a view of the same memory.
 */
export function plainBytes(bytes: Uint8Array): Uint8Array {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
