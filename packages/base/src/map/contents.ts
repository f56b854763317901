/**
 * The packed entries of a `PersistentMap`: a copy-on-write B-tree of blocks (`blocks.ts`). With objects for each entry, a
 * large map would take over twice the memory, and each full garbage collection would have to mark millions of them.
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
import type { PackedValue } from "./values.ts";

export type PackedEntry = readonly [key: string, value: PackedValue];

/** Packed keys from `low` on, and below `high`. */
export interface PackedRange {
  readonly low: string;
  readonly high: string;
  readonly descending: boolean;
}

/** A packed key begins with its type, which is below this `high`. */
export const ALL_KEYS: PackedRange = { low: "", high: "\xff", descending: false };

/** A change copies its block, and a lookup scans it. */
const BLOCK_LENGTH_MAX = /* @__PURE__ */ new Knob("maps.blockLengthMax", 512);
/** A change copies the nodes on its path, and marks all their children as shared. */
const NODE_SIZE = 16;
/** What an entry takes besides its key and its encoded value. */
const ENTRY_WEIGHT = 16;
const BEFORE_FIRST_BLOCK = ["", ""] as const;

/** It must not change once a map has it. */
export class MapContents {
  size = 0;
  /** The rough size in bytes. */
  weight = 0;
  readonly #blocks: SortedMap<string, string>;

  constructor(blocks: SortedMap<string, string> = createSortedMap(compareKeys, NODE_SIZE)) {
    this.#blocks = blocks;
  }

  /** Takes constant time. */
  clone(): MapContents {
    const clone = new MapContents(this.#blocks.clone());
    clone.size = this.size;
    clone.weight = this.weight;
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
    if (cursor.find(key)) this.#count(key, cursor.value, -1);
    else cursor.findGap(key);
    if (value !== undefined) this.#count(key, value, 1);
    const entry = value === undefined ? "" : writeEntry(key, value);
    this.#store(fence, block.slice(0, cursor.start) + entry + block.slice(cursor.end));
  }

  /** Adds ascending entries whose keys are above all present ones. */
  append(entries: readonly PackedEntry[]): void {
    if (entries.length === 0) return;
    for (const [key, value] of entries) this.#count(key, value, 1);
    this.#store(copyText(entries[0]![0]), entries.map(([key, value]) => writeEntry(key, value)).join(""));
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

  #count(key: string, value: PackedValue, change: 1 | -1): void {
    this.size += change;
    this.weight += change * weighEntry(key, value);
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

export function weighEntry(key: string, value: PackedValue): number {
  return ENTRY_WEIGHT + key.length + (typeof value === "string" ? value.length : 0);
}
