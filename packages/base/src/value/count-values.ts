/**
 * Counts the values in CBOR without creating them. One byte can become an object of 200 bytes, so a limit on bytes does
 * not protect the heap of a node.
 *
 * A value that takes more memory than a short string counts several times. Then no message within `VALUES_MAX` takes
 * more than about 50 MB when it is decoded.
 *
 * Invariants:
 * - The count ends only at bytes that both decoders refuse. So it includes whatever they would create until then.
 * - Only requests are counted. The decoders have no such limit, because stored data must stay readable.
 * - Replicas refuse records by this count (the log rule `limitsRecordValues`), so the weights must never change.
 */
import { QuorateError } from "../errors.ts";
import { ARRAY, BYTES, EXPLICIT_MAP_TAG, MAP, PERSISTENT_MAP_TAG, TAG, TEXT, VALUE_DEPTH_MAX } from "./cbor-types.ts";

/** The most values in one request. */
export const VALUES_MAX = 1_048_576;
/** No byte counts more than 64 times, so a message of this size is within `VALUES_MAX`. */
export const UNCOUNTED_BYTES_MAX = 16_384;

/** For an array or a plain object, without its entries. */
const CONTAINER_WEIGHT = 2;
/** For a typed array, `Map`, `Set`, `Date` or long bigint, without its entries. */
const INSTANCE_WEIGHT = 8;
const STATE_PRIMITIVE_WEIGHT = 1 / 4;

/**
 * V8 keeps the integer keys of an object in an array, unless that would get a gap of `gapMax`, or be sparse and longer
 * than `lengthMax`. So `{ 1000: 0 }` takes 12 KB.
 */
const SPARSE = { gapMax: 1_024, lengthMax: 5_000, digitsMax: 4, slotsPerValue: 5 };
const DIGIT_ZERO = 0x30;
/** The size of a number in the pages of a `PersistentMap` (see `map/blocks.ts`). */
const PAGE_NUMBER_BYTES = 8;

/** Returns the weighted number of values in the first item of `bytes`. Other encodings than CBOR count next to nothing. */
export function countValues(bytes: Uint8Array): number {
  return new Counter(bytes, false).countFirst();
}

/**
 * Like `countValues`, but closer to the memory that a state keeps: primitives count less, and of a `PersistentMap`,
 * which stays packed, only the largest entry counts.
 */
export function countStateValues(bytes: Uint8Array): number {
  return Math.ceil(new Counter(bytes, true).countFirst());
}

/** @param what - the subject of the message. */
export function tooManyValues(what: string, values: number): QuorateError {
  const message =
    `${what} has ${values} values, and the limit is ${VALUES_MAX}. An array or object counts as ${CONTAINER_WEIGHT} besides its entries, and a typed array, ` +
    `Map, Set or Date as ${INSTANCE_WEIGHT}. Split it, or put its data into one typed array or string.`;
  return new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { values, valuesMax: VALUES_MAX } });
}

class Counter {
  #count = 0;
  readonly #bytes: Uint8Array;
  readonly #isState: boolean;
  readonly #primitiveWeight: number;
  #position = 0;
  #end: number;
  /** The number in the last head, for example the length of a text. */
  #argument = 0;
  #isInPages = false;

  constructor(bytes: Uint8Array, isState: boolean) {
    this.#bytes = bytes;
    this.#end = bytes.length;
    this.#isState = isState;
    this.#primitiveWeight = isState ? STATE_PRIMITIVE_WEIGHT : 1;
  }

  countFirst(): number {
    this.#addItem(0, 0);
    return this.#count;
  }

  /**
   * Returns false if the item is malformed.
   *
   * @param tag - the one before the item, which has been counted in its place; 0 if there is none.
   */
  #addItem(depth: number, tag: number): boolean {
    const major = this.#readHead();
    if (major === null) return false;
    const argument = this.#argument;
    const isContainer = major === ARRAY || major === MAP;
    if (major === TAG || (major === BYTES && tag === 0)) this.#count += INSTANCE_WEIGHT;
    else if (tag === 0) this.#count += isContainer ? CONTAINER_WEIGHT : this.#primitiveWeight;
    if (major === TAG) return tag === 0 && argument !== 0 && this.#addItem(depth, argument);
    if (!isContainer && major !== BYTES && major !== TEXT) return true;
    if (argument > this.#end - this.#position) return false;
    if (isContainer) return depth < VALUE_DEPTH_MAX && this.#addEntries(major, argument, depth + 1, tag);
    const end = this.#position + argument;
    // A map within a map is refused before its pages are read.
    if (tag === PERSISTENT_MAP_TAG && !this.#isInPages) this.#addPages(end);
    this.#position = end;
    return true;
  }

  #addEntries(major: number, size: number, depth: number, tag: number): boolean {
    let slots = 0;
    for (let left = size; left > 0; left--) {
      if (major === MAP) {
        const index = tag === EXPLICIT_MAP_TAG ? -1 : this.#peekIndex();
        if (index >= slots && index < slots + SPARSE.gapMax) slots = index + (index >> 1) + 1;
        if (!this.#addItem(depth, 0)) return false;
      }
      if (!this.#addItem(depth, 0)) return false;
    }
    this.#count += Math.floor(Math.min(slots, SPARSE.lengthMax) / SPARSE.slotsPerValue);
    return true;
  }

  /** Returns the integer that the next key spells; −1 if it is no small one. */
  #peekIndex(): number {
    const start = this.#position;
    const length = this.#readHead() === TEXT ? this.#argument : 0;
    let index = length === 0 || length > SPARSE.digitsMax ? -1 : 0;
    for (let at = 0; at < length && index >= 0; at++) {
      const digit = (this.#bytes[this.#position + at] ?? 0) - DIGIT_ZERO;
      index = digit >= 0 && digit <= 9 ? index * 10 + digit : -1;
    }
    this.#position = start;
    return index;
  }

  /** Counts the entries of a `PersistentMap`. Each value is decoded on its own, when the map arrives. */
  #addPages(pagesEnd: number): void {
    const outerEnd = this.#end;
    const countBefore = this.#count;
    let largest = 0;
    this.#isInPages = true;
    while (this.#position < pagesEnd) {
      const countBeforeEntry = this.#count;
      const keyBytes = this.#readPageLength();
      const valueBytes = this.#readPageLength();
      this.#count += this.#primitiveWeight;
      this.#position += keyBytes;
      this.#end = Math.min(pagesEnd, this.#position + (valueBytes || PAGE_NUMBER_BYTES));
      if (valueBytes > 0) this.#addItem(0, 0);
      this.#position = this.#end;
      largest = Math.max(largest, this.#count - countBeforeEntry);
    }
    if (this.#isState) this.#count = countBefore + largest;
    this.#isInPages = false;
    this.#end = outerEnd;
  }

  #readPageLength(): number {
    let length = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#bytes[this.#position++] ?? 0;
      length |= (byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return length;
  }

  /** Returns the major type; null at the end of the bytes, and for an indefinite length. */
  #readHead(): number | null {
    if (this.#position >= this.#end) return null;
    const first = this.#bytes[this.#position++]!;
    const info = first & 0x1f;
    if (info > 27) return null;
    this.#argument = info < 24 ? info : 0;
    for (let left = info < 24 ? 0 : 1 << (info - 24); left > 0; left--)
      this.#argument = this.#argument * 0x100 + (this.#bytes[this.#position++] ?? 0);
    return first >>> 5;
  }
}
