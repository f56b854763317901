/**
 * The state of a replica in the small world, with its checkpoints. It stands for `GroupStore`.
 *
 * Every few entries, the state is frozen. The next process of the node restores that checkpoint, and replays the log
 * behind it. In a program with data on disk, a checkpoint also takes the changed rows, which may then leave memory.
 */
import type { Clock } from "@quorate/base";
import { type Composite, type LogRows, readWholeImage } from "@quorate/machine";
import { Reading } from "../../../packages/log/src/store/reading.ts";
import { CHECKPOINT_ENTRIES_MAX } from "../../../sim/src/world/facts/data-limits.ts";
import { MemoryRows, mergeTables, RowReads, type Tables } from "./memory-rows.ts";

/** Unless the program has data on disk. */
const CHECKPOINT_ENTRIES = 8;

interface Checkpoint {
  readonly slot: number;
  readImage(): Uint8Array;
  release(): void;
  /** The rows that the image lacks; null if it has all. */
  readonly tables: Tables | null;
}

/** What outlives the processes of a node. */
export interface Saved {
  checkpoint: Checkpoint | null;
}

export class MemoryStore {
  composite: Composite;
  appliedTo = 0;
  readonly #saved: Saved;
  readonly #reads: RowReads;
  readonly #dataBytesMax: () => number;

  constructor(empty: Composite, saved: Saved, clock: Clock, dataBytesMax: () => number) {
    this.composite = empty;
    this.#saved = saved;
    this.#reads = new RowReads(clock);
    this.#dataBytesMax = dataBytesMax;
    this.restore();
  }

  get checkpointTo(): number {
    return this.#saved.checkpoint?.slot ?? 0;
  }

  get isCold(): boolean {
    return this.composite.rows?.isWhole === false;
  }

  /** Replaces the state by that of the last checkpoint, if there is one. */
  restore(): void {
    const { checkpoint } = this.#saved;
    if (checkpoint === null) return;
    const { slot, tables } = checkpoint;
    const like = this.composite;
    const restoring = tables === null ? like.restore() : like.restoreOver!(new MemoryRows(tables, this.#reads));
    restoring.push(checkpoint.readImage());
    this.composite = restoring.end();
    this.appliedTo = slot;
  }

  /** Takes a checkpoint if one is due. No step may be running. */
  keepUp(): void {
    const hasDataOnDisk = CHECKPOINT_ENTRIES_MAX.value < Infinity;
    const entriesMax = Math.min(CHECKPOINT_ENTRIES, CHECKPOINT_ENTRIES_MAX.value);
    if (this.appliedTo - this.checkpointTo < entriesMax) return;
    const { rows } = this.composite;
    this.#saved.checkpoint?.release();
    this.#saved.checkpoint = rows && hasDataOnDisk ? this.#saveRows(rows) : this.#freeze();
  }

  createReading(onReady: () => void): Reading {
    return new Reading(false, { onReady, onUnreadable: (_part, error) => void Promise.reject(error) });
  }

  attempt<T>(reading: Reading, work: () => T): T {
    return this.#reads.attempt(reading, work);
  }

  /** Most checkpoints are never restored, so the image is encoded only then. */
  #freeze(): Checkpoint {
    const image = this.composite.image();
    let bytes: Uint8Array | undefined;
    return {
      slot: this.appliedTo,
      readImage: () => (bytes ??= readWholeImage(image)),
      release: () => bytes ?? image.release(),
      tables: null,
    };
  }

  #saveRows(rows: LogRows): Checkpoint {
    const capture = rows.capture(false);
    const tables = mergeTables(capture.isComplete ? new Map() : this.#saved.checkpoint!.tables!, capture.tables);
    const bytes = readWholeImage(capture.image);
    capture.onSaved(new MemoryRows(tables, this.#reads));
    rows.sweep();
    for (const table of rows.tables) {
      table.markSaved(Infinity);
      // The first visit may only take the second chance of a row.
      for (let round = 0; round < 2 && table.memoryBytes > this.#dataBytesMax(); round++)
        table.evict(table.memory.keys().size + 1);
    }
    return { slot: this.appliedTo, readImage: () => bytes, release: () => undefined, tables };
  }
}
