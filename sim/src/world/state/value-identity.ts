/**
 * Returns a 32-bit hash that identifies the value of a slot: FNV-1a, then MurmurHash3's finalizer.
 *
 * A CRC-32C could not distinguish batches. Each batch ends with its own CRC, and the CRC of such
 * data is always the same number.
 */
export function valueIdentity(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < bytes.length; index++) hash = Math.imul(hash ^ bytes[index]!, 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
