import { backoffMs } from "@quorate/base";

/**
 * Returns a pseudo-random number from 0 (inclusive) to 1 (exclusive) that depends only on the seed
 * and the keys. The same arguments always give the same number, however many numbers were drawn
 * before. Do not use it for secrets.
 *
 * Source: the finalizer of MurmurHash3 (A. Appleby), applied to each 32-bit half of each key.
 */
export function keyedFraction(seed: number, ...keys: readonly number[]): number {
  return (keyedHash(seed, 1, keys) >>> 0) / 0x100000000;
}

/**
 * Returns a pseudo-random integer from 1 to 2^48 − 1 that depends only on the seed and the keys.
 */
export function keyedInteger(seed: number, ...keys: readonly number[]): number {
  const high = (keyedHash(seed, 2, keys) >>> 0) & 0xffff;
  const low = keyedHash(seed, 3, keys) >>> 0;
  return high * 0x100000000 + low || 1;
}

function keyedHash(seed: number, salt: number, keys: readonly number[]): number {
  let hash = mix(salt, seed);
  for (const key of keys) hash = mix(hash, key);
  return hash;
}

function mix(hash: number, key: number): number {
  return finalizeHash(finalizeHash(hash ^ (key | 0)) + Math.floor(key / 0x100000000) + 0x9e3779b9);
}

function finalizeHash(value: number): number {
  let hash = value | 0;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

/**
 * Returns the pause before attempt `attempt` (from 0), in milliseconds. The pause doubles with each
 * attempt, from `msMin` up to `msMax`. It is then shortened at random, by up to half, so that
 * clients that lost the same replica do not all return at the same time.
 */
export function choosePauseMs(
  msMin: number,
  msMax: number,
  attempt: number,
  seed: number,
  ...keys: readonly number[]
): number {
  const fullMs = backoffMs(msMin, Math.min(attempt, 30), msMax);
  return fullMs * (0.5 + keyedFraction(seed, attempt, ...keys) / 2);
}
