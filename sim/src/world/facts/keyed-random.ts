/**
 * MurmurHash3's 32-bit finalizer (A. Appleby, public domain). Every input bit affects every output
 * bit.
 */
function finalizeHash(value: number): number {
  let mixed = value | 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

/**
 * The purposes of random numbers. Each purpose has its own sequence of random numbers. So if one
 * fault is removed from a run, all other random decisions stay the same.
 */
export const Purpose = {
  nodeSeed: 1,
  clientSeed: 2,
  clockRate: 3,
  clockStart: 4,
  frameDelay: 5,
  frameLoss: 6,
  frameTwice: 7,
  frameReorder: 8,
  clientDelay: 9,
  diskDelay: 10,
  sectorKept: 11,
  program: 12,
  swarm: 13,
  schedule: 14,
  core: 15,
  linkFlap: 16,
  checkpointEntries: 17,
  frameCorrupt: 30,
  clientCorrupt: 31,
  storm: 32,
  idleGroup: 34,
  outdatedRequest: 35,
  nodeZone: 37,
  runner: 38,
  diskTail: 39,
  balancer: 40,
  blockTorn: 41,
  leaseSecret: 42,
} as const;

/** One of the values of {@link Purpose}. */
export type PurposeId = (typeof Purpose)[keyof typeof Purpose];

/**
 * Returns 32 random bits that depend only on the arguments, not on earlier calls.
 *
 * @param seed - the seed of the run, an integer of 0 or more.
 */
export function keyedBits(
  seed: number,
  purpose: PurposeId,
  first: number,
  second: number = 0,
  third: number = 0,
): number {
  let hash = finalizeHash(seed ^ 0x9e3779b9);
  hash = finalizeHash(hash ^ Math.floor(seed / 2 ** 32));
  hash = finalizeHash(hash + Math.imul(purpose, 0x9e3779b1));
  hash = finalizeHash(hash ^ Math.imul(first, 0x85ebca77));
  hash = finalizeHash(hash + Math.imul(second, 0xc2b2ae3d));
  return finalizeHash(hash ^ Math.imul(third, 0x27d4eb2f));
}

/** Returns a number from 0 to less than 1 that depends only on the arguments. */
export function keyedFraction(
  seed: number,
  purpose: PurposeId,
  first: number,
  second: number = 0,
  third: number = 0,
): number {
  return keyedBits(seed, purpose, first, second, third) / 2 ** 32;
}

/** Returns a random seed for a process, from 1 to 2^48. */
export function keyedSeed(seed: number, purpose: PurposeId, first: number, second: number = 0): number {
  const high = keyedBits(seed, purpose, first, second, 1) & 0xffff;
  return high * 2 ** 32 + keyedBits(seed, purpose, first, second, 2) + 1;
}

/** Returns the 32-bit FNV-1a hash of a text, for random decisions that depend on a name. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return hash >>> 0;
}
