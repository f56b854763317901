/**
 * Node ends an HTTP/2 connection whose client cancels too many streams, and all its calls fail. But etcd's clients cancel
 * one for each single renewal of a lease, and for each wait for a lock.
 */
const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
const HAS_OPTIONS = major > 22 || (major === 22 && minor >= 10);

/** The size of Node's bucket of cancellations, and how many it gains each second. Before 22.10, it ignores these options. */
export const RESET_LIMITS: { readonly streamResetBurst: number; readonly streamResetRate: number } = HAS_OPTIONS
  ? { streamResetBurst: 20_000, streamResetRate: 5_000 }
  : { streamResetBurst: 1_000, streamResetRate: 33 };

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
