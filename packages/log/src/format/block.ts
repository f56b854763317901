/** A sorted list of rows. `FORMAT.md` has the bytes. */
import { must } from "@quorate/paxos";

const OFFSET_BYTES = 4;

export function compareBytes(one: Uint8Array, other: Uint8Array): number {
  return compareAt(one, 0, one.length, other);
}

function compareAt(bytes: Uint8Array, from: number, length: number, other: Uint8Array): number {
  const shared = Math.min(length, other.length);
  for (let index = 0; index < shared; index++) {
    const difference = bytes[from + index]! - other[index]!;
    if (difference !== 0) return difference;
  }
  return length - other.length;
}

export function readUint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

/** Reads rows in place. The checksum of the bytes must have been checked. */
export class Block {
  readonly bytes: Uint8Array;
  readonly count: number;
  readonly #offsetsFrom: number;
  /** The row that `#enter` has found. */
  #keyFrom = 0;
  #keyEnd = 0;
  #isDeleted = false;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.count = readUint32(bytes, bytes.length - OFFSET_BYTES);
    this.#offsetsFrom = bytes.length - OFFSET_BYTES * (this.count + 1);
  }

  keyAt(index: number): Uint8Array {
    this.#enter(index);
    return this.bytes.subarray(this.#keyFrom, this.#keyEnd);
  }

  /** Null if the row records a deletion. */
  valueAt(index: number): Uint8Array | null {
    this.#enter(index);
    if (this.#isDeleted) return null;
    return this.bytes.subarray(this.#keyEnd, index + 1 < this.count ? this.#offsetOf(index + 1) : this.#offsetsFrom);
  }

  compareKeyAt(index: number, key: Uint8Array): number {
    this.#enter(index);
    return compareAt(this.bytes, this.#keyFrom, this.#keyEnd - this.#keyFrom, key);
  }

  /** Returns the first row whose key is not below `key`; `count` if there is none. */
  findFrom(key: Uint8Array): number {
    let low = 0;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.compareKeyAt(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #offsetOf(index: number): number {
    return readUint32(this.bytes, this.#offsetsFrom + OFFSET_BYTES * index);
  }

  #enter(index: number): void {
    let at = this.#offsetOf(index);
    let mark = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = this.bytes[at++]!;
      mark |= (byte & 0x7f) << shift;
    }
    this.#keyFrom = at;
    this.#keyEnd = at + (mark >>> 1);
    this.#isDeleted = (mark & 1) === 1;
  }
}

/** Collects rows in ascending order of their keys. */
export class BlockWriter {
  #bytes = new Uint8Array(1_024);
  #length = 0;
  #offsets: number[] = [];
  #lastKeyFrom = 0;
  #lastKeyEnd = 0;

  get count(): number {
    return this.#offsets.length;
  }

  /** The size that the block would have now. */
  get bytes(): number {
    return this.#length + OFFSET_BYTES * (this.count + 1);
  }

  /** A view, which is valid until the next `add`. */
  get lastKey(): Uint8Array {
    return this.#bytes.subarray(this.#lastKeyFrom, this.#lastKeyEnd);
  }

  /** @param value - null records a deletion. */
  add(key: Uint8Array, value: Uint8Array | null): void {
    // `take` leaves the last key in place, so this holds across blocks too.
    const order = compareAt(this.#bytes, this.#lastKeyFrom, this.#lastKeyEnd - this.#lastKeyFrom, key);
    must(order < 0 || this.#lastKeyEnd === 0, "rows are written in ascending order of their keys");
    const needed = this.#length + 5 + key.length + (value?.length ?? 0);
    if (needed > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    const bytes = this.#bytes;
    let at = this.#length;
    this.#offsets.push(at);
    let mark = 2 * key.length + (value === null ? 1 : 0);
    for (; mark >= 0x80; mark >>>= 7) bytes[at++] = (mark & 0x7f) | 0x80;
    bytes[at++] = mark;
    bytes.set(key, at);
    this.#lastKeyFrom = at;
    this.#lastKeyEnd = at += key.length;
    if (value !== null) bytes.set(value, at);
    this.#length = at + (value?.length ?? 0);
  }

  /** Returns the block, and begins the next one. */
  take(): Uint8Array {
    const block = new Uint8Array(this.bytes);
    block.set(this.#bytes.subarray(0, this.#length));
    let at = this.#length - OFFSET_BYTES;
    for (const offset of this.#offsets) writeUint32(block, (at += OFFSET_BYTES), offset);
    writeUint32(block, at + OFFSET_BYTES, this.count);
    this.#length = 0;
    this.#offsets = [];
    return block;
  }
}
