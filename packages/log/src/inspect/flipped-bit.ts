/**
 * Single-bit error correction: finds the bit that explains a wrong checksum, in linear time.
 *
 * Both functions return the number of the bit, counted from the lowest bit of the first byte; null if no single bit of
 * the data explains the checksum.
 *
 * Other damage is mistaken for one bit with a probability of bits / 2^32, which is 0.05 % for 256 KiB. So only a salvage
 * uses this, and only if it has no intact copy.
 */
import { xxh32 } from "@quorate/base";
import { readUint32 } from "../format/block.ts";

const CRC_POLYNOMIAL = 0x82f63b78;

const [PRIME_1, PRIME_2, PRIME_3, PRIME_4, PRIME_5] = [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1];
const [INVERSE_1, INVERSE_2] = [invert(PRIME_1), invert(PRIME_2)];
const STRIPE_BYTES = 16;
/** XXH32 has one accumulator for each word of a stripe. It rotates them, and adds them up. */
const LANES = [
  { offset: 0, seed: PRIME_1 + PRIME_2, rotation: 1 },
  { offset: 4, seed: PRIME_2, rotation: 7 },
  { offset: 8, seed: 0, rotation: 12 },
  { offset: 12, seed: -PRIME_1, rotation: 18 },
] as const;

/**
 * A CRC is linear, so its error depends only on the distance of the bit from the end.
 *
 * @param length - of the data, in bytes. The CRC may also cover intact bytes in front of it.
 * @param syndrome - the computed CRC xor the stored one.
 */
export function findFlippedBitByCrc(length: number, syndrome: number): number | null {
  let error = 1;
  for (let bit = 8 * length - 1; bit >= 0; bit--) {
    error = error & 1 ? (error >>> 1) ^ CRC_POLYNOMIAL : error >>> 1;
    if (error === syndrome) return bit;
  }
  return null;
}

/** Each step of XXH32 can be inverted. Running it backwards from `stored` shows what each word would have to be. */
export function findFlippedBitByXxh32(bytes: Uint8Array, stored: number): number | null {
  const tailFrom = bytes.length - (bytes.length % STRIPE_BYTES);
  const tail = bytes.slice(tailFrom);
  const actualSum = unwindTail(xxh32(bytes), tail);
  for (let bit = 0; bit < 8 * tail.length; bit++)
    if (unwindTail(stored, withFlippedBit(tail, bit)) === actualSum) return 8 * tailFrom + bit;
  for (const lane of LANES) {
    const bit = searchLane(bytes.subarray(0, tailFrom), lane, unwindTail(stored, tail) - actualSum);
    if (bit !== null) return bit;
  }
  return null;
}

function withFlippedBit(bytes: Uint8Array, bit: number): Uint8Array {
  const copy = new Uint8Array(bytes);
  copy[Math.floor(bit / 8)]! ^= 1 << (bit % 8);
  return copy;
}

/** Returns the sum of the lanes and the length from which `tail` leads to `hash`. */
function unwindTail(hash: number, tail: Uint8Array): number {
  let state = Math.imul(hash ^ (hash >>> 16), invert(PRIME_3));
  state = Math.imul(state ^ (state >>> 13) ^ (state >>> 26), INVERSE_2);
  state ^= (state >>> 15) ^ (state >>> 30);
  const wordsEnd = tail.length - (tail.length % 4);
  for (let at = tail.length - 1; at >= wordsEnd; at--)
    state = rotate(Math.imul(state, INVERSE_1), -11) - Math.imul(tail[at]!, PRIME_5);
  for (let at = wordsEnd - 4; at >= 0; at -= 4)
    state = rotate(Math.imul(state, invert(PRIME_4)), -17) - Math.imul(readUint32(tail, at), PRIME_3);
  return state | 0;
}

/** Returns the bit in one lane whose flip raises the sum of the lanes by `shortfall`. */
function searchLane(stripes: Uint8Array, lane: (typeof LANES)[number], shortfall: number): number | null {
  let actual: number = lane.seed;
  for (let at = lane.offset; at < stripes.length; at += STRIPE_BYTES)
    actual = Math.imul(rotate(actual + Math.imul(readUint32(stripes, at), PRIME_2), 13), PRIME_1);
  let wanted = rotate(rotate(actual, lane.rotation) + shortfall, -lane.rotation);
  for (let at = stripes.length - STRIPE_BYTES + lane.offset; at >= 0; at -= STRIPE_BYTES) {
    const word = readUint32(stripes, at);
    actual = rotate(Math.imul(actual, INVERSE_1), -13) - Math.imul(word, PRIME_2);
    wanted = rotate(Math.imul(wanted, INVERSE_1), -13) - Math.imul(word, PRIME_2);
    const change = word ^ (word + Math.imul(wanted - actual, INVERSE_2));
    if (isOneBit(change)) return 8 * at + numberOfBit(change);
  }
  return null;
}

/** The inverse of an odd number modulo 2^32, by Newton's method. */
function invert(odd: number): number {
  let inverse = odd;
  for (let round = 0; round < 4; round++) inverse = Math.imul(inverse, 2 - Math.imul(odd, inverse));
  return inverse;
}

/** To the left; to the right if `bits` is negative. */
function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> -bits);
}

function isOneBit(word: number): boolean {
  return word !== 0 && (word & (word - 1)) === 0;
}

function numberOfBit(word: number): number {
  return 31 - Math.clz32(word);
}
