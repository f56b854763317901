import { createPath, findBlock, findNeighbour } from "./block-tree.ts";
import { BlockCursor } from "./blocks.ts";
import type { BlockTree } from "./branches.ts";
import type { PackedValue } from "./values.ts";

type PackedEntry = readonly [key: string, value: PackedValue];

/** Packed keys from `low` on, and below `high`. */
export interface PackedRange {
  readonly low: string;
  readonly high: string;
  readonly descending: boolean;
}

/** Neither a type nor a byte of a string reaches this `high`. */
export const ALL_KEYS: PackedRange = { low: "", high: "\xff", descending: false };

/** Yields the entries of a range. It starts in less time than a generator, and a timer starts one after each command. */
export class EntryWalk implements IterableIterator<PackedEntry, undefined> {
  readonly #tree: BlockTree;
  readonly #range: PackedRange;
  readonly #path = createPath();
  #cursor: BlockCursor;
  /** For a descending walk: where the remaining entries of the block start. */
  #starts: number[] | null = null;

  constructor(tree: BlockTree, range: PackedRange) {
    const from = range.descending ? range.high : range.low;
    const cursor = new BlockCursor(findBlock(tree, from, this.#path));
    if (from !== ALL_KEYS.low) cursor.seek(from);
    if (range.descending) this.#starts = cursor.listStarts(cursor.start);
    else cursor.end = cursor.start;
    this.#tree = tree;
    this.#range = range;
    this.#cursor = cursor;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<PackedEntry, undefined> {
    const { low, high, descending } = this.#range;
    const hasEntry = descending
      ? this.#stepDown() && this.#cursor.compareKey(low) >= 0
      : this.#stepUp() && this.#cursor.compareKey(high) < 0;
    if (!hasEntry) return { value: undefined, done: true };
    return { value: [this.#cursor.key, this.#cursor.value], done: false };
  }

  #stepUp(): boolean {
    if (this.#cursor.next()) return true;
    const block = findNeighbour(this.#tree, this.#path, 1);
    if (block === null) return false;
    this.#cursor = new BlockCursor(block);
    return this.#cursor.next();
  }

  #stepDown(): boolean {
    if (this.#starts!.length === 0) {
      const block = findNeighbour(this.#tree, this.#path, -1);
      if (block === null) return false;
      this.#cursor = new BlockCursor(block);
      this.#starts = this.#cursor.listStarts(block.length);
    }
    this.#cursor.moveTo(this.#starts!.pop()!);
    return true;
  }
}
