import { RECENT_PERIOD_MS } from "./recent-max.ts";

/** With this many keys in one period, the meter forgets the half that has used less. */
const KEYS_MAX = 256;

export interface Usage<K> {
  readonly key: K;
  /** Its part of all that was used, from 0 to 1. */
  readonly share: number;
}

class Period<K> {
  amounts = new Map<K, number>();
  total = 0;
}

/** Finds the heavy hitters of the last seconds, in bounded memory. A share may be too low, but never too high. */
export class UsageMeter<K> {
  #periodNumber = 0;
  #present = new Period<K>();
  #last = new Period<K>();

  add(key: K, amount: number, nowMs: number): void {
    this.#advance(nowMs);
    const period = this.#present;
    period.total += amount;
    period.amounts.set(key, (period.amounts.get(key) ?? 0) + amount);
    if (period.amounts.size >= KEYS_MAX) period.amounts = new Map(findLargest(period.amounts, KEYS_MAX / 2));
  }

  /** Returns the keys that have used most, in descending order. */
  top(count: number, nowMs: number): Usage<K>[] {
    this.#advance(nowMs);
    const total = this.#last.total + this.#present.total;
    if (total === 0) return [];
    const amounts = new Map(this.#last.amounts);
    for (const [key, amount] of this.#present.amounts) amounts.set(key, (amounts.get(key) ?? 0) + amount);
    return findLargest(amounts, count).map(([key, amount]) => ({ key, share: amount / total }));
  }

  #advance(nowMs: number): void {
    const periodNumber = Math.floor(nowMs / RECENT_PERIOD_MS);
    if (periodNumber === this.#periodNumber) return;
    this.#last = periodNumber === this.#periodNumber + 1 ? this.#present : new Period();
    this.#present = new Period();
    this.#periodNumber = periodNumber;
  }
}

function findLargest<K>(amounts: ReadonlyMap<K, number>, count: number): [K, number][] {
  return [...amounts].sort(([, one], [, other]) => other - one).slice(0, count);
}
