import { Knob } from "@quorate/base";
import { positionOf, POSITIONS } from "@quorate/ranges";
import type { RowTable } from "@quorate/machine";

/** The index is dropped after this many batches without a use. */
const IDLE_BATCHES_MAX = /* @__PURE__ */ new Knob("rooms.idleBatchesMax", 10_000);
/** One scan of rooms on disk lists about this many keys. All of them would take the memory that a move needs. */
const WINDOW_KEYS_MAX = /* @__PURE__ */ new Knob("rows.windowKeysMax", 60_000);

/** An index of rooms on disk takes memory that they need, so it also goes after this many sweeps without a use. */
const IDLE_SWEEPS_MAX = 20;
/** The memory of a key in the index. */
const KEY_BYTES = 70;

interface Positions {
  readonly from: number;
  end: number;
}

/** A pass over all keys, which lists those of some positions. */
interface Scan extends Positions {
  /** It has seen the keys up to this one. */
  lastKey: string;
  /** The first scan also counts the keys at each position. */
  readonly isFirst: boolean;
  listed: number;
}

interface Index {
  readonly counts: Uint32Array;
  /** The positions whose keys are all in `keys`. */
  readonly windows: Positions[];
  readonly keys: Map<number, string[]>;
  size: number;
  scan: Scan | null;
}

/** What a {@link PositionIndex} needs from its rooms. */
export interface IndexedKeys {
  /** Yields the keys in order. If it throws, the next use continues where it stopped. */
  keysAfter(key: string): Iterable<string>;
  rows(): Pick<RowTable, "isWhole" | "noteProgress" | "readAhead">;
}

/**
 * Finds the keys at a position. Only moves need that, so the index exists only for a while after each use. Of rooms on
 * disk, it lists one window of positions at a time. The move empties that, and then asks for the next.
 */
export class PositionIndex {
  /** Such keys are only counted, because one position may have millions of them. */
  isUnlisted: (key: string) => boolean = () => false;
  readonly #source: IndexedKeys;
  #index: Index | null = null;
  #idleBatches = 0;
  #idleSweeps = 0;

  constructor(source: IndexedKeys) {
    this.#source = source;
  }

  get bytes(): number {
    return (this.#index?.size ?? 0) * KEY_BYTES;
  }

  countAt(position: number): number {
    return this.#use(0, 0).counts[position]!;
  }

  /** In no particular order. */
  keysAt(position: number): readonly string[] | undefined {
    const index = this.#use(position, POSITIONS);
    if (index.counts[position] === 0) return undefined;
    if (!index.keys.has(position) && !index.windows.some((window) => contains(window, position))) {
      const end = Math.min(POSITIONS, ...index.windows.flatMap(({ from }) => (from > position ? from : [])));
      index.scan = { from: position, end, lastKey: "", isFirst: false, listed: 0 };
      this.#finishScan(index, index.scan);
    }
    return index.keys.get(position);
  }

  add(key: string): void {
    const index = this.#index;
    if (index === null) return;
    const position = positionOf(key);
    if (isCounted(index, key)) index.counts[position]!++;
    if (isListed(index, key, position) && !this.isUnlisted(key)) list(index, key, position);
  }

  delete(key: string): void {
    const index = this.#index;
    if (index === null) return;
    const position = positionOf(key);
    if (isCounted(index, key)) index.counts[position]!--;
    if (!isListed(index, key, position) || this.isUnlisted(key)) return;
    index.size--;
    const keys = index.keys.get(position)!;
    if (keys.length === 1) index.keys.delete(position);
    else keys.splice(keys.indexOf(key), 1);
  }

  endBatch(): void {
    if (this.#index !== null && ++this.#idleBatches > IDLE_BATCHES_MAX.value) this.#index = null;
  }

  sweep(): void {
    if (++this.#idleSweeps > IDLE_SWEEPS_MAX) this.#index = null;
  }

  /** Returns the index without a scan under way. A new one lists positions from `from` on. */
  #use(from: number, end: number): Index {
    this.#idleBatches = this.#idleSweeps = 0;
    const index = (this.#index ??= {
      counts: new Uint32Array(POSITIONS),
      windows: [],
      keys: new Map(),
      size: 0,
      scan: { from, end, lastKey: "", isFirst: true, listed: 0 },
    });
    if (index.scan !== null) this.#finishScan(index, index.scan);
    return index;
  }

  #finishScan(index: Index, scan: Scan): void {
    const [rows, firstKey] = [this.#source.rows(), scan.lastKey];
    const listedMax = rows.isWhole ? Infinity : WINDOW_KEYS_MAX.value;
    try {
      for (const key of this.#source.keysAfter(firstKey)) visit(index, scan, key, this.isUnlisted(key), listedMax);
    } catch (thrown) {
      if (scan.lastKey !== firstKey) rows.noteProgress();
      rows.readAhead(scan.lastKey);
      throw thrown;
    }
    index.windows.push({ from: scan.from, end: scan.end });
    index.scan = null;
  }
}

/** The window shrinks from its end while it has too many keys. */
function visit(index: Index, scan: Scan, key: string, isUnlisted: boolean, listedMax: number): void {
  const position = positionOf(key);
  scan.lastKey = key;
  if (scan.isFirst) index.counts[position]!++;
  if (isUnlisted || !contains(scan, position)) return;
  list(index, key, position);
  scan.listed++;
  while (scan.listed > listedMax && scan.end > scan.from + 1) scan.listed -= unlist(index, --scan.end);
}

function isCounted({ scan }: Index, key: string): boolean {
  return scan === null || !scan.isFirst || key <= scan.lastKey;
}

function isListed({ scan, windows }: Index, key: string, position: number): boolean {
  if (scan !== null && contains(scan, position)) return key <= scan.lastKey;
  return windows.some((window) => contains(window, position));
}

function list(index: Index, key: string, position: number): void {
  index.size++;
  const keys = index.keys.get(position);
  if (keys === undefined) index.keys.set(position, [key]);
  else keys.push(key);
}

/** Returns how many keys it has removed. */
function unlist(index: Index, position: number): number {
  const count = index.keys.get(position)?.length ?? 0;
  index.keys.delete(position);
  index.size -= count;
  return count;
}

function contains({ from, end }: Positions, position: number): boolean {
  return from <= position && position < end;
}
