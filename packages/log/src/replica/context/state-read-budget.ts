/** A state of up to this size is always read. That takes up to a millisecond, and happens at most once for each batch. */
const FREE_BYTES = 32 << 10;
/** Larger states share a credit, which bounds one pause to some milliseconds, and all of them to some 1 % of a core. */
const CREDIT_BYTES_MAX = 1 << 20;
const CREDIT_BYTES_PER_MS = 256;
/** A state that is slow to read is charged this many bytes for each millisecond. A reducer encodes all but its maps at once. */
const BYTES_PER_READING_MS = 100 * CREDIT_BYTES_PER_MS;

/** Limits the time that all groups of a node spend on the checksums of states that callers are about to see (stop rule 10). */
export class StateReadBudget {
  #creditBytes = CREDIT_BYTES_MAX;
  #creditMs = -Infinity;

  /**
   * Returns how many bytes of a state may be read now; 0 if it is not worth an attempt.
   *
   * @param lastBytes - how much the last attempt has read. A state that was too large is tried again with the full credit.
   */
  allow(lastBytes: number, nowMs: number): number {
    this.#creditBytes = Math.min(CREDIT_BYTES_MAX, this.#creditBytes + (nowMs - this.#creditMs) * CREDIT_BYTES_PER_MS);
    this.#creditMs = nowMs;
    const bytesMax = Math.max(FREE_BYTES, this.#creditBytes);
    return Math.min(lastBytes, CREDIT_BYTES_MAX) <= bytesMax ? bytesMax : 0;
  }

  charge(bytes: number, ms: number): void {
    if (bytes > FREE_BYTES) this.#creditBytes -= Math.max(Math.min(bytes, CREDIT_BYTES_MAX), ms * BYTES_PER_READING_MS);
  }
}
