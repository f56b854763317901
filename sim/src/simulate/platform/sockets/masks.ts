/** The smallest pool, that of ws. */
const POOL_BYTES_MIN = 8 * 1024;
const FILLER = /^\s+at (?:\w+\.)?(?:frame|generateMask) /mu;

/**
 * Whether the caller is ws or Node's `WebSocket`, and refills its pool of masks. That pool can outlive a process, so to
 * fill it from the seed would shift the random numbers of whichever run finds it empty.
 */
export function isPoolOfMasks(size: number): boolean {
  return size >= POOL_BYTES_MIN && FILLER.test(new Error().stack ?? "");
}
