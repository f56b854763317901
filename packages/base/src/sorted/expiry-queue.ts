import { Knob } from "../knobs.ts";

/**
 * A heap with fewer entries than this is never rebuilt. Entries of ended items may stay in it,
 * because they cost little.
 */
const REBUILD_ENTRIES_MIN = new Knob("sessions.rebuildEntriesMin", 64);

/**
 * The expiry times of numbered items, such as sessions or requests, in a binary heap that is updated lazily.
 *
 * A renewal moves the expiry of its item to a later time, but does not change the heap. When an
 * entry reaches the top of the heap with an outdated time, it is put back with the present expiry
 * time. So renewals cost nothing here, and the earliest expiry is still exact.
 */
export class ExpiryQueue {
  #entries: ExpiryEntry[] = [];
  readonly #expiresAtMs: (id: number) => number;

  /** @param expiresAtMs - returns the present expiry time of an item; −1 if it has ended. */
  constructor(expiresAtMs: (id: number) => number) {
    this.#expiresAtMs = expiresAtMs;
  }

  add(id: number, atMs: number): void {
    this.#push({ id, atMs });
  }

  /** Number of entries, including those of ended items that are not removed yet. */
  get size(): number {
    return this.#entries.length;
  }

  /** Returns the earliest expiry time; Infinity if there is no item. */
  earliestMs(): number {
    for (;;) {
      const top = this.#entries[0];
      if (top === undefined) return Infinity;
      const atMs = this.#expiresAtMs(top.id);
      if (atMs === top.atMs) return atMs;
      this.#pop();
      if (atMs >= 0) this.#push({ id: top.id, atMs });
    }
  }

  /**
   * Removes the items that expire at `nowMs` or before, and returns their ids in ascending
   * order.
   */
  removeExpired(nowMs: number): number[] {
    const expired: number[] = [];
    while (this.earliestMs() <= nowMs) expired.push(this.#pop().id);
    return expired.sort((a, b) => a - b);
  }

  /**
   * Rebuilds the heap without the entries of ended items, once they are at least half of all
   * entries.
   */
  rebuildIfSparse(itemCount: number): void {
    if (this.#entries.length < REBUILD_ENTRIES_MIN.value || this.#entries.length < 2 * itemCount) return;
    const old = this.#entries;
    this.#entries = [];
    for (const { id } of old) {
      const atMs = this.#expiresAtMs(id);
      if (atMs >= 0) this.#push({ id, atMs });
    }
  }

  #push(entry: ExpiryEntry): void {
    const entries = this.#entries;
    let index = entries.length;
    entries.push(entry);
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      if (entries[parentIndex]!.atMs <= entry.atMs) break;
      entries[index] = entries[parentIndex]!;
      index = parentIndex;
    }
    entries[index] = entry;
  }

  #pop(): ExpiryEntry {
    const entries = this.#entries;
    const top = entries[0]!;
    const last = entries.pop()!;
    const { length } = entries;
    if (length === 0) return top;
    let index = 0;
    for (;;) {
      let childIndex = 2 * index + 1;
      if (childIndex >= length) break;
      if (childIndex + 1 < length && entries[childIndex + 1]!.atMs < entries[childIndex]!.atMs) childIndex++;
      if (entries[childIndex]!.atMs >= last.atMs) break;
      entries[index] = entries[childIndex]!;
      index = childIndex;
    }
    entries[index] = last;
    return top;
  }
}

interface ExpiryEntry {
  readonly id: number;
  readonly atMs: number;
}
