/** Limits the average rate of costly reads, but allows a burst: a token bucket that may be overdrawn. */
export class Budget {
  readonly #perSecond: number;
  readonly #burstMs: number;
  /** When all spending so far is paid off. */
  #paidMs = 0;

  constructor({ perSecond, burst }: { readonly perSecond: number; readonly burst: number }) {
    this.#perSecond = perSecond;
    this.#burstMs = (1_000 * burst) / perSecond;
  }

  get isAvailable(): boolean {
    return this.#paidMs - performance.now() <= this.#burstMs;
  }

  spend(amount: number): void {
    this.#paidMs = Math.max(this.#paidMs, performance.now()) + (1_000 * amount) / this.#perSecond;
  }
}
