/**
 * Node ends an HTTP/2 connection whose client cancels too many streams, and all its calls fail. But etcd's clients cancel
 * one for each single renewal of a lease, and for each wait for a lock.
 */

/** The size of Node's bucket of cancellations, and how many it gains each second. */
export const RESET_LIMITS = { streamResetBurst: 20_000, streamResetRate: 5_000 } as const;

/** Follows that bucket for one connection. */
export class ResetBudget {
  #used = 0;
  #atMs = performance.now();

  /** Counts a cancellation. Returns false once half of the bucket is used; the other half is for those under way. */
  take(): boolean {
    const nowMs = performance.now();
    this.#used = Math.max(0, this.#used - ((nowMs - this.#atMs) * RESET_LIMITS.streamResetRate) / 1_000) + 1;
    this.#atMs = nowMs;
    return this.#used < RESET_LIMITS.streamResetBurst / 2;
  }
}
