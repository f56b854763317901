import type { Span } from "./span.ts";

export interface Interval<T> extends Span {
  readonly value: T;
}

/** Returns the value for two adjacent intervals together; undefined if they must stay apart. */
export type Join<T> = (left: T, right: T) => T | undefined;

/** Maps disjoint spans to values. Intervals are immutable, so callers may keep them. */
export class IntervalMap<T> {
  readonly #intervals: Interval<T>[] = [];
  readonly #join: Join<T>;

  /** @param join - by default, no intervals are joined. */
  constructor(join: Join<T> = () => undefined) {
    this.#join = join;
  }

  /** In ascending order. */
  get all(): readonly Interval<T>[] {
    return this.#intervals;
  }

  find(key: string): Interval<T> | undefined {
    const interval = this.#intervals[this.#firstEndingAbove(key)];
    return interval !== undefined && interval.from <= key ? interval : undefined;
  }

  /** Returns the intervals that overlap `span`, uncut and in ascending order. */
  overlapping({ from, end }: Span): Interval<T>[] {
    const first = this.#firstEndingAbove(from);
    let last = first;
    while (from < end && last < this.#intervals.length && this.#intervals[last]!.from < end) last++;
    return this.#intervals.slice(first, last);
  }

  /** Replaces whatever `span` had. Intervals that reach beyond it keep their other parts. */
  set({ from, end }: Span, value: T): void {
    if (from >= end) return;
    this.delete({ from, end });
    const index = this.#firstEndingAbove(from);
    this.#intervals.splice(index, 0, { from, end, value });
    this.#joinWithNext(index);
    this.#joinWithNext(index - 1);
  }

  delete(span: Span): void {
    const old = this.overlapping(span);
    if (old.length === 0) return;
    const rest = [
      { ...old[0]!, end: span.from },
      { ...old.at(-1)!, from: span.end },
    ].filter(({ from, end }) => from < end);
    this.#intervals.splice(this.#firstEndingAbove(span.from), old.length, ...rest);
  }

  #joinWithNext(index: number): void {
    const left = this.#intervals[index];
    const right = this.#intervals[index + 1];
    if (left === undefined || left.end !== right?.from) return;
    const value = this.#join(left.value, right.value);
    if (value !== undefined) this.#intervals.splice(index, 2, { from: left.from, end: right.end, value });
  }

  #firstEndingAbove(key: string): number {
    let low = 0;
    for (let high = this.#intervals.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#intervals[middle]!.end <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
