/**
 * HalfSipHash-1-3 (Aumasson and Bernstein), a keyed hash for hash tables. Without the seed, nobody can choose inputs that
 * collide. A seed would not protect XXH32 or a CRC, because some of their inputs collide under every seed.
 */

const FINAL_ROUNDS = 3;

/**
 * Returns the hash of `bytes[from … end)` as a signed 32-bit integer.
 *
 * @param seed - an integer from 0 to 2^53 − 1.
 */
export function halfSipHash(seed: number, bytes: Uint8Array, from: number, end: number): number {
  let v0 = seed | 0;
  let v1 = (seed / 2 ** 32) | 0;
  let v2 = v0 ^ 0x6c796765;
  let v3 = v1 ^ 0x74656462;
  const wholeWords = (end - from) >> 2;
  // One round for each whole word, one for the other bytes with the length, and then the final rounds without input.
  for (let round = 0; round <= wholeWords + FINAL_ROUNDS; round++) {
    const at = from + 4 * round;
    let word = 0;
    if (round < wholeWords) word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    else if (round === wholeWords) {
      word = (end - from) << 24;
      for (let index = 0; at + index < end; index++) word |= bytes[at + index]! << (8 * index);
    } else if (round === wholeWords + 1) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
