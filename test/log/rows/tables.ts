/** Tables whose rows are in the snapshots of a disk in memory, without a machine or a replica. */
import { compareKeys, createSortedMap, type QuorateError } from "@quorate/base";
import { DueTable, ROWS_MISSING, RowTable } from "@quorate/machine";
import type { Span } from "@quorate/ranges";
import { BlockReader } from "../../../packages/log/src/store/block-reader.ts";
import { Reading } from "../../../packages/log/src/store/reading.ts";
import { SnapshotRows } from "../../../packages/log/src/store/snapshot-rows.ts";
import { Folder } from "../store/folder.ts";
import { head, TextImage } from "../store/images.ts";

/** With these, a few dozen rows need several blocks on each level. */
export const TINY_KNOBS = {
  "rows.blockBytes": 48,
  "rows.indexedBlocks": 3,
  "rows.filesMax": 3,
  "rows.headRows": 2,
  "rows.deadRowsMin": 1,
  "rows.deadSpansMax": 4,
  "rows.heldBytesMin": 600,
  "rows.openFilesMax": 2,
};

export const ALL_ROWS: Span = { from: "", end: "" };

export function isInSpan({ from, end }: Span, key: string): boolean {
  return from <= key && (end === "" || key < end);
}

export type TextRow = readonly [key: string, value: string];

export function textRows(rows: Iterable<readonly [string, Uint8Array | null]>): TextRow[] {
  return [...rows].flatMap(([key, value]) => (value === null ? [] : [[key, Buffer.from(value).toString()]]));
}

/** A map of texts that uses a `RowTable` as the machines do. */
export class TextTable {
  readonly #values = createSortedMap<string, string>(compareKeys);
  readonly rows = new RowTable({
    bytes: () => 50 * this.#values.size,
    overheadBytes: 40,
    keys: () => this.#values,
    encode: (key) => encode(this.#values.get(key)),
    freeze: () => {
      const frozen = this.#values.clone();
      return { keys: () => frozen.keys(), encode: (key) => encode(frozen.get(key)), release: () => undefined };
    },
    load: (key, value) => void this.#values.set(key, Buffer.from(value).toString()),
    evict: (key) => this.#values.delete(key),
  });

  get(key: string): string | undefined {
    if (this.#values.get(key) === undefined) this.rows.load(key);
    return this.#values.get(key);
  }

  /** Null deletes the key. */
  set(key: string, value: string | null): void {
    if (this.get(key) === undefined && value === null) return;
    this.rows.noteChange(key);
    if (value === null) this.#values.delete(key);
    else this.#values.set(key, value);
  }

  scan(span: Span = ALL_ROWS, descending = false): TextRow[] {
    const inMemory = [...this.#values.entries("")].flatMap(([key, value]) =>
      isInSpan(span, key) ? { key, value } : [],
    );
    if (descending) inMemory.reverse();
    const decode = (key: string, value: Uint8Array) => ({ key, value: Buffer.from(value).toString() });
    const rows = this.rows.isWhole ? inMemory : this.rows.merge(inMemory, span, descending, decode);
    return Array.from(rows, ({ key, value }) => [key, value]);
  }
}

function encode(value: string | undefined): Uint8Array | undefined {
  return value === undefined ? undefined : Buffer.from(value);
}

/** The tables "texts" and "due" of group 1, as one process has them. They begin with the newest snapshot. */
export class Tables {
  readonly texts = new TextTable();
  readonly due = new DueTable();
  readonly all = [this.texts.rows, this.due.rows];
  readonly folder: Folder;
  readonly #blocks: BlockReader;
  files: SnapshotRows | null = null;
  #pin: { release(): void } | undefined;

  constructor(folder = new Folder()) {
    this.folder = folder;
    this.#blocks = new BlockReader(folder.disk, folder.turns, 2);
    this.#blocks.limitTo(3_000);
    this.texts.rows.name = "texts";
    this.due.rows.name = "due";
    const snapshot = folder.snapshots.newest(1);
    if (snapshot === null) return;
    this.#use(new SnapshotRows(snapshot, this.#blocks));
    for (const table of this.all) table.attach(this.files!);
  }

  /** Freezes the tables, and returns the function that writes their checkpoint. */
  capture(slot: number) {
    const tables = this.all.map((table) => table.capture());
    const onSaved = (snapshot): void => {
      this.#use(new SnapshotRows(snapshot, this.#blocks));
      for (const table of tables) table.onSaved(this.files!);
    };
    return (isStopping: boolean, done: (error: QuorateError | null) => void): void => {
      const base = this.files?.snapshot ?? null;
      const rows = { tables, base, isStopping, onSaved };
      this.folder.snapshots.write(head(slot), Object.assign(new TextImage(slot, 20), { rows }), done);
    };
  }

  /** Writes a checkpoint that merges no file. */
  save(slot: number): void {
    this.folder.turns.finish((done) => this.capture(slot)(true, done));
    for (const table of this.all) table.markSaved(Infinity);
  }

  /** Repeats `work` until it misses no block, as a replica does with a query. */
  query<T>(work: () => T): T {
    const reading = new Reading(false, {
      onReady: () => undefined,
      onUnreadable: (part, error) => this.files!.reportUnreadable(part, error),
    });
    for (;;) {
      try {
        return this.files === null ? work() : this.files.run(reading, work);
      } catch (thrown) {
        if (thrown !== ROWS_MISSING || !reading.isWaiting) throw thrown;
        while (reading.isWaiting) if (!this.folder.turns.next()) throw new Error("no block arrives", { cause: thrown });
      }
    }
  }

  #use(files: SnapshotRows): void {
    this.files?.forgetBlocks(files);
    this.files = files;
    this.#pin?.release();
    this.#pin = files.snapshot.pin("state");
  }
}
