/** A value counts in the period in which it was added, and in the next one. */
export const RECENT_PERIOD_MS = 2_500;

/** The highest of the values that were added in the last seconds; 0 if there was none. */
export class RecentMax {
  #period = 0;
  #present = 0;
  #last = 0;

  add(value: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#present = Math.max(this.#present, value);
  }

  read(nowMs: number): number {
    this.#advance(nowMs);
    return Math.max(this.#present, this.#last);
  }

  #advance(nowMs: number): void {
    const period = Math.floor(nowMs / RECENT_PERIOD_MS);
    if (period === this.#period) return;
    this.#last = period === this.#period + 1 ? this.#present : 0;
    this.#present = 0;
    this.#period = period;
  }
}
