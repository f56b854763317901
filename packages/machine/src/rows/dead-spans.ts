import { compareKeys, createSortedMap, Knob, type SortedMap } from "@quorate/base";
import type { Span } from "@quorate/ranges";

/** Each queue and each index needs about one. A span that is forgotten costs one more walk. */
const SPANS_MAX = /* @__PURE__ */ new Knob("rows.deadSpansMax", 2_048);

/**
 * The spans of a table in which scans have found only deleted rows. Memory has every row that was written there since,
 * so the next scan can skip their files. That holds across checkpoints, until such a row is evicted.
 */
export class DeadSpans {
  /** The end of each span, by its first key. They do not overlap. */
  readonly #ends: SortedMap<string, string> = createSortedMap<string, string>(compareKeys);

  find(key: string): Span | undefined {
    const [from, end] = this.#ends.getPairOrNextLower(key) ?? ["", ""];
    return key < end ? { from, end } : undefined;
  }

  add(span: Span): void {
    const ends = this.#ends;
    const from = this.find(span.from)?.from ?? span.from;
    const end = this.find(span.end)?.end ?? span.end;
    for (let next = ends.nextHigherKey(from); next !== undefined && next < end; next = ends.nextHigherKey(from))
      ends.delete(next);
    ends.set(from, end);
    // If the neighbour is in use, it comes back and displaces the next one. So those that nobody uses go in the end.
    if (ends.size > SPANS_MAX.value) ends.delete(ends.nextHigherKey(from) ?? ends.minKey()!);
  }

  /** Must be called when a row leaves the memory. */
  exclude(key: string): void {
    const span = this.#ends.size === 0 ? undefined : this.find(key);
    if (span === undefined) return;
    if (span.from < key) this.#ends.set(span.from, key);
    else this.#ends.delete(key);
    if (`${key}\0` < span.end) this.add({ from: `${key}\0`, end: span.end });
  }
}
