import { compareKeys, createSortedMap, type DueKey, Knob, type SortedMap } from "@quorate/base";
import { RowTable } from "./row-table.ts";

/** So many rows stay in memory beyond those that are due, because a step may remove the first ones. */
const HEAD_ROWS = /* @__PURE__ */ new Knob("rows.headRows", 32);
const ROW_BYTES = 120;
const TIME_LENGTH = 8;
const NO_VALUE = new Uint8Array(0);

const time = new Uint8Array(TIME_LENGTH);
const timeView = new DataView(time.buffer);

/** Like `DueKeys`, but only the earliest keys need to be in memory. A row is a time and a key, without a value. */
export class DueTable {
  readonly rows: RowTable;
  readonly #due: SortedMap<string, number> = createSortedMap<string, number>(compareKeys);
  /** The rows up to this one are not evicted. */
  #headEnd = "";

  constructor() {
    const due = this.#due;
    this.rows = new RowTable({
      bytes: () => due.size * ROW_BYTES,
      overheadBytes: ROW_BYTES / 2,
      keys: () => due,
      encode: (row) => encodeIn(due, row),
      freeze() {
        const frozen = due.clone();
        return { keys: () => frozen.keys(), encode: (row) => encodeIn(frozen, row), release: () => undefined };
      },
      load: (row) => void due.set(row, timeOfRow(row)),
      pinnedCount: () => HEAD_ROWS.value + 1,
      evict: (row) => row > this.#headEnd && due.delete(row),
    });
  }

  add(key: string, atMs: number): void {
    const row = rowOf(atMs, key);
    this.rows.noteChange(row);
    this.#due.set(row, atMs);
  }

  remove(key: string, atMs: number): void {
    const row = rowOf(atMs, key);
    // The caller knows that the row exists, so it need not be read.
    if (!this.rows.isWhole) this.#due.set(row, atMs);
    this.rows.noteChange(row);
    this.#due.delete(row);
  }

  /** Returns the earliest log time at which a key is due, or Infinity if none is. */
  dueMs(isSkipped?: (key: string) => boolean): number {
    if (this.rows.isWhole && (isSkipped === undefined || this.#due.size === 0)) {
      const first = this.#due.minKey();
      return first === undefined ? Infinity : this.#due.get(first)!;
    }
    for (const [atMs] of this.list(isSkipped)) return atMs;
    return Infinity;
  }

  /** Yields the keys that are in memory, earliest first. */
  *listLoaded(): Generator<DueKey> {
    for (const [row, atMs] of this.#due.entries()) yield [atMs, row.slice(TIME_LENGTH)];
  }

  /** Yields the keys, earliest first. */
  *list(isSkipped?: (key: string) => boolean): Generator<DueKey> {
    for (let from: string | null = ""; from !== null; this.rows.loadMore(HEAD_ROWS.value)) {
      const end: string | null = this.rows.loadedTo;
      for (const [row, atMs] of this.#due.entries(from)) {
        if (end !== null && row >= end) break;
        const key = row.slice(TIME_LENGTH);
        if (isSkipped?.(key) !== true) yield [atMs, key];
      }
      from = end;
    }
  }

  /** Returns at most `max` keys that are due at `nowMs`, earliest first. */
  readDue(nowMs: number, max: number, isSkipped?: (key: string) => boolean): string[] {
    const keys: string[] = [];
    for (const [atMs, key] of this.list(isSkipped)) {
      if (atMs > nowMs || keys.length === max) break;
      keys.push(key);
    }
    return keys;
  }

  /** Loads what `readDue` and the next `dueMs` need, and calls `prefetchKey` with the keys that are due. */
  prefetch(nowMs: number, max: number, prefetchKey: (key: string) => void, isSkipped?: (key: string) => boolean): void {
    if (this.rows.isWhole && this.#due.size === 0) return;
    this.rows.prefetch(() => {
      let [due, spare] = [0, 0];
      for (const [atMs, key] of this.list(isSkipped)) {
        if (atMs <= nowMs && due++ < max) prefetchKey(key);
        else if (this.rows.isWhole || ++spare > HEAD_ROWS.value) return void (this.#headEnd = rowOf(atMs, key));
      }
    });
  }
}

function encodeIn(due: SortedMap<string, number>, row: string): Uint8Array | undefined {
  return due.get(row) === undefined ? undefined : NO_VALUE;
}

/** The bits of a double sort like the number once the sign is flipped, or all bits of a negative one. `+ 0` removes −0. */
function rowOf(atMs: number, key: string): string {
  timeView.setFloat64(0, atMs + 0);
  flipTime(time[0]! >= 0x80);
  return String.fromCharCode(time[0]!, time[1]!, time[2]!, time[3]!, time[4]!, time[5]!, time[6]!, time[7]!) + key;
}

function timeOfRow(row: string): number {
  for (let index = 0; index < TIME_LENGTH; index++) time[index] = row.charCodeAt(index);
  flipTime(time[0]! < 0x80);
  return timeView.getFloat64(0);
}

function flipTime(isNegative: boolean): void {
  if (isNegative) for (let index = 0; index < TIME_LENGTH; index++) time[index]! ^= 0xff;
  else time[0]! ^= 0x80;
}
