import { compareKeys, createSortedMap, Knob, type SortedMap } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import { must } from "../invariants.ts";
import { DeadSpans } from "./dead-spans.ts";
import { countRow, encodeRowKey, noRows, type RowTotals } from "./row-bytes.ts";
import type { FrozenRows, FrozenTable, Row, RowFiles, RowOrTombstone } from "./stored-rows.ts";

/** The memory of an entry in the map of changed keys. */
const MARK_BYTES = 40;
/** `markSaved` takes about this many bytes of rows at a time. */
const MARKED_BYTES = 64 << 10;
/** A query ends its page after about this many bytes of rows, if it may have to read them. */
const PAGE_BYTES = 2 << 20;
/** A shorter run of deleted rows, if they are also small, is cheaper to walk over than to remember. */
const DEAD_ROWS_MIN = /* @__PURE__ */ new Knob("rows.deadRowsMin", 16);
const DEAD_BYTES_MIN = 8 << 10;

/** The maps in which a machine keeps the rows of one table. */
export interface RowMemory {
  /** An estimate of the memory that they take. */
  bytes(): number;
  /** The part of `bytes` that is allocated, but holds no row. The default is none. */
  unusedBytes?(): number;
  /** The memory of an index that also has rows which are not in the maps. The default is none. */
  indexBytes?(): number;
  /** What a row takes in them besides its key and value. */
  readonly overheadBytes: number;
  keys(): SortedMap<string, unknown>;
  /** Returns a view, which is valid until the next call or step. Equal rows must give equal bytes. */
  encode(key: string): Uint8Array | undefined;
  freeze(): FrozenRows;
  /** Adds a row that the table has, without changing any counter or other table. Copies what it keeps. */
  load(key: string, value: Uint8Array): void;
  /** The reverse of `load`. Returns false if the row must stay, or was used since the last call. */
  evict(key: string): boolean;
  /** How many rows must stay. The default is none. */
  pinnedCount?(): number;
}

/**
 * Knows which rows of a table are in memory, and which have changed since its files were written. A key is looked up in
 * memory first. If it is not there and has changed, it was deleted. Otherwise the files decide.
 *
 * Nothing here is replicated, and nothing here may affect a result.
 */
export class RowTable {
  /** Set by the log, once images of the machine must leave the rows out. Empty before. */
  name = "";
  readonly memory: RowMemory;
  /** The number of calls of `noteChange`. */
  changeCount = 0;
  /** Whether a move has imported a slice since the last capture. */
  hasImported = false;
  #files: RowFiles | null = null;
  /** The epoch of the last change of each key. Null stands for all rows, so a table without checkpoints pays nothing. */
  #changed: SortedMap<string, number> | null = null;
  /** The totals of the rows that are not in `#changed`. */
  #unchanged: RowTotals = noRows();
  /** Each checkpoint ends an epoch. The files have the changes up to `#savedEpoch`. */
  #epoch = 1;
  #savedEpoch = 0;
  /** Where `markSaved` continues; null if it has nothing to do. */
  #markFrom: string | null = null;
  /** Memory has all rows below this key; null if it has all. */
  #loadedTo: string | null = null;
  #evictFrom = "";
  #deadSpans: DeadSpans | null = null;

  constructor(memory: RowMemory) {
    this.memory = memory;
  }

  get isApart(): boolean {
    return this.name !== "";
  }

  get isWhole(): boolean {
    return this.#loadedTo === null;
  }

  get loadedTo(): string | null {
    return this.#loadedTo;
  }

