import { nextBackoffMs } from "@quorate/base";

/** After repeated shortages, a node waits at most this many times as long as after the first one. */
const WAIT_FACTOR_MAX = 64;

/**
 * Decides for how long a node gets no replicas after a snapshot did not fit on its disk. If the next
 * one does not fit either, the node waits twice as long. Otherwise, a cluster would fill the smallest
 * disk again and again.
 */
export class SpaceShortage {
  readonly #firstWaitMs: number;
  #waitMs = 0;
  /** When a snapshot last did not fit. */
  #lastMs = -Infinity;
  /** When the node can get replicas again. */
  #endMs = -Infinity;

  constructor(firstWaitMs: number) {
    this.#firstWaitMs = firstWaitMs;
  }

  /**
   * Returns whether the node must still wait.
   *
   * @param lastMs - when a snapshot last did not fit, as far as the node knows now; `-Infinity` if all
   * have fit.
   */
  lasts(nowMs: number, lastMs: number): boolean {
    if (lastMs > this.#lastMs) {
      const isRepeated = lastMs - this.#endMs < this.#waitMs;
      if (!isRepeated) this.#waitMs = this.#firstWaitMs;
      else if (lastMs >= this.#endMs) this.#waitMs = nextBackoffMs(this.#waitMs, WAIT_FACTOR_MAX * this.#firstWaitMs);
      this.#lastMs = lastMs;
      this.#endMs = lastMs + this.#waitMs;
    }
    return nowMs < this.#endMs;
  }
}
