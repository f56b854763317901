import { intersect, IntervalMap, type RangeHint, type Span } from "@quorate/ranges";

interface Entry {
  readonly group: number;
  readonly revision: number;
  /** The value of `RangeCache.time` after the entry was stored. */
  readonly storedAt: number;
  /** A refused entry is no hint any more. It stays, so that an older hint cannot take its place. */
  readonly isRefused: boolean;
}

/** The hints that a client has for one machine. */
export class RangeCache {
  readonly #entries = new IntervalMap<Entry>();
  /** Counts the changes. */
  time = 0;

  find(key: string): RangeHint | null {
    const found = this.#entries.find(key);
    if (found === undefined || found.value.isRefused) return null;
    return { from: found.from, end: found.end, group: found.value.group, revision: found.value.revision };
  }

  /** Whether `key` has or had a hint. A lookup must then be linearizable, or it might find an earlier owner. */
  knows(key: string): boolean {
    return this.#entries.find(key) !== undefined;
  }

  /**
   * Stores `hint` wherever no newer one is known.
   *
   * @param confirmedAt - for a linearizable lookup, the `time` at which it began. The hint then also
   * replaces higher revisions from before, which a cluster may have lost.
   */
  add(hint: RangeHint, confirmedAt: number = -1): void {
    const { group, revision } = hint;
    const newer = this.#entries
      .overlapping(hint)
      .filter(({ value }) => value.revision > revision && value.storedAt > confirmedAt);
    this.#entries.set(hint, { group, revision, storedAt: ++this.time, isRefused: false });
    for (const kept of newer) this.#entries.set(intersect(kept, hint), kept.value);
  }

  /** Drops the hints in `range` that name its group, unless they are newer. */
  refuse(range: Span & { readonly group: number; readonly revision: number }): void {
    for (const { value, ...span } of this.#entries.overlapping(range))
      if (value.group === range.group && value.revision <= range.revision)
        this.#entries.set(intersect(span, range), { ...value, isRefused: true });
  }
}
