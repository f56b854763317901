import type { Disk, Done } from "../disk/disk.ts";
import type { Snapshot } from "./snapshot-chain.ts";
import { SnapshotReserve } from "./snapshot-reserve.ts";

/** A group may grow by this factor before its next full checkpoint, after which the shared reserve follows. */
const GROWTH_FACTOR = 4 / 3;
/** On a disk without space, each attempt to extend the reserve writes until the disk is full. */
const REGROWTH_FACTOR = 1.125;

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
  /** The loans of the shared reserve, and the attempts to extend it. */
  #sharedUsers = 0;
  /** The size that the last attempt has asked for; 0 if the shared reserve may have changed since. */
  #askedBytes = 0;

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

  /** A full checkpoint may be smaller than the last one, so the next `renew` must be able to shrink the reserve. */
  expectFullCheckpoint(): void {
    this.#askedBytes = 0;
  }

  /** Keeps the file of `old` as a reserve, or removes it. `newest` is the snapshot that has replaced it. */
  recycle(old: Snapshot, newest: Snapshot | null, done: Done): void {
    const { path } = old.files[0]!;
    if (newest?.hasRows !== true) this.own.recycle(path, done);
    // A file of changes is too small to be worth keeping.
    else if (old.previous === null) this.#shared.recycle(path, done);
    else this.#disk.remove(path, done);
  }

  /**
   * Reserves the space for the checkpoint after `saved`.
   *
   * @param newest - returns the newest snapshot of each group.
   */
  renew(saved: Snapshot, newest: () => readonly Snapshot[], done: () => void): void {
    if (!saved.hasRows) return this.own.extend(saved.head.group, saved.bytes, done);
    const sizes = newest().map(({ hasRows, bytes }) => (hasRows ? bytes : 0));
    const bytes = Math.min(
      sizes.reduce((sum, size) => sum + size, 0),
      Math.ceil(GROWTH_FACTOR * Math.max(0, ...sizes)),
    );
    if (this.#sharedUsers > 0 || bytes <= REGROWTH_FACTOR * this.#askedBytes) return done();
    this.#askedBytes = bytes;
    this.#sharedUsers++;
    this.#shared.extend(0, bytes, () => {
      this.#sharedUsers--;
      done();
    });
  }
}
