/** A pace is measured over at least this long, because answers come in lumps. */
const PERIOD_MS = 1_000;

/** Counts the waiting requests of one origin, and predicts how long a further one would wait. */
export class Backlog {
  #size = 0;
  #periodStartMs = 0;
  #takenCount = 0;
  /** Milliseconds for each request, in the last period and in the one before. */
  #paceMs = 0;
  #earlierPaceMs = 0;

  /** 0 until two periods are measured. The faster one counts, so that a stall does not. */
  get expectedWaitMs(): number {
    return this.#size * Math.min(this.#paceMs, this.#earlierPaceMs);
  }

  add(nowMs: number): void {
    if (this.#size++ > 0) return;
    this.#periodStartMs = nowMs;
    this.#takenCount = 0;
    this.#paceMs = 0;
    this.#earlierPaceMs = 0;
  }

  /** For a request that has ended before its turn. */
  remove(): void {
    this.#size -= 1;
  }

  take(nowMs: number): void {
    this.#size -= 1;
    this.#takenCount += 1;
    if (nowMs - this.#periodStartMs < PERIOD_MS) return;
    this.#earlierPaceMs = this.#paceMs;
    this.#paceMs = (nowMs - this.#periodStartMs) / this.#takenCount;
    this.#periodStartMs = nowMs;
    this.#takenCount = 0;
  }
}
