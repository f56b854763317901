/**
 * A generation whose calls are records in append-only pages, with a hash index of their keys (rule 70).
 *
 * The pages are also the stored form, so an image shares them and encodes nothing. A restore keeps the pages that it gets,
 * and builds the index from them. `packages/log/FORMAT.md` has the layout of a record.
 *
 * Invariants:
 * - Written bytes never change, so an image stays valid whatever happens to the generation.
 * - Where a page ends depends on the records alone, and not on the capacity of its buffer. A restored replica has other buffers.
 * - No result and no page depends on the hash: a lookup compares the machine and the whole key.
 * - A record counts only once it is complete and in the index. If `add` throws, lookups and images are as before.
 */
import { Knob } from "@quorate/base";
import { decodeText, type IdempotentCall } from "../contract/idempotent-call.ts";
import type { Generation, MachineName, StoredCall } from "./generation.ts";
import { halfSipHash } from "./half-sip-hash.ts";
import { HashIndex, NO_ADDRESS } from "./hash-index.ts";

/** An address has the number of its page, from 1, and then this many bits for the offset of the record. */
const OFFSET_BITS = 16;
const OFFSET_MAX = (1 << OFFSET_BITS) - 1;
/** Only a page with a single record is longer. Audits compare the pages, so other numbers here need a new log version. */
const PAGE_BYTES = /* @__PURE__ */ new Knob("keys.pageBytes", OFFSET_MAX + 1);
/** Addresses can name no more pages. */
const PAGES_MAX = /* @__PURE__ */ new Knob("keys.pagesMax", 2 ** (32 - OFFSET_BITS) - 1);
/** A complete page moves to a buffer of its own size if it fills less than this share of its buffer. */
const FILLED_SHARE_MIN = 7 / 8;

/** The offsets of the fields in the head of a record. The machine, the key, the checksum and the outcome follow it. */
const MACHINE_LENGTH_AT = 0;
const CHECKSUM_LENGTH_AT = 1;
const KEY_LENGTH_AT = 2;
const OUTCOME_LENGTH_AT = 4;
const DUE_AT = 8;
const HEAD_BYTES = 12;

const EMPTY: Uint8Array = new Uint8Array(0);

export class PagedGeneration implements Generation {
  readonly firstDueMs: number;
  lastDueMs: number;
  bytes = 0;
  readonly #seed: number;
  readonly #index = new HashIndex();
  /** The pages that are complete, each cut to its length. */
  readonly #pages: Uint8Array[] = [];
  /** The size of their buffers. */
  #pagesCapacity = 0;
  /** The buffer of the last page, which has `#used` bytes. */
  #last = EMPTY;
  #used = 0;

  /** @param seed - that of the hashes that `find` and `add` get. */
  constructor(firstDueMs: number, lastDueMs: number, seed: number) {
    this.firstDueMs = firstDueMs;
    this.lastDueMs = lastDueMs;
    this.#seed = seed;
  }

  get bufferBytes(): number {
    return this.#pagesCapacity + this.#last.length + this.#index.bytes;
  }

  get isFull(): boolean {
    return this.#pages.length + 1 >= PAGES_MAX.value;
  }

  find(machine: MachineName, call: IdempotentCall, hash: number): StoredCall | undefined {
    const address = this.#index.find(hash, (each) => hasKey(this.#pageOf(each), each & OFFSET_MAX, machine, call));
    if (address === NO_ADDRESS) return undefined;
    const page = this.#pageOf(address);
    const at = address & OFFSET_MAX;
    const checksumFrom = keyEndOf(page, at);
    const outcomeFrom = checksumFrom + page[at + CHECKSUM_LENGTH_AT]!;
    return [
      this.firstDueMs + readUint32(page, at + DUE_AT),
      decodeText(page, checksumFrom, outcomeFrom),
      page.subarray(outcomeFrom, recordEndOf(page, at)),
    ];
  }

  add({ utf8 }: MachineName, call: IdempotentCall, hash: number, dueMs: number, outcome: Uint8Array): void {
    const { bytes, keyFrom, keyEnd, checksumFrom, checksumEnd } = call;
    const keyLength = keyEnd - keyFrom;
    const checksumLength = checksumEnd - checksumFrom;
    const length = HEAD_BYTES + utf8.length + keyLength + checksumLength + outcome.length;
    this.#reserve(length);
    const page = this.#last;
    const at = this.#used;
    page[at + MACHINE_LENGTH_AT] = utf8.length;
    page[at + CHECKSUM_LENGTH_AT] = checksumLength;
    page[at + KEY_LENGTH_AT] = keyLength;
    page[at + KEY_LENGTH_AT + 1] = keyLength >>> 8;
    writeUint32(page, at + OUTCOME_LENGTH_AT, outcome.length);
    writeUint32(page, at + DUE_AT, dueMs - this.firstDueMs);
    let end = copy(utf8, 0, utf8.length, page, at + HEAD_BYTES);
    end = copy(bytes, keyFrom, keyEnd, page, end);
    end = copy(bytes, checksumFrom, checksumEnd, page, end);
    page.set(outcome, end);
    this.#accept(hash, length);
  }

