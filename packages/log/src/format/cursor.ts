import { type Block, compareBytes } from "./block.ts";
import type { Part } from "./part.ts";

/** A scan requests this many blocks ahead for each that it has visited. */
const READ_AHEAD_FACTOR = 3;

/** Finds the blocks that the rows of a root or an index block point to. Throws if one is not at hand. */
export interface BlockSource {
  indexBlock(part: Part, root: Block, index: number): Block;
  /** @param ahead - so many of the following blocks will probably be needed too; negative for the preceding ones. */
  rowBlock(part: Part, indexBlock: Block, index: number, ahead: number): Block;
}

/**
 * A position in sorted rows. A source throws if a block is missing, and the walk goes on once it has arrived. So moving
 * has two halves: `step` cannot fail, and `settle` may be called again after it has thrown.
 */
export interface Cursor {
  /** Finds the present row, and returns false at the end. */
  settle(): boolean;
  readonly key: Uint8Array;
  /** Null for a deletion. */
  readonly value: Uint8Array | null;
  /** Leaves the present row. Reads nothing. */
  step(): void;
}

const NO_KEY: Uint8Array = new Uint8Array(0);

/** Visits the rows of one table in one part. */
export class PartCursor implements Cursor {
  key: Uint8Array = NO_KEY;
  readonly #source: BlockSource;
  readonly #part: Part;
  readonly #root: Block;
  readonly #direction: 1 | -1;
  /** Null once the first block of rows was left. */
  #start: Uint8Array | null;
  #rootAt: number;
  #index: Block | null = null;
  #indexAt = 0;
  #rows: Block | null = null;
  #rowAt = 0;
  #visitedBlocks = 0;

  /** @param start - the lowest key or, if `descending`, the bound above the highest one. Null for all rows. */
  constructor(source: BlockSource, part: Part, root: Block, start: Uint8Array | null, descending: boolean) {
    this.#source = source;
    this.#part = part;
    this.#root = root;
    this.#direction = descending ? -1 : 1;
    this.#start = start;
    this.#rootAt = this.#findChild(root);
  }

  get value(): Uint8Array | null {
    return this.#rows!.valueAt(this.#rowAt);
  }

  settle(): boolean {
    while (this.#rows === null || !has(this.#rows, this.#rowAt)) {
      if (this.#rows !== null) this.#leaveRows();
      if (!has(this.#root, this.#rootAt)) return false;
      if (this.#index === null) {
        this.#index = this.#source.indexBlock(this.#part, this.#root, this.#rootAt);
        this.#indexAt = this.#findChild(this.#index);
      }
      const ahead = this.#direction * READ_AHEAD_FACTOR * this.#visitedBlocks;
      const rows = this.#source.rowBlock(this.#part, this.#index, this.#indexAt, ahead);
      const from = this.#start === null ? (this.#direction === 1 ? 0 : rows.count) : rows.findFrom(this.#start);
      this.#rows = rows;
      this.#rowAt = this.#direction === 1 ? from : from - 1;
    }
    this.key = this.#rows.keyAt(this.#rowAt);
    return true;
  }

  step(): void {
    this.#rowAt += this.#direction;
  }

  #leaveRows(): void {
    this.#rows = null;
    this.#start = null;
    this.#visitedBlocks++;
    this.#indexAt += this.#direction;
    if (has(this.#index!, this.#indexAt)) return;
    this.#index = null;
    this.#rootAt += this.#direction;
  }

  /** A parent has the last key of each child. Beyond all of them, an ascending walk is over, and a descending one begins at the last. */
  #findChild(parent: Block): number {
    if (this.#direction === 1) return this.#start === null ? 0 : parent.findFrom(this.#start);
    return Math.min(parent.count - 1, this.#start === null ? Infinity : parent.findFrom(this.#start));
  }
}

function has({ count }: Block, index: number): boolean {
  return index >= 0 && index < count;
}

/** Visits the rows of several cursors in order. Of rows with the same key, that of the first cursor counts. */
export class MergedCursor implements Cursor {
  key: Uint8Array = NO_KEY;
  readonly #direction: 1 | -1;
  #cursors: readonly Cursor[];
  /** The cursors at the present key, and after `step` those that must settle. */
  #front: Cursor[];
  /** The nearest key of all other cursors; null if there is none, and empty if it is unknown. */
  #nextKey: Uint8Array | null = NO_KEY;

  constructor(cursors: readonly Cursor[], descending: boolean) {
    this.#direction = descending ? -1 : 1;
    this.#cursors = cursors;
    this.#front = [...cursors];
  }

  get value(): Uint8Array | null {
    return this.#front[0]!.value;
  }

  settle(): boolean {
    this.#settleFront();
    const nextKey = this.#nextKey;
    // Most rows come in long runs from the oldest part. Within a run, one comparison replaces one for each cursor.
    const goesOn =
      this.#front.length === 1 &&
      nextKey !== NO_KEY &&
      (nextKey === null || this.#compare(this.#front[0]!.key, nextKey) < 0);
    if (!goesOn) this.#findFront();
    this.key = this.#front[0]?.key ?? NO_KEY;
    return this.#front.length > 0;
  }

  step(): void {
    for (const cursor of this.#front) cursor.step();
  }

  /** Settles all before it throws, so that their missing blocks are read at the same time. */
  #settleFront(): void {
    let thrown: { readonly error: unknown } | null = null;
    for (const cursor of this.#front) {
      try {
        if (cursor.settle()) continue;
        this.#cursors = this.#cursors.filter((each) => each !== cursor);
        this.#nextKey = NO_KEY;
      } catch (error) {
        thrown ??= { error };
      }
    }
    if (thrown !== null) throw thrown.error;
  }

  #findFront(): void {
    let front: Cursor[] = [];
    let nextKey: Uint8Array | null = null;
    for (const cursor of this.#cursors) {
      const order = front.length === 0 ? -1 : this.#compare(cursor.key, front[0]!.key);
      if (order === 0) front.push(cursor);
      else if (order < 0) [front, nextKey] = [[cursor], front[0]?.key ?? null];
      else if (nextKey === null || this.#compare(cursor.key, nextKey) < 0) nextKey = cursor.key;
    }
    this.#front = front;
    this.#nextKey = nextKey;
  }

  #compare(one: Uint8Array, other: Uint8Array): number {
    return this.#direction * compareBytes(one, other);
  }
}

/** Returns a cursor for each part that has the table. */
export function cursorsOf(
  source: BlockSource,
  parts: readonly Part[],
  table: string,
  start: Uint8Array | null = null,
  descending: boolean = false,
): Cursor[] {
  return parts.flatMap((part) => {
    const root = part.tables.get(table)?.root;
    return root === undefined ? [] : new PartCursor(source, part, root, start, descending);
  });
}
