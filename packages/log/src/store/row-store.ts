import { type Clock, Knob } from "@quorate/base";
import type { Disk } from "../disk/disk.ts";
import type { Snapshot } from "./snapshot-chain.ts";
import type { Snapshots } from "./snapshots.ts";
import { BlockReader } from "./block-reader.ts";
import { SnapshotRows } from "./snapshot-rows.ts";

/** A snapshot up to this size is restored with all its rows, which takes fewer reads than loading them later. */
const SMALL_BYTES_MAX = new Knob("rows.smallBytesMax", 64 << 10);

/** What the groups of a node share to keep their rows on disk. */
export class RowStore {
  /** Without `Disk.readNow`, all rows stay in memory. */
  readonly isUsable: boolean;
  readonly blocks: BlockReader;
  /** Whether the budget would hold if all rows were changed. `DataBudget` sets this, and the next three. */
  hasSpareMemory = false;
  /** Whether rows change faster than checkpoints save them. */
  isSavingBehind = false;
  /** Whether the entries that wait for rows take too much memory. */
  isApplyingBehind = false;
  /** Whether the entries that the logs keep for other members take too much memory. */
  holdsTooManyEntries = false;
  readonly #snapshots: Snapshots;

  constructor(disk: Disk, clock: Clock, snapshots: Snapshots, blockReadsMax: number) {
    this.isUsable = disk.readNow !== undefined;
    this.blocks = new BlockReader(disk, clock, blockReadsMax);
    this.#snapshots = snapshots;
  }

  /** Returns the rows of the newest snapshot, for a restore; null if the restore should read them all. */
  open(group: number): SnapshotRows | null {
    const snapshot = this.#snapshots.newest(group);
    if (!this.isUsable || snapshot?.hasRows !== true || snapshot.bytes <= SMALL_BYTES_MAX.value) return null;
    this.#snapshots.keep(group, "restore", snapshot);
    return this.rowsOf(snapshot);
  }

  rowsOf(snapshot: Snapshot): SnapshotRows {
    return new SnapshotRows(snapshot, this.blocks);
  }

  /** Keeps the files from which the state of `group` reads, in place of those before. */
  keep(group: number, files: SnapshotRows | null): void {
    this.#snapshots.keep(group, "state", files?.snapshot ?? null);
  }

  /** Removes the files of a state that was replaced. They may be damaged, and the next checkpoint may be far off. */
  removeUnused(): void {
    this.#snapshots.removeOlder(() => undefined);
  }
}
