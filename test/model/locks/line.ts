/** Says when lock rule 5 allows a client to shed an acquisition. It does not say that the client must. */

const HOLDERS_MIN = 3;
const WAITERS_MIN = 2;

export interface Waiter {
  readonly isAnswered: boolean;
  /** Null until the log has seen the acquisition. */
  readonly outcome: unknown;
}

/** The waiting acquisitions of one lock client with the same locks and the same timeout. Times are those of its clock. */
export class Line {
  readonly #timeoutMs: number;
  readonly #entries: { readonly waiter: Waiter; readonly atMs: number; readonly mayBeShed: boolean }[] = [];
  readonly #misses: { readonly tokens: readonly number[]; readonly atMs: number }[] = [];
  #overloadedAtMs = -Infinity;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Returns whether the client may shed `waiter`. */
  enter(waiter: Waiter, nowMs: number): boolean {
    const waiting = this.#entries.filter((each) => !each.waiter.isAnswered);
    // A shed acquisition prolongs the overload. It may still be pausing, or have ended with an abort.
    const lastShed = this.#entries.findLast((each) => each.mayBeShed && each.waiter.outcome === null);
    const isOverloaded = this.#isRecent(Math.max(this.#overloadedAtMs, lastShed?.atMs ?? -Infinity), nowMs);
    const mayBeShed = isOverloaded && waiting.length >= WAITERS_MIN;
    this.#entries.push({ waiter, atMs: nowMs, mayBeShed });
    return mayBeShed;
  }

  /** @param tokens - those of the grants that the error may mean, because it names only the session of the holder. */
  noteMiss(tokens: readonly number[], nowMs: number): void {
    this.#misses.push({ tokens, atMs: nowMs });
    const recent = this.#misses.filter(({ atMs }) => this.#isRecent(atMs, nowMs));
    const holders = new Set(recent.flatMap((each) => each.tokens));
    if (recent.length >= HOLDERS_MIN && holders.size >= HOLDERS_MIN) this.#overloadedAtMs = nowMs;
  }

  #isRecent(atMs: number, nowMs: number): boolean {
    return nowMs - atMs <= this.#timeoutMs + 0.001;
  }
}
