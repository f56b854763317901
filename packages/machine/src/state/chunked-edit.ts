import { type Chunked, ContainerBuilder } from "./chunked.ts";

/** A plain object lists the integer keys below this first, in ascending order, and then all others by age. */
const NAME_RANK = 2 ** 32 - 1;
const INTEGER = /^(?:0|[1-9]\d*)$/u;

interface Step {
  readonly action: "insert" | "replace" | "remove";
  /** In the old container. */
  readonly position: number;
  /** Orders the steps at one position. Insertions come first. */
  readonly rank: number;
  readonly key: unknown;
  readonly value: unknown;
}

/** Stands for a changed `Chunked` in a value that `adopt` has not sealed yet. The removals precede the writes. */
export class ChunkedEdit {
  readonly writes: ReadonlyMap<unknown, unknown>;
  readonly #old: Chunked;
  readonly #removed: ReadonlySet<unknown>;

  constructor(old: Chunked, removed: ReadonlySet<unknown>, writes: ReadonlyMap<unknown, unknown>) {
    this.#old = old;
    this.#removed = removed;
    this.writes = writes;
  }

  /** @param written - the keys and sealed values of `writes`, in turn. */
  apply(written: readonly unknown[]): object {
    const old = this.#old;
    const steps: Step[] = [];
    for (const key of this.#removed)
      steps.push({ action: "remove", position: old.find(key), rank: Infinity, key, value: undefined });
    for (let at = 0; at < written.length; at += 2) steps.push(this.#planWrite(written[at], written[at + 1]));
    steps.sort((one, other) => one.position - other.position || one.rank - other.rank);
    const builder = new ContainerBuilder(old, old.kind);
    let next = 0;
    for (const { action, position, key, value } of steps) {
      builder.keep(next, position - next);
      if (action === "insert") builder.add(key, old.kind === "set" ? key : value);
      else if (action === "replace") builder.replace(position, value);
      next = action === "insert" ? position : position + 1;
    }
    builder.keep(next, old.size - next);
    return builder.finish();
  }

  #planWrite(key: unknown, value: unknown): Step {
    const old = this.#old;
    const position = this.#removed.has(key) ? -1 : old.find(key);
    if (position >= 0) return { action: "replace", position, rank: Infinity, key, value };
    const rank = old.kind === "object" ? rankOf(key as string) : NAME_RANK;
    return { action: "insert", position: rank === NAME_RANK ? old.size : countKeysBelow(old, rank), rank, key, value };
  }
}

function rankOf(key: string): number {
  return INTEGER.test(key) ? Math.min(Number(key), NAME_RANK) : NAME_RANK;
}

function countKeysBelow(object: Chunked, rank: number): number {
  let low = 0;
  for (let high = object.size; low < high;) {
    const middle = (low + high) >>> 1;
    if (rankOf(object.keyAt(middle) as string) < rank) low = middle + 1;
    else high = middle;
  }
  return low;
}
