/** The rows of a checkpoint, in arrays instead of files. Queries and watches wait for them, as they would for a disk. */
import assert from "node:assert/strict";
import type { Clock } from "@quorate/base";
import {
  countRow,
  encodeRowKey,
  type FrozenTable,
  noRows,
  type RowFiles,
  ROWS_MISSING,
  type RowTotals,
} from "@quorate/machine";
import type { Span } from "@quorate/ranges";
import type { Reading } from "../../../packages/log/src/store/reading.ts";
import { hashText } from "../../../sim/src/world/facts/keyed-random.ts";

/** The rows are spread over so many blocks, for each of which a reading waits once. */
const BLOCK_COUNT = 3;
const READ_MS = 0.4;
/** Like real files, these cannot guess the size of a few rows. */
const GUESSED_ROWS_MIN = 4;

type Row = readonly [key: string, value: Uint8Array];

interface Table {
  /** In ascending order of their keys. */
  readonly rows: ReadonlyMap<string, Uint8Array>;
  readonly totals: RowTotals;
}

/** By name. */
export type Tables = ReadonlyMap<string, Table>;

/** Returns `base` with the changes of a capture, and checks the totals that the machines have kept. */
export function mergeTables(base: Tables, frozen: readonly FrozenTable[]): Tables {
  return new Map(frozen.map((table) => [table.name, mergeTable(base.get(table.name), table)]));
}

function mergeTable(base: Table | undefined, frozen: FrozenTable): Table {
  const rows = new Map(base?.rows);
  const unchanged = { ...(base?.totals ?? noRows()) };
  const totals = { ...frozen.unchanged };
  let hasNewKey = false;
  for (const [key, value] of frozen.changes()) {
    const old = rows.get(key);
    if (old !== undefined) countRow(unchanged, encodeRowKey(key), old, -1);
    if (value === null) rows.delete(key);
    else {
      rows.set(key, new Uint8Array(value));
      countRow(totals, encodeRowKey(key), value);
      hasNewKey ||= old === undefined;
    }
  }
  assert.deepEqual(frozen.unchanged, unchanged, `a row of ${frozen.name} has changed without a mark`);
  return { rows: hasNewKey ? new Map([...rows].sort(([one], [other]) => (one < other ? -1 : 1))) : rows, totals };
}

/** Runs the work that may wait for rows. One serves all the checkpoints of a replica. */
export class RowReads {
  readonly #clock: Clock;
  readonly #arrived = new WeakMap<Reading, Set<number>>();
  #reading: Reading | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get canWait(): boolean {
    return this.#reading !== null;
  }

  attempt<T>(reading: Reading, work: () => T): T {
    this.#reading = reading;
    try {
      return work();
    } finally {
      this.#reading = null;
    }
  }

  /** @throws ROWS_MISSING if the present work can wait, and has not got the block of `key` yet. */
  touch(key: string): void {
    const reading = this.#reading;
    if (reading === null) return;
    const block = hashText(key) % BLOCK_COUNT;
    const arrived = this.#arrived.get(reading) ?? new Set();
    if (arrived.has(block)) return;
    if (!reading.isPending(block)) {
      this.#arrived.set(reading, arrived);
      reading.expect(block, 1);
      this.#clock.after(READ_MS, () => {
        arrived.add(block);
        reading.arrived(block, null, null as never);
      });
    }
    throw ROWS_MISSING;
  }
}

export class MemoryRows implements RowFiles {
  readonly failure = null;
  readonly #tables: Tables;
  readonly #reads: RowReads;

  constructor(tables: Tables, reads: RowReads) {
    this.#tables = tables;
    this.#reads = reads;
  }

  totalsOf(table: string): RowTotals {
    return this.#tables.get(table)?.totals ?? noRows();
  }

  get(table: string, key: string): Uint8Array | null {
    const value = this.#tables.get(table)?.rows.get(key);
    if (value !== undefined) this.#reads.touch(key);
    return value ?? null;
  }

  *scan(table: string, span: Span, descending: boolean): Iterable<Row> {
    const rows = this.#rowsIn(table, span);
    for (const row of descending ? rows.reverse() : rows) {
      this.#reads.touch(row[0]);
      yield row;
    }
  }

  scanAside(table: string): Iterable<Row> {
    return this.#tables.get(table)?.rows ?? [];
  }

  weigh(table: string, span: Span): number {
    const inner = this.#rowsIn(table, span).slice(1, -1);
    return inner.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  }

  divide(table: string, span: Span, bytesMax: number): ReturnType<RowFiles["divide"]> {
    const rows = this.#rowsIn(table, span).filter(([key]) => key !== span.from);
    if (rows.length < GUESSED_ROWS_MIN) return null;
    let bytes = 0;
    const [end] = rows.find(([key, value]) => (bytes += key.length + value.length) >= bytesMax) ?? rows.at(-1)!;
    return { end, bytes };
  }

  prefetch(read: () => unknown): void {
    if (this.#reads.canWait) this.attempt(read);
  }

  attempt(read: () => unknown): boolean {
    try {
      read();
      return true;
    } catch (thrown) {
      if (thrown === ROWS_MISSING) return false;
      throw thrown;
    }
  }

  /** These two only save reads, and a reading keeps all its blocks here. */
  readAhead(): void {}
  noteProgress(): void {}

  #rowsIn(table: string, { from, end }: Span): Row[] {
    return [...this.scanAside(table)].filter(([key]) => key >= from && (end === "" || key < end));
  }
}
