import { QuorateError, xxh32 } from "@quorate/base";
import { type Block, compareBytes } from "./block.ts";
import type { Reads } from "./file-reads.ts";
import { mayContain } from "./filter.ts";
import { checkBlock, filterAt, type Part, pointerAt, stretchFromAt } from "./part.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** What its parent says of a block that cannot be read. Its keys are above `after`, and up to `last`. */
export interface Hole {
  /** Null for the first block of a table. */
  readonly after: Uint8Array | null;
  readonly last: Uint8Array;
  readonly filter: Uint8Array;
}

export function isAbove(key: Uint8Array, bound: Uint8Array | null): boolean {
  return bound === null || compareBytes(key, bound) > 0;
}

/** Visits the readable rows of one table in one part, and notes the holes between them. A failed read must give no bytes. */
export class PartWalk {
  /** Null before the first row, and after the last. */
  key: Uint8Array | null = null;
  /** Those that lie between the bound of the last `moveAbove` and `key`, in ascending order. */
  readonly holes: Hole[] = [];
  readonly #part: Part;
  readonly #readsAll: boolean;
  /** Null once all rows were visited. */
  #root: Block | null;
  #rootAt = 0;
  #index: Block | null = null;
  #indexAt = 0;
  #rows: Block | null = null;
  #rowAt = 0;
  #stretch = { from: 0, bytes: NO_BYTES };

  /** @param readsAll - whether all rows will be visited, so that it pays to read whole stretches. */
  constructor(part: Part, table: string, readsAll: boolean) {
    this.#part = part;
    this.#root = part.tables.get(table)?.root ?? null;
    this.#readsAll = readsAll;
  }

  /** Null for a deletion. */
  get value(): Uint8Array | null {
    return this.#rows!.valueAt(this.#rowAt);
  }

  isAt(key: Uint8Array): boolean {
    return this.key !== null && compareBytes(this.key, key) === 0;
  }

  /** Whether a hole may have a row of this key. */
  mayHide(key: Uint8Array): boolean {
    const hole = this.holes.find(({ last }) => !isAbove(key, last));
    return hole !== undefined && isAbove(key, hole.after) && mayContain(hole.filter, xxh32(key));
  }

  /** Goes to the first readable row above `bound`, which must never fall. */
  *moveAbove(bound: Uint8Array | null): Reads<void> {
    while (this.holes.length > 0 && !isAbove(this.holes[0]!.last, bound)) this.holes.shift();
    while (this.#root !== null && (this.key === null || !isAbove(this.key, bound))) {
      this.key = null;
      if (this.#rows !== null) this.#findRow(this.#rows, bound);
      else if (this.#index !== null) yield* this.#readRows(this.#root, this.#index, bound);
      else yield* this.#readIndex(this.#root, bound);
    }
  }

  #findRow(rows: Block, bound: Uint8Array | null): void {
    this.#rowAt = findAbove(rows, this.#rowAt, bound);
    if (this.#rowAt < rows.count) this.key = rows.keyAt(this.#rowAt);
    else this.#rows = null;
  }

  *#readRows(root: Block, index: Block, bound: Uint8Array | null): Reads<void> {
    const at = findAbove(index, this.#indexAt, bound);
    if (at === index.count) {
      this.#index = null;
      return;
    }
    [this.#rows, this.#rowAt, this.#indexAt] = [yield* this.#readBlock(index, at), 0, at + 1];
    if (this.#rows !== null) return;
    const after = keyBefore(index, at) ?? keyBefore(root, this.#rootAt - 1);
    this.holes.push({ after, last: index.keyAt(at), filter: filterAt(index, at) });
  }

  *#readIndex(root: Block, bound: Uint8Array | null): Reads<void> {
    const at = findAbove(root, this.#rootAt, bound);
    if (at === root.count) {
      this.#root = null;
      return;
    }
    if (this.#readsAll) {
      const [from, { position, bytes }] = [stretchFromAt(root, at), pointerAt(root, at)];
      const { path, offset } = this.#part;
      this.#stretch = { from, bytes: yield { path, position: offset + from, bytes: position + bytes - from } };
    }
    [this.#index, this.#indexAt, this.#rootAt] = [yield* this.#readBlock(root, at), 0, at + 1];
    if (this.#index === null) this.holes.push({ after: keyBefore(root, at), last: root.keyAt(at), filter: NO_BYTES });
  }

  *#readBlock(parent: Block, index: number): Reads<Block | null> {
    const [part, pointer] = [this.#part, pointerAt(parent, index)];
    const from = pointer.position - this.#stretch.from;
    let bytes = this.#stretch.bytes.subarray(from, from + pointer.bytes);
    // One bad sector fails the read of a whole stretch.
    if (bytes.length < pointer.bytes)
      bytes = yield { path: part.path, position: part.offset + pointer.position, bytes: pointer.bytes };
    try {
      return checkBlock(part, pointer, bytes);
    } catch (thrown) {
      if (thrown instanceof QuorateError) return null;
      throw thrown;
    }
  }
}

/** Returns the first row from `first` on whose key is above `bound`; `count` if there is none. */
function findAbove(block: Block, first: number, bound: Uint8Array | null): number {
  let at = first;
  while (bound !== null && at < block.count && block.compareKeyAt(at, bound) <= 0) at++;
  return at;
}

function keyBefore(parent: Block, index: number): Uint8Array | null {
  return index === 0 ? null : parent.keyAt(index - 1);
}
