/** A Bloom filter of the keys in one block, by their XXH32. About 1 % of the other keys pass it. */

const BITS_PER_KEY = 10;
const PROBES = 6;
/** With fewer bits, the probes of a key would repeat each other. */
const BYTES_MIN = 4;

export function createFilter(hashes: readonly number[]): Uint8Array {
  const filter = new Uint8Array(Math.max(BYTES_MIN, Math.ceil((hashes.length * BITS_PER_KEY) / 8)));
  for (const hash of hashes) {
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe, filter);
      filter[bit >>> 3]! |= 1 << (bit & 7);
    }
  }
  return filter;
}

/** An empty filter lets all keys pass. */
export function mayContain(filter: Uint8Array, hash: number): boolean {
  for (let probe = 0; probe < PROBES && filter.length > 0; probe++) {
    const bit = bitOf(hash, probe, filter);
    if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function bitOf(hash: number, probe: number, filter: Uint8Array): number {
  const mixed = Math.imul(hash + Math.imul(probe, 0x9e3779b1), 0x85ebca77);
  return (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae3d) >>> 8) % (8 * filter.length);
}
