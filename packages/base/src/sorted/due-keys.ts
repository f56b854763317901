import { compareKeys, createSortedMap, type SortedMap } from "./sorted-map.ts";

export type DueKey = readonly [atMs: number, key: string];

function compareDue(left: DueKey, right: DueKey): number {
  return left[0] - right[0] || compareKeys(left[1], right[1]);
}

/**
 * Keys, ordered by the log time at which they are due, for instance for expiry. Keys with the same
 * time are in key order, so that all replicas handle them in the same order.
 */
export class DueKeys {
  readonly #due: SortedMap<DueKey, true> = createSortedMap<DueKey, true>(compareDue);

  add(key: string, atMs: number): void {
    this.#due.set([atMs, key], true);
  }

  remove(key: string, atMs: number): void {
    this.#due.delete([atMs, key]);
  }

  /** Returns the earliest log time at which a key is due, or Infinity if none is. */
  dueMs(isSkipped?: (key: string) => boolean): number {
    if (isSkipped === undefined) return this.#due.minKey()?.[0] ?? Infinity;
    for (const [atMs, key] of this.#due.keys()) if (!isSkipped(key)) return atMs;
    return Infinity;
  }

  /** Yields the keys that are due at `fromMs` or later, earliest first. */
  *from(fromMs: number, isSkipped?: (key: string) => boolean): Generator<DueKey> {
    for (const [due] of this.#due.entries([fromMs, ""])) if (isSkipped?.(due[1]) !== true) yield due;
  }

  /** Returns at most `max` keys that are due at `nowMs`, earliest first. */
  readDue(nowMs: number, max: number, isSkipped?: (key: string) => boolean): string[] {
    const keys: string[] = [];
    for (const [atMs, key] of this.#due.keys()) {
      if (atMs > nowMs || keys.length === max) break;
      if (isSkipped?.(key) !== true) keys.push(key);
    }
    return keys;
  }
}
