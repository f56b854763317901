import { covers, IntervalMap, type Span, spanOfPositions } from "@quorate/ranges";
import type { OwnedPositions } from "./queries.ts";
import type { Forward } from "@quorate/machine";

/** Null for a span that the group owns. */
export type Holding = Forward | null;

/** The receiver has reached the later revision, so it serves as a hint for both spans. */
function join(left: Holding, right: Holding): Holding | undefined {
  if (left === null || right === null) return left === right ? null : undefined;
  if (left.group !== right.group) return undefined;
  return left.revision > right.revision ? left : right;
}

/** The spans that a group owns or has given away, for each machine. */
export class Ownership {
  readonly initial: OwnedPositions;
  /** The machines whose keys have moved to or from this group. */
  readonly moved: Map<string, IntervalMap<Holding>> = new Map();
  readonly #unmoved: IntervalMap<Holding>;

  constructor(initial: OwnedPositions) {
    this.initial = initial;
    this.#unmoved = this.#createInitial();
  }

  /** Read-only. */
  of(machine: string): IntervalMap<Holding> {
    return this.moved.get(machine) ?? this.#unmoved;
  }

  owns(machine: string, span: Span): boolean {
    const interval = this.of(machine).find(span.from);
    return interval?.value === null && covers(interval, span);
  }

  set(machine: string, span: Span, holding: Holding): void {
    const map = this.moved.getOrInsertComputed(machine, () => this.#createInitial());
    map.set(span, holding);
  }

  #createInitial(): IntervalMap<Holding> {
    const map = new IntervalMap(join);
    for (const [from, end] of this.initial) map.set(spanOfPositions({ from, end }), null);
    return map;
  }
}
