/**
 * The packed entries of a `PersistentMap`: a copy-on-write B-tree of blocks (`blocks.ts`). With objects for each entry, a
 * large map would take nearly twice the memory, and each full garbage collection would have to mark millions of them.
 *
 * Invariants:
 * - The tree has each block under a fence: a key that is at most its first key, and above all keys of earlier blocks.
 * - No block is empty, and only one with a single entry is longer than the limit.
 * - Where blocks end depends on the history of the map. So nothing that leaves this file may depend on it.
 */
import { Knob } from "../knobs.ts";
import { compareKeys, createSortedMap, type SortedMap } from "../sorted/sorted-map.ts";
import { type AnyMap, MAP_CONTENTS } from "../value/map-brand.ts";
import { BlockCursor, copyText, writeEntry } from "./blocks.ts";
import { packBytes, unpackBytes } from "./byte-strings.ts";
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

/** A change copies its block, and a lookup scans it. */
const BLOCK_LENGTH_MAX = /* @__PURE__ */ new Knob("maps.blockLengthMax", 512);
/** A page ends with the entry that reaches this length. Audits compare the bytes, so another number needs a new log version. */
const PAGE_BYTES = /* @__PURE__ */ new Knob("maps.pageBytes", 16 << 10);
const BEFORE_FIRST_BLOCK = ["", ""] as const;

/** It must not change once a map has it. */
export class MapContents {
  size = 0;
  /** The length of all blocks. */
  bytes = 0;
  readonly #blocks: SortedMap<string, string>;

  constructor(blocks: SortedMap<string, string> = createSortedMap(compareKeys)) {
    this.#blocks = blocks;
  }

  /** Takes constant time. */
  clone(): MapContents {
    const clone = new MapContents(this.#blocks.clone());
    clone.size = this.size;
    clone.bytes = this.bytes;
    return clone;
  }

  get(key: string): PackedValue | undefined {
    const cursor = new BlockCursor(this.#findBlock(key)[1]);
    return cursor.find(key) ? cursor.value : undefined;
  }

  /** @param value - undefined deletes the key. */
  set(key: string, value: PackedValue | undefined): void {
    const [fence, block] = this.#findBlock(key);
    const cursor = new BlockCursor(block);
    if (cursor.find(key)) this.size--;
    else cursor.findGap(key);
    if (value !== undefined) this.size++;
    const entry = value === undefined ? "" : writeEntry(key, value);
    this.bytes += entry.length - (cursor.end - cursor.start);
    this.#store(fence, block.slice(0, cursor.start) + entry + block.slice(cursor.end));
  }

  /** Yields the bytes of all entries in pages, whose ends depend on the entries alone. It copies blocks, and encodes nothing. */
  *writePages(): Generator<Uint8Array, void> {
    const pageBytes = PAGE_BYTES.value;
    let parts: string[] = [];
    let length = 0;
    for (let rest of this.#blocks.values()) {
      while (length + rest.length >= pageBytes) {
        const cursor = new BlockCursor(rest);
        while (length + cursor.end < pageBytes) cursor.next();
        yield unpackBytes([...parts, rest.slice(0, cursor.end)].join(""));
        rest = rest.slice(cursor.end);
        parts = [];
        length = 0;
      }
      parts.push(rest);
      length += rest.length;
    }
    if (length > 0) yield unpackBytes(parts.join(""));
  }

  /**
   * Adds the entries of one or more pages. It does not unpack their keys and values.
   *
   * @throws TypeError if an entry is cut, or its key is not above all earlier ones.
   */
  appendPages(pages: Uint8Array): void {
    const run = packBytes(pages);
    let firstKey: string | null = null;
    let lastKey = this.read({ ...ALL_KEYS, descending: true }).next().value?.[0] ?? ALL_KEYS.low;
    for (const cursor = new BlockCursor(run); cursor.next(); this.size++) {
      const { key } = cursor;
      if (key <= lastKey) throw outOfOrder();
      firstKey ??= key;
      lastKey = key;
    }
    if (lastKey >= ALL_KEYS.high) throw outOfOrder();
    this.bytes += run.length;
    if (firstKey !== null) this.#store(copyText(firstKey), run);
  }

  *read({ low, high, descending }: PackedRange = ALL_KEYS): Generator<PackedEntry, undefined> {
    const blocks = descending ? this.#blocks.entriesReversed(high) : this.#blocks.entries(this.#findBlock(low)[0]);
    for (const [, block] of blocks) {
      const entries: PackedEntry[] = [];
      for (const cursor = new BlockCursor(block); cursor.next();) entries.push([cursor.key, cursor.value]);
      for (const entry of descending ? entries.reverse() : entries) {
        const isBelow = entry[0] < low;
        const isAbove = entry[0] >= high;
        if (descending ? isBelow : isAbove) return;
        if (!isBelow && !isAbove) yield entry;
      }
    }
  }

  #findBlock(key: string): readonly [fence: string, block: string] {
    return this.#blocks.getPairOrNextLower(key) ?? BEFORE_FIRST_BLOCK;
  }

  /** Stores a run of entries. If it is too long for one block, it becomes several of about one length. */
  #store(firstFence: string, run: string): void {
    const lengthMax = BLOCK_LENGTH_MAX.value;
    let fence = firstFence;
    let start = 0;
    if (run.length > lengthMax) {
      const evenLength = run.length / Math.ceil(run.length / lengthMax);
      for (const cursor = new BlockCursor(run); cursor.next();) {
        const fits = cursor.start - start < evenLength && cursor.end - start <= lengthMax;
        if (fits || cursor.start === start) continue;
        this.#blocks.set(fence, copyText(run.slice(start, cursor.start)));
        fence = copyText(cursor.key);
        start = cursor.start;
      }
    }
    if (run === "") this.#blocks.delete(fence);
    else this.#blocks.set(fence, copyText(run.slice(start)));
  }
}

export function contentsOf(map: AnyMap): MapContents {
  return map[MAP_CONTENTS]() as MapContents;
}

function outOfOrder(): TypeError {
  return new TypeError("Cannot decode a PersistentMap: its keys are out of order.");
}