  freeze(): Iterable<Uint8Array> {
    return listPages(this.#pages, this.#pages.length, this.#last.subarray(0, this.#used));
  }

  restorePage(page: Uint8Array): void {
    if (this.#used > 0 && this.isFull) throw new TypeError("Cannot decode idempotency keys: there are too many pages.");
    this.#beginPage(page);
    while (this.#used < page.length) {
      const at = this.#used;
      const end = at + HEAD_BYTES > page.length ? Infinity : recordEndOf(page, at);
      if (end > page.length || at > OFFSET_MAX)
        throw new TypeError("Cannot decode idempotency keys: a record does not fit into its page.");
      this.#accept(halfSipHash(this.#seed, page, keyFromOf(page, at), keyEndOf(page, at)), end - at);
    }
  }

  #pageOf(address: number): Uint8Array {
    const index = (address >>> OFFSET_BITS) - 1;
    return index < this.#pages.length ? this.#pages[index]! : this.#last;
  }

  /** Makes the record that begins at `#used` part of the generation. */
  #accept(hash: number, length: number): void {
    this.#index.add(hash, ((this.#pages.length + 1) << OFFSET_BITS) | this.#used);
    this.#used += length;
    this.bytes += length;
  }

  /** Makes sure that the last page can take a record of `length` bytes. */
  #reserve(length: number): void {
    const pageBytes = PAGE_BYTES.value;
    const needed = this.#used + length;
    if (this.#used > 0 && needed > pageBytes) this.#beginPage(new Uint8Array(Math.max(length, pageBytes)));
    else if (needed > this.#last.length) {
      // The first page of a generation begins small, and a restored one has no spare capacity. Images keep the old buffer.
      const larger = new Uint8Array(Math.max(needed, Math.min(2 * needed, pageBytes)));
      larger.set(this.#last.subarray(0, this.#used));
      this.#last = larger;
    }
  }

  #beginPage(buffer: Uint8Array): void {
    if (this.#used > 0) {
      const isFilled = this.#used >= FILLED_SHARE_MIN * this.#last.length;
      this.#pages.push(isFilled ? this.#last.subarray(0, this.#used) : this.#last.slice(0, this.#used));
      this.#pagesCapacity += isFilled ? this.#last.length : this.#used;
    }
    this.#last = buffer;
    this.#used = 0;
  }
}

function* listPages(complete: readonly Uint8Array[], count: number, last: Uint8Array): Generator<Uint8Array, void> {
  for (let index = 0; index < count; index++) yield complete[index]!;
  if (last.length > 0) yield last;
}

function keyFromOf(page: Uint8Array, at: number): number {
  return at + HEAD_BYTES + page[at + MACHINE_LENGTH_AT]!;
}

function keyEndOf(page: Uint8Array, at: number): number {
  return keyFromOf(page, at) + (page[at + KEY_LENGTH_AT]! | (page[at + KEY_LENGTH_AT + 1]! << 8));
}

function recordEndOf(page: Uint8Array, at: number): number {
  return keyEndOf(page, at) + page[at + CHECKSUM_LENGTH_AT]! + readUint32(page, at + OUTCOME_LENGTH_AT);
}

function hasKey(page: Uint8Array, at: number, { utf8 }: MachineName, call: IdempotentCall): boolean {
  const keyFrom = keyFromOf(page, at);
  return (
    areEqual(page, at + HEAD_BYTES, keyFrom, utf8, 0, utf8.length) &&
    areEqual(page, keyFrom, keyEndOf(page, at), call.bytes, call.keyFrom, call.keyEnd)
  );
}

function areEqual(
  one: Uint8Array,
  from: number,
  end: number,
  other: Uint8Array,
  otherFrom: number,
  otherEnd: number,
): boolean {
  if (end - from !== otherEnd - otherFrom) return false;
  for (let index = 0; from + index < end; index++) if (one[from + index] !== other[otherFrom + index]) return false;
  return true;
}

/** Returns the end of the copy. For these few bytes, a loop is faster than a view. */
function copy(source: Uint8Array, from: number, end: number, target: Uint8Array, at: number): number {
  for (let index = 0; from + index < end; index++) target[at + index] = source[from + index]!;
  return at + end - from;
}

function readUint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  for (let index = 0; index < 4; index++) bytes[at + index] = value >>> (8 * index);
}
