/** Exponential backoff, for pauses and for timeouts. A caller that needs jitter draws it by its own keys. */

/** Returns `firstMs`, doubled `doublings` times, but at most `mostMs`. */
export function backoffMs(firstMs: number, doublings: number, mostMs: number = Infinity): number {
  return Math.min(mostMs, firstMs * 2 ** doublings);
}

/** For a caller that keeps its last pause instead of a count of failures. */
export function nextBackoffMs(lastMs: number, mostMs: number = Infinity): number {
  return backoffMs(lastMs, 1, mostMs);
}
