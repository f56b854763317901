/** A period lasts at least this long, and until the next reply. */
const PERIOD_MS = 2_500;

/**
 * Estimates the round trip of a command as the quickest one of the last two periods. A stall delays all commands in flight, so only
 * a command that was sent after a reply is a second measurement. Thus one stall never raises a reliable estimate.
 */
export class RoundTrips {
  /** Whether the estimate rests on two measurements. */
  isReliable = false;
  #periodStartMs = Infinity;
  #presentMs = Infinity;
  #lastMs = Infinity;

  /** Infinity before the first reply. */
  get estimateMs(): number {
    return Math.min(this.#presentMs, this.#lastMs);
  }

  /** For a reply that the leader may have held back. It never raises the estimate, nor makes it reliable. */
  addUpperBound(sentMs: number, nowMs: number): void {
    if (this.#periodStartMs === Infinity) this.#periodStartMs = nowMs;
    this.#presentMs = Math.min(this.#presentMs, nowMs - sentMs);
  }

  add(sentMs: number, nowMs: number): void {
    if (sentMs >= this.#periodStartMs) this.isReliable = true;
    if (this.#periodStartMs === Infinity || sentMs >= this.#periodStartMs + PERIOD_MS) {
      this.#periodStartMs = nowMs;
      this.#lastMs = this.#presentMs;
      this.#presentMs = Infinity;
    }
    this.#presentMs = Math.min(this.#presentMs, nowMs - sentMs);
  }
}
