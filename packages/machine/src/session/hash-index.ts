/**
 * A hash table from hashes to the addresses of records, with linear probing. Entries are never removed.
 *
 * A table that is three quarters full is replaced by one of twice the size. Each later addition copies a few slots of the
 * old table, and lookups ask both until all are copied. So no call takes longer because the index is large.
 *
 * Invariant: the size of the index depends only on the number of entries, not on their hashes.
 */

/** A slot has a hash and an address. */
const SLOT_WORDS = 2;
/** The address of a free slot. */
export const NO_ADDRESS = 0;
const SLOTS_MIN = 8;
const LOAD_MAX = 0.75;
/** With this many for each addition, the copy is complete long before the new table is full. */
const COPIED_SLOTS = 64;

export class HashIndex {
  #count = 0;
  #table: Int32Array = new Int32Array(SLOTS_MIN * SLOT_WORDS);
  /** The previous table, while it is being copied. */
  #old: Int32Array | null = null;
  #copiedWords = 0;

  get bytes(): number {
    return this.#table.byteLength + (this.#old?.byteLength ?? 0);
  }

  /** Returns an address with this hash that `isMatch` accepts, or `NO_ADDRESS`. */
  find(hash: number, isMatch: (address: number) => boolean): number {
    const address = findIn(this.#table, hash, isMatch);
    return address !== NO_ADDRESS || this.#old === null ? address : findIn(this.#old, hash, isMatch);
  }

  /** Both arguments are signed 32-bit integers. If no memory can be allocated, it throws and changes nothing. */
  add(hash: number, address: number): void {
    if (this.#count * SLOT_WORDS >= LOAD_MAX * this.#table.length) {
      const larger = new Int32Array(2 * this.#table.length);
      this.#old = this.#table;
      this.#copiedWords = 0;
      this.#table = larger;
    }
    if (this.#old !== null) this.#copySome(this.#old);
    insert(this.#table, hash, address);
    this.#count++;
  }

  #copySome(old: Int32Array): void {
    const end = Math.min(old.length, this.#copiedWords + COPIED_SLOTS * SLOT_WORDS);
    for (let at = this.#copiedWords; at < end; at += SLOT_WORDS) {
      if (old[at + 1] !== NO_ADDRESS) insert(this.#table, old[at]!, old[at + 1]!);
    }
    this.#copiedWords = end;
    if (end === old.length) this.#old = null;
  }
}

function findIn(table: Int32Array, hash: number, isMatch: (address: number) => boolean): number {
  const mask = table.length - 1;
  for (let at = Math.imul(hash, SLOT_WORDS) & mask; ; at = (at + SLOT_WORDS) & mask) {
    const address = table[at + 1]!;
    if (address === NO_ADDRESS || (table[at] === hash && isMatch(address))) return address;
  }
}

function insert(table: Int32Array, hash: number, address: number): void {
  const mask = table.length - 1;
  let at = Math.imul(hash, SLOT_WORDS) & mask;
  while (table[at + 1] !== NO_ADDRESS) at = (at + SLOT_WORDS) & mask;
  table[at] = hash;
  table[at + 1] = address;
}