  get changedCount(): number {
    return (this.#changed ?? this.memory.keys()).size;
  }

  get hasUnmarked(): boolean {
    return this.#markFrom !== null;
  }

  /** Without the rows that must stay. */
  get memoryBytes(): number {
    const pinnedBytes = (this.memory.pinnedCount?.() ?? 0) * this.#meanMemoryBytes;
    const otherBytes = MARK_BYTES * (this.#changed?.size ?? 0) + (this.memory.indexBytes?.() ?? 0);
    return Math.max(0, this.memory.bytes() - pinnedBytes) + otherBytes;
  }

  /** The part of `memoryBytes` that only a checkpoint can free. `evict` may free the rest. */
  get changedBytes(): number {
    return Math.min(this.memoryBytes, this.changedCount * MARK_BYTES + this.#writtenCount * this.#meanMemoryBytes);
  }

  /** What `memoryBytes` would be with all rows. */
  get wholeBytes(): number {
    const missing = this.isWhole ? 0 : Math.max(0, this.#unchanged.count + this.changedCount - this.memory.keys().size);
    return this.memoryBytes + missing * (this.meanRowBytes + this.memory.overheadBytes);
  }

  /** The encoded size of the rows that have not changed since a file got them. */
  get unchangedBytes(): number {
    return this.#unchanged.bytes;
  }

  /** Roughly the encoded size of the rows in memory. */
  get loadedRowBytes(): number {
    const { size } = this.memory.keys();
    const usedBytes = this.memory.bytes() - (this.memory.unusedBytes?.() ?? 0);
    return size === 0 ? 0 : Math.max(size, usedBytes - size * this.memory.overheadBytes);
  }

  /** The mean size of an encoded row. */
  get meanRowBytes(): number {
    const { count, bytes } = this.#unchanged;
    const written = this.#writtenCount;
    return Math.max(1, (bytes + written * this.#meanChangeBytes) / Math.max(1, count + written));
  }

  /** How many rows one page of a query may visit. */
  get pageRowsMax(): number {
    return this.isWhole ? Infinity : Math.ceil(PAGE_BYTES / this.meanRowBytes);
  }

  /** At most so many of the changed rows are not deleted. After a move, the mean of the few others says little. */
  get #writtenCount(): number {
    return Math.min(this.changedCount, this.memory.keys().size);
  }

  get #meanMemoryBytes(): number {
    return this.memory.bytes() / Math.max(1, this.memory.keys().size);
  }

  get #meanChangeBytes(): number {
    return Math.max(1, this.loadedRowBytes / Math.max(1, this.memory.keys().size));
  }

  // ── for the machine ──

  /** Loads the row of a key that is not in memory. Returns false if there is none. */
  load(key: string): boolean {
    if (this.#loadedTo === null || key < this.#loadedTo || this.#hasChanged(key)) return false;
    const value = this.#files!.get(this.name, key);
    if (value !== null) this.memory.load(key, value);
    return value !== null;
  }

  /**
   * Must be called before a row is added, changed or deleted. If the row exists, it must be in memory. If this throws,
   * nothing has changed.
   *
   * @param copyKey - returns a key that retains no longer text.
   */
  noteChange(key: string, copyKey?: (key: string) => string): void {
    const changed = this.#changed;
    this.changeCount++;
    if (changed === null) return;
    const epoch = changed.get(key);
    if (epoch === this.#epoch) return;
    const before = epoch === undefined ? this.memory.encode(key) : undefined;
    changed.set(copyKey?.(key) ?? key, this.#epoch);
    if (before !== undefined) countRow(this.#unchanged, encodeRowKey(key), before, -1);
  }

  /** Yields the rows of `span`: `inMemory`, and those that only the files have. It loads none. */
  *merge<T extends { readonly key: string }>(
    inMemory: Iterable<T>,
    span: Span,
    descending: boolean,
    decode: (key: string, value: Uint8Array) => T,
  ): Generator<T, void, undefined> {
    const others = inMemory[Symbol.iterator]();
    let other = others.next();
    for (const [key, value] of this.#scanLive(span, descending)) {
      for (; other.done !== true && (descending ? other.value.key > key : other.value.key < key); other = others.next())
        yield other.value;
      if (other.done !== true && other.value.key === key) {
        yield other.value;
        other = others.next();
      } else if (!this.#hasChanged(key)) yield decode(key, value);
    }
    for (; other.done !== true; other = others.next()) yield other.value;
  }

  /** Yields the rows of the files that are not deleted. It walks over a run of deleted ones only once (rule 55). */
  *#scanLive(span: Span, descending: boolean): Generator<Row, void, undefined> {
    const deadSpans = (this.#deadSpans ??= new DeadSpans());
    const countMin = Math.min(DEAD_ROWS_MIN.value, DEAD_BYTES_MIN / this.meanRowBytes);
    let run: Span | null = null;
    let count = 0;
    const endRun = (): void => {
      if (run !== null && count >= countMin) deadSpans.add(run);
      [run, count] = [null, 0];
    };
    try {
      for (let rest: Span | null = span; rest !== null;) {
        const rows = this.#files!.scan(this.name, rest, descending);
        rest = null;
        for (const [key, value] of rows) {
          if (value !== null && !this.#isDeleted(key)) {
            if (run !== null) endRun();
            yield [key, value];
            continue;
          }
          const known = deadSpans.find(key);
          run = joinSpans(run, known ?? { from: key, end: `${key}\0` });
          count += known === undefined ? 1 : countMin;
          if (known === undefined) continue;
          rest = findRest(span, known, descending);
          break;
        }
      }
    } finally {
      // Also if a block is missing, so that the next attempt goes on from here.
      endRun();
    }
  }

  /** Loads rows in key order, until it has passed `rowsMax` of them or `bytesMax`. */
  loadMore(rowsMax: number, bytesMax: number = Infinity): void {
    if (this.#loadedTo === null) return;
    let [rows, bytes] = [0, 0];
    for (const [key, value] of this.#files!.scan(this.name, { from: this.#loadedTo, end: "" }, false)) {
      if (value !== null && !this.#hasChanged(key) && this.memory.keys().get(key) === undefined)
        this.memory.load(key, value);
      this.#loadedTo = `${key}\0`;
      bytes += value?.length ?? 0;
      if (++rows >= rowsMax || bytes >= bytesMax) return;
    }
    this.#loadedTo = this.#deadSpans = null;
  }

  /** See `RowFiles.prefetch`. */
  prefetch(read: () => unknown): void {
    this.#files?.prefetch(read);
  }

  /** See `RowFiles.attempt`. */
  attempt(read: () => unknown): boolean {
    if (this.#files !== null) return this.#files.attempt(read);
    read();
    return true;
  }

  /** See `RowFiles.readAhead`. */
  readAhead(from: string): void {
    this.#files?.readAhead(this.name, from);
  }

  /** See `RowFiles.noteProgress`. */
  noteProgress(): void {
    this.#files?.noteProgress();
  }

  /** Returns how many bytes it may take to read up to `rowsMax` rows of `span` from the files. */
  weigh(span: Span, rowsMax: number): number {
    return this.isWhole ? 0 : Math.min(this.#files!.weigh(this.name, span), rowsMax * this.meanRowBytes);
  }

  /** Guesses where the first `rowsMax` rows of `span` end. Returns null if they should be counted instead. */
  divide(span: Span, rowsMax: number): { readonly end: string; readonly rows: number } | null {
    const first = this.isWhole ? null : this.#files!.divide(this.name, span, rowsMax * this.meanRowBytes);
    return first && { end: first.end, rows: Math.ceil(first.bytes / this.meanRowBytes) };
  }

  // ── for the log ──

  /** Gives a table the files of its present rows. Unless it `isWhole`, it was just restored without them. */
  attach(files: RowFiles, isWhole: boolean = false): void {
    this.#files = files;
    this.#deadSpans = null;
    this.#changed = createSortedMap(compareKeys);
    this.#unchanged = { ...files.totalsOf(this.name) };
    this.#loadedTo = isWhole || this.#unchanged.count === 0 ? null : "";
  }

  /** Makes a whole table forget its files, so that the next checkpoint writes all rows. */
  detach(): void {
    // No step calls this. Without the assertion, the next checkpoint would lose the rows that only the files have.
    must(this.isWhole, "only a table with all rows in memory forgets its files", this.name);
    this.#files = null;
    this.#changed = null;
    this.#unchanged = noRows();
    this.#markFrom = null;
  }

  freeze(): FrozenTable {
    const rows = this.memory.freeze();
    const changed = this.#changed?.clone();
    function* encodeEach(): ReturnType<FrozenTable["changes"]> {
      for (const key of (changed ?? rows).keys()) yield [key, rows.encode(key) ?? null];
    }
    return {
      name: this.name,
      unchanged: { ...this.#unchanged },
      changedBytes: this.#writtenCount * this.#meanChangeBytes + (this.changedCount - this.#writtenCount) * MARK_BYTES,
      changes: () => (changed === undefined ? rows.rows?.() : undefined) ?? encodeEach(),
      release: () => rows.release(),
    };
  }

  /** Returns all rows as they are now. They must be read before a checkpoint replaces the files. */
  freezeAll(): { readonly rows: Iterable<Row>; release(): void } {
    const [rows, changed] = [this.memory.freeze(), this.#changed?.clone()];
    const stored = this.isWhole ? [] : this.#files!.scanAside(this.name);
    return { rows: listAllRows(rows, stored, (key) => changed?.get(key) !== undefined), release: () => rows.release() };
  }

  /** Freezes the table for a checkpoint. `onSaved` must get its files once they are durable. */
  capture(): FrozenTable & { onSaved(files: RowFiles): void } {
    const epoch = this.#epoch++;
    this.#changed ??= this.memory.keys().mapValues(() => epoch);
    const onSaved = (files: RowFiles): void => {
      this.#files = files;
      this.#savedEpoch = epoch;
      this.#markFrom = "";
    };
    const { hasImported } = this;
    this.hasImported = false;
    return { ...this.freeze(), hasImported, onSaved };
  }

  /** Counts rows as unchanged that the files have by now, so that they may leave memory. Returns the work, in bytes. */
  markSaved(bytesMax: number): number {
    let bytes = 0;
    while (this.#markFrom !== null && bytes < bytesMax) {
      const changed = this.#changed!;
      const marks = takePairs(changed, this.#markFrom, Math.ceil(MARKED_BYTES / (MARK_BYTES + this.#meanMemoryBytes)));
      this.#markFrom = marks.length === 0 ? null : `${marks.at(-1)![0]}\0`;
      for (const [key, epoch] of marks) {
        bytes += this.memory.overheadBytes;
        if (epoch > this.#savedEpoch) continue;
        const value = this.memory.encode(key);
        if (value !== undefined) countRow(this.#unchanged, encodeRowKey(key), value);
        changed.delete(key);
        bytes += value?.length ?? 0;
      }
    }
    return bytes;
  }

  /** Visits the next rows in memory by the CLOCK algorithm, and drops those that may go. Returns their number. Not for steps. */
  evict(visits: number): number {
    if (this.#files === null) return 0;
    const rows = takePairs(this.memory.keys(), this.#evictFrom, visits);
    this.#evictFrom = rows.length < visits ? "" : `${rows.at(-1)![0]}\0`;
    for (const [key] of rows) {
      if (this.#hasChanged(key) || !this.memory.evict(key)) continue;
      if (this.#loadedTo === null || key < this.#loadedTo) this.#loadedTo = key;
      this.#deadSpans?.exclude(key);
    }
    return rows.length;
  }

  assertInvariants(): void {
    const { name } = this;
    must(this.isWhole || this.#files !== null, "the rows that memory lacks are in files", name);
    must(this.#files === null || this.#changed !== null, "a table with files tracks its changes", name);
    must(this.#savedEpoch < this.#epoch, "the files lack the changes of the present epoch", name);
    for (const [key, epoch] of this.#changed?.entries() ?? []) {
      const awaitsMark = this.#markFrom !== null && key >= this.#markFrom;
      must(epoch > this.#savedEpoch || awaitsMark, "a saved row counts as changed only until `markSaved` passes", key);
    }
    const { count, bytes } = this.#unchanged;
    must(count >= 0 && bytes >= 0, "the totals of the unchanged rows are not negative", name);
    if (!this.isWhole) return;
    let unchangedCount = 0;
    for (const key of this.memory.keys().keys()) if (this.#changed !== null && !this.#hasChanged(key)) unchangedCount++;
    must(count === unchangedCount, "each row is either marked as changed or counted as unchanged", name);
  }

  #hasChanged(key: string): boolean {
    return this.#changed!.get(key) !== undefined;
  }

  #isDeleted(key: string): boolean {
    return this.#hasChanged(key) && this.memory.keys().get(key) === undefined;
  }
}

function joinSpans(one: Span | null, other: Span): Span {
  if (one === null) return other;
  return { from: one.from < other.from ? one.from : other.from, end: one.end > other.end ? one.end : other.end };
}

/** Returns the part of `span` that a scan reaches after `skipped`; null if there is none. */
function findRest({ from, end }: Span, skipped: Span, descending: boolean): Span | null {
  if (descending) return from < skipped.from ? { from, end: skipped.from } : null;
  return end === "" || skipped.end < end ? { from: skipped.end, end } : null;
}

/** Copies pairs, so that the caller may change the map. */
function takePairs<V>(map: SortedMap<string, V>, from: string, count: number): [string, V][] {
  const pairs: [string, V][] = [];
  for (const pair of map.entries(from)) if (pairs.push(pair) >= count) break;
  return pairs;
}

function* listAllRows(
  rows: FrozenRows,
  stored: Iterable<RowOrTombstone>,
  hasChanged: (key: string) => boolean,
): Generator<Row> {
  const keys = rows.keys()[Symbol.iterator]();
  let next = keys.next();
  for (const [key, value] of stored) {
    for (; next.done !== true && next.value < key; next = keys.next()) yield [next.value, rows.encode(next.value)!];
    if (value !== null && next.value !== key && !hasChanged(key)) yield [key, value];
  }
  for (; next.done !== true; next = keys.next()) yield [next.value, rows.encode(next.value)!];
}
