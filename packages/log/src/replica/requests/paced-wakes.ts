/** This many are woken at once, and further ones at this rate. */
const BURST = 500;
const PER_MS = 3;
/** The pause between two portions. */
const PAUSE_MS = 50;

/**
 * Spreads the wake-ups that can wait over time. Idle watches report their progress every so many revisions. With tens of
 * thousands of them, that would cost many times more than the writes.
 */
export class PacedWakes<T> {
  readonly #waiting = new Set<T>();
  /** The time at which the allowance was, or would have been, used up. */
  #emptyMs = -Infinity;

  /** When `take` returns the next portion. */
  get dueMs(): number {
    return this.#waiting.size === 0 ? Infinity : this.#emptyMs + PAUSE_MS;
  }

  add(item: T): void {
    this.#waiting.add(item);
  }

  delete(item: T): void {
    this.#waiting.delete(item);
  }

  /** Calls `wake` for those whose turn has come, oldest first. */
  take(nowMs: number, wake: (item: T) => void): void {
    if (nowMs < this.dueMs) return;
    this.#emptyMs = Math.max(this.#emptyMs, nowMs - BURST / PER_MS);
    for (const item of this.#waiting) {
      if (this.#emptyMs >= nowMs) return;
      this.#emptyMs += 1 / PER_MS;
      this.#waiting.delete(item);
      wake(item);
    }
  }
}
