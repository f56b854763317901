import type { Block } from "../format/block.ts";

/** The objects around the bytes of a block. */
const ENTRY_BYTES = 300;

interface Entry {
  readonly id: number;
  readonly block: Block;
  older: Entry;
  newer: Entry;
}

/** Keeps blocks by their ids, within a number of bytes. The one that was used least recently goes first. */
export class BlockCache {
  bytes = 0;
  #bytesMax = 0;
  readonly #entries = new Map<number, Entry>();
  /** Closes the ring of the entries: the oldest one is `newer` than this. */
  readonly #seam = {} as Entry;

  constructor() {
    this.#seam.older = this.#seam.newer = this.#seam;
  }

  limitTo(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    while (this.bytes > bytesMax) this.#delete(this.#seam.newer);
  }

  get(id: number): Block | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined) return undefined;
    unlink(entry);
    this.#link(entry);
    return entry.block;
  }

  add(id: number, block: Block): void {
    if (this.#entries.has(id)) return;
    const entry = { id, block, older: this.#seam, newer: this.#seam };
    this.#entries.set(id, entry);
    this.#link(entry);
    this.bytes += block.bytes.length + ENTRY_BYTES;
    this.limitTo(this.#bytesMax);
  }

  /** Drops the blocks with ids from `from` up to `end`. */
  drop(from: number, end: number): void {
    for (const entry of this.#entries.values()) if (from <= entry.id && entry.id < end) this.#delete(entry);
  }

  #link(entry: Entry): void {
    entry.older = this.#seam.older;
    entry.newer = this.#seam;
    entry.older.newer = this.#seam.older = entry;
  }

  #delete(entry: Entry): void {
    unlink(entry);
    this.#entries.delete(entry.id);
    this.bytes -= entry.block.bytes.length + ENTRY_BYTES;
  }
}

function unlink({ older, newer }: Entry): void {
  older.newer = newer;
  newer.older = older;
}
