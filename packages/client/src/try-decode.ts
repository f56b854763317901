/**
 * Returns null if `decode` throws. For replies that a callback of a socket decodes, where an error would end the
 * process.
 */
export function tryDecode<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | null {
  try {
    return decode(bytes);
  } catch {
    return null;
  }
}
