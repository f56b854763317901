import { Knob } from "@quorate/base";

/**
 * A heap with fewer entries than this is never rebuilt. Entries of ended sessions may stay in it,
 * because they cost little.
 */
const REBUILD_ENTRIES_MIN = new Knob("sessions.rebuildEntriesMin", 64);

/**
 * The expiry times of all sessions, in a binary heap that is updated lazily.
 *
 * A renewal moves the expiry of its session to a later time, but does not change the heap. When an
 * entry reaches the top of the heap with an outdated time, it is put back with the present expiry
 * time. So renewals cost nothing here, and the earliest expiry is still exact.
 */
export class ExpiryQueue {
  #entries: ExpiryEntry[] = [];
  readonly #expiresAtMs: (session: number) => number;

  /** @param expiresAtMs - returns the present expiry time of a session; −1 if it has ended. */
  constructor(expiresAtMs: (session: number) => number) {
    this.#expiresAtMs = expiresAtMs;
  }

  add(session: number, atMs: number): void {
    this.#push({ session, atMs });
  }

  /** Number of entries, including those of ended sessions that are not removed yet. */
  get size(): number {
    return this.#entries.length;
  }

  /** Returns the earliest expiry time; Infinity if there is no session. */
  earliestMs(): number {
    for (;;) {
      const top = this.#entries[0];
      if (top === undefined) return Infinity;
      const atMs = this.#expiresAtMs(top.session);
      if (atMs === top.atMs) return atMs;
      this.#pop();
      if (atMs >= 0) this.#push({ session: top.session, atMs });
    }
  }

  /**
   * Removes the sessions that expire at `nowMs` or before, and returns their ids in ascending
   * order.
   */
  removeExpired(nowMs: number): number[] {
    const expired: number[] = [];
    while (this.earliestMs() <= nowMs) expired.push(this.#pop().session);
    return expired.sort((a, b) => a - b);
  }

  /**
   * Rebuilds the heap without the entries of ended sessions, once they are at least half of all
   * entries.
   */
  rebuildIfSparse(sessionCount: number): void {
    if (this.#entries.length < REBUILD_ENTRIES_MIN.value || this.#entries.length < 2 * sessionCount) return;
    const old = this.#entries;
    this.#entries = [];
    for (const { session } of old) {
      const atMs = this.#expiresAtMs(session);
      if (atMs >= 0) this.#push({ session, atMs });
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
  readonly session: number;
  readonly atMs: number;
}
