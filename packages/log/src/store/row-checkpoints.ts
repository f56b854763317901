import type { QuorateError } from "@quorate/base";
import type { FrozenTable, Image } from "@quorate/machine";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { Snapshot } from "./snapshot-chain.ts";
import { writeContent } from "./snapshot-file.ts";
import { snapshotPath } from "../format/snapshot-format.ts";
import { SnapshotReserve } from "./snapshot-reserve.ts";
import type { WritePace } from "./write-pace.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { type Merging, planMerge } from "../format/merge-plan.ts";
import { writePart } from "../format/write-part.ts";

/** On a disk without space, each attempt to extend the reserve writes until the disk is full. */
const REGROWTH_FACTOR = 1.125;

/** The rows that an image leaves out. */
export interface RowsToSave {
  readonly tables: readonly FrozenTable[];
  /** The snapshot that has all other rows; null if `tables` have all. */
  readonly base: Snapshot | null;
  readonly isStopping: boolean;
  readonly isDiskFull: boolean;
  /** Called before each write. Throws to abort. */
  readonly check: () => void;
  /** Called when the snapshot is durable, before older files are removed. */
  onSaved(snapshot: Snapshot): void;
}

/** With `rows`, the snapshot gets format 2. */
export type CheckpointImage = Image & { readonly rows?: RowsToSave | undefined };

/**
 * Writes snapshots of format 2. Their groups share one reserve, because one for each would double the size of the data.
 * It is used only while the disk is full.
 */
export class RowCheckpoints {
  readonly sharedReserve: SnapshotReserve;
  /** The size of all files that were written. */
  writtenBytes = 0;
  readonly #disk: Disk;
  readonly #cluster: string;
  readonly #reserve: SnapshotReserve;
  /** By group: how many checkpoints in a row have found the disk full. */
  readonly #shortages = new Map<number, number>();
  /** The checkpoints that use the shared reserve, and the attempts to extend it. */
  #reserveUsers = 0;
  /** The size that the last attempt has asked for; 0 if the reserve may have changed since. */
  #askedBytes = 0;

  /** @param reserve - has the space that a group has reserved in format 1, or for a transfer. */
  constructor(disk: Disk, cluster: string, chunkBytes: number, reserve: SnapshotReserve) {
    this.#disk = disk;
    this.#cluster = cluster;
    this.#reserve = reserve;
    this.sharedReserve = new SnapshotReserve(disk, chunkBytes, true);
  }

  write(head: SnapshotHead, image: Image, rows: RowsToSave, pace: WritePace, done: Done<Snapshot>): void {
    const { group, slot } = head;
    const shortages = (this.#shortages.get(group) ?? 0) + (rows.isDiskFull ? 1 : 0);
    const chain = rows.base?.chain ?? [];
    const files = chain.map(({ files: [file] }) => file!.parts);
    const mergedCount = planMerge(files, rows.tables, chooseMerging(rows.isStopping, shortages));
    const previous = chain[mergedCount] ?? null;
    const content = {
      image,
      tables: rows.tables,
      merged: files.slice(0, mergedCount).flat(),
      previous: previous && { slot: previous.head.slot, part: files[mergedCount]![0]! },
    };
    const usesShared = shortages > 0 && !this.#reserve.has(group);
    if (usesShared) this.#reserveUsers++;
    if (usesShared || previous === null) this.#askedBytes = 0;
    const path = snapshotPath(group, slot);
    const writes = writePart(this.#cluster, head, content, pace.chunkBytes);
    const source = { group, writes, check: rows.check, release: () => image.release() };
    writeContent(this.#disk, path, source, pace, usesShared ? this.sharedReserve : this.#reserve, (error, written) => {
      if (usesShared) this.#reserveUsers--;
      this.#countShortage(group, error);
      if (error !== null) return done(error, undefined as never);
      this.writtenBytes += written.bytes;
      done(null, new Snapshot({ path, bytes: written.bytes, head, parts: [written.value] }, previous));
    });
  }

  /** Reserves the space for a snapshot of this size, unless the reserve is in use or was made for nearly as much. */
  reserveFor(bytes: number, done: () => void): void {
    if (this.#reserveUsers > 0 || bytes <= REGROWTH_FACTOR * this.#askedBytes) return done();
    this.#askedBytes = bytes;
    this.#reserveUsers++;
    this.sharedReserve.extend(0, bytes, () => {
      this.#reserveUsers--;
      done();
    });
  }

  /** Gives the shared reserve to a snapshot from a peer. The next checkpoint renews it. */
  createInReserve(path: string, done: Done<DiskFile>): void {
    this.#askedBytes = 0;
    this.#reserveUsers++;
    this.sharedReserve.createFile(path, 0, (error, file) => {
      this.#reserveUsers--;
      done(error, file);
    });
  }

  #countShortage(group: number, error: QuorateError | null): void {
    if (error?.code === "DISK_FULL") this.#shortages.set(group, (this.#shortages.get(group) ?? 0) + 1);
    else this.#shortages.delete(group);
  }
}

/** Only a full checkpoint frees the space of deleted rows. If that does not fit, the changes alone may. */
function chooseMerging(isStopping: boolean, shortages: number): Merging {
  if (isStopping) return "least";
  return shortages === 0 ? "usual" : shortages % 2 === 1 ? "all" : "least";
}
