import type { Disk, Done } from "../disk/disk.ts";
import type { Snapshot } from "./snapshot-chain.ts";
import { SnapshotReserve } from "./snapshot-reserve.ts";

/** A group may grow by this factor before its next full checkpoint, after which the shared reserve follows. */
const GROWTH_FACTOR = 4 / 3;
/** On a disk without space, each attempt to extend the reserve writes until the disk is full. */
const REGROWTH_FACTOR = 1.125;
/** Files grow and shrink with each merge. To follow them closely, the reserve would be written again each time. */
const SHRINK_FACTOR = 3 / 4;
/** An urgent checkpoint leaves space for this share of the largest snapshot. */
const URGENTLY_KEPT_SHARE = 1 / 2;

/** The reserve that a new file takes its space from. Call `end` once the file is complete or discarded. */
export interface Loan {
  readonly reserve: SnapshotReserve;
  end(): void;
}

/**
 * The disk space that is set aside for checkpoints. On a full disk, only a checkpoint can make the log shorter, so it
 * must not need new space.
 *
 * A group of format 1 has a reserve of its own. Those of format 2 share one, because one for each would double the size
 * of the data. It is used only while the disk is full.
 */
export class Reserves {
  readonly own: SnapshotReserve;
  readonly #shared: SnapshotReserve;
  readonly #disk: Disk;
  /** The loans of the shared reserve, and the attempts to extend or replace it. */
  #sharedUsers = 0;
  /** The size that the last attempt has asked for; 0 if the shared reserve may have changed since. */
  #askedBytes = 0;
  /** By group: the size of a state whose checkpoint has found no space. */
  readonly #neededBytes = new Map<number, number>();

  constructor(disk: Disk, chunkBytes: number) {
    this.#disk = disk;
    this.own = new SnapshotReserve(disk, chunkBytes);
    this.#shared = new SnapshotReserve(disk, chunkBytes, true);
  }

  noteFiles(names: readonly string[]): void {
    this.own.noteFiles(names);
    this.#shared.noteFiles(names);
  }

  /** @param mayShare - whether a group without a reserve of its own gets the shared one. */
  borrow(group: number, mayShare: boolean): Loan {
    if (!mayShare || this.own.has(group)) return { reserve: this.own, end: () => undefined };
    this.#askedBytes = 0;
    this.#sharedUsers++;
    return { reserve: this.#shared, end: () => void this.#sharedUsers-- };
  }

  /**
   * Returns `SnapshotContent.bytesMax` for a checkpoint with rows. If snapshots could outgrow the reserve, or use it up,
   * none could drop deleted data afterwards. So one that grows must leave space for the largest (rule 54).
   *
   * @param base - the files that stay below the new one.
   */
  limitGrowth(
    group: number,
    base: Snapshot | null,
    newest: readonly Snapshot[],
    isUrgent: boolean,
  ): (takenBytes: number) => number {
    const share = isUrgent ? URGENTLY_KEPT_SHARE : 1;
    const baseBytes = base?.bytes ?? 0;
    const replacedBytes = (newest.find(({ head }) => head.group === group)?.bytes ?? 0) - baseBytes;
    const otherBytes = Math.max(0, ...sizesOf(newest.filter(({ head }) => head.group !== group)));
    let freeBytes = Infinity;
    this.#disk.measureFree?.((bytes) => (freeBytes = bytes));
    return (takenBytes) => {
      const spaceBytes = (takenBytes || this.#shared.extendedBytes) + freeBytes + replacedBytes;
      const fitsBytes = Math.min(spaceBytes - share * otherBytes, (spaceBytes - share * baseBytes) / (1 + share));
      return Math.max(replacedBytes, fitsBytes);
    };
  }

  /** Keeps the file of `old` as a reserve, or removes it. `newest` is the snapshot that has replaced it. */
  recycle(old: Snapshot, newest: Snapshot | null, done: Done): void {
    const { path } = old.files[0]!;
    if (newest?.hasRows !== true) return this.own.recycle(path, done);
    // A file of changes is too small to be worth keeping. And a reserve that is in use will come back.
    if (old.previous !== null || this.#sharedUsers > 0 || this.#shared.has(0)) return this.#disk.remove(path, done);
    this.#askedBytes = 0;
    this.#sharedUsers++;
    this.#shared.recycle(path, (error) => {
      this.#sharedUsers--;
      done(error, undefined);
    });
  }

  /**
   * Reserves the space for the checkpoint after `saved`.
   *
   * @param newest - returns the newest snapshot of each group.
   */
  renew(saved: Snapshot, newest: () => readonly Snapshot[], done: () => void): void {
    if (saved.hasRows) this.fitShared(newest, done);
    else this.own.extend(saved.head.group, saved.bytes, () => this.fitShared(newest, done));
  }

  /** The log of a group without a checkpoint would take all free space, so the reserve must get it first. 0 ends that. */
  noteNeed(group: number, bytes: number): void {
    if (bytes > 0) this.#neededBytes.set(group, bytes);
    else this.#neededBytes.delete(group);
  }

  /**
   * Extends or cuts the shared reserve.
   *
   * @param freeBytes - undefined until it is measured.
   */
  fitShared(newest: () => readonly Snapshot[], done: () => void, freeBytes?: number): void {
    const sizes = [...sizesOf(newest()), ...this.#neededBytes.values()];
    const largestBytes = Math.max(0, ...sizes);
    const bytes = Math.min(
      sizes.reduce((sum, size) => sum + size, 0),
      Math.ceil(GROWTH_FACTOR * largestBytes),
    );
    if (this.#sharedUsers > 0) return done();
    if (bytes <= REGROWTH_FACTOR * this.#askedBytes && bytes >= SHRINK_FACTOR * this.#askedBytes) {
      if (this.#shared.extendedBytes >= this.#askedBytes || this.#disk.measureFree === undefined) return done();
      if (freeBytes === undefined) return this.#disk.measureFree((free) => this.fitShared(newest, done, free));
      if (freeBytes < GROWTH_FACTOR * bytes) return done();
    }
    this.#askedBytes = bytes;
    this.#sharedUsers++;
    const onExtended = (): void => {
      this.#sharedUsers--;
      // Other checkpoints may have ended meanwhile.
      this.fitShared(newest, done, 0);
    };
    // What it gives back goes to the log, which fills it with new writes.
    this.#shared.extend(0, bytes, onExtended, largestBytes);
  }
}

function sizesOf(snapshots: readonly Snapshot[]): readonly number[] {
  return snapshots.map(({ hasRows, bytes }) => (hasRows ? bytes : 0));
}
