import type { Disk, Done } from "../disk/disk.ts";
import type { Snapshot } from "./snapshot-chain.ts";
import { RESERVE_FACTOR, SnapshotReserve } from "./snapshot-reserve.ts";

/** A group may grow by this factor before its next full checkpoint, after which the shared reserve follows. */
const GROWTH_FACTOR = 4 / 3;
/** On a disk without space, each attempt to extend the reserve writes until the disk is full. */
const REGROWTH_FACTOR = 1.125;
/** Files grow and shrink with each merge. To follow them closely, the reserve would be written again each time. */
const SHRINK_FACTOR = 3 / 4;

/** What the node's account of its disk means for snapshots (rule 65). See `SpaceAccount`. */
export interface SnapshotSpace {
  readonly checkpointsFit: boolean;
  readonly leasedBytesMax: number;
  /** Whether the next file of `group` may not fit beside the reserves, if it builds on files of `keptBytes`. */
  needsReserve(group: number, keptBytes: number): boolean;
  /** How large a snapshot may become beside others of these sizes. */
  snapshotBytesMax(otherBytes: readonly number[]): number;
  /** False for the snapshot of a group that is new here, and would overdraw the disk. */
  admits(group: number, bytes: number): boolean;
}

export const UNMEASURED_SPACE: SnapshotSpace = {
  checkpointsFit: false,
  leasedBytesMax: Infinity,
  needsReserve: () => false,
  snapshotBytesMax: () => Infinity,
  admits: () => true,
};

type SnapshotSize = Pick<Snapshot, "hasRows" | "bytes">;

/** Returns the size of all reserves for these snapshots. */
export function reservedBytesFor(snapshots: readonly SnapshotSize[]): number {
  const ownBytes = snapshots.reduce((sum, { hasRows, bytes }) => sum + (hasRows ? 0 : bytes), 0);
  return RESERVE_FACTOR * (ownBytes + sharedBytesFor(snapshots));
}

function sharedBytesFor(snapshots: readonly SnapshotSize[]): number {
  const sizes = sizesOf(snapshots);
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0);
  return Math.min(totalBytes, Math.ceil(GROWTH_FACTOR * Math.max(0, ...sizes)));
}

/** The reserve that a new file takes its space from. Call `end` once the file is complete or discarded. */
export interface Loan {
  readonly reserve: SnapshotReserve;
  end(): void;
}

/**
 * The disk space that is set aside for checkpoints. Only a checkpoint can make the log shorter, so another program
 * must not take its space.
 *
 * A group of format 1 has a reserve of its own. Those of format 2 share one, because one for each would double the size
 * of the data. It is used only while space is tight.
 */
export class Reserves {
  readonly own: SnapshotReserve;
  readonly #shared: SnapshotReserve;
  readonly #disk: Disk;
  /** The loans of the shared reserve, and the attempts to extend or replace it. */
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
    return {
      reserve: this.#shared,
      end: () => {
        this.#sharedUsers--;
      },
    };
  }

  /** Frees all reserves but that of `loan`, for a checkpoint of `group` that needs their space too. */
  releaseOthers(loan: Loan, group: number, done: () => void): void {
    const usesOwn = loan.reserve === this.own;
    this.#askedBytes = 0;
    this.own.release(usesOwn ? group : 0, () => (usesOwn ? this.#shared.release(0, done) : done()));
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
    if (saved.hasRows) this.#fitShared(newest, done);
    else this.own.extend(saved.head.group, saved.bytes, () => this.#fitShared(newest, done));
  }

  /**
   * Extends or cuts the shared reserve.
   *
   * @param freeBytes - undefined until it is measured.
   */
  #fitShared(newest: () => readonly Snapshot[], done: () => void, freeBytes?: number): void {
    const bytes = sharedBytesFor(newest());
    if (this.#sharedUsers > 0) return done();
    if (bytes <= REGROWTH_FACTOR * this.#askedBytes && bytes >= SHRINK_FACTOR * this.#askedBytes) {
      if (this.#shared.extendedBytes >= this.#askedBytes || this.#disk.measureFree === undefined) return done();
      if (freeBytes === undefined) return this.#disk.measureFree((free) => this.#fitShared(newest, done, free));
      if (freeBytes < GROWTH_FACTOR * bytes) return done();
    }
    this.#askedBytes = bytes;
    this.#sharedUsers++;
    const onExtended = (): void => {
      this.#sharedUsers--;
      // Other checkpoints may have ended meanwhile.
      this.#fitShared(newest, done, 0);
    };
    this.#shared.extend(0, bytes, onExtended);
  }
}

function sizesOf(snapshots: readonly SnapshotSize[]): readonly number[] {
  return snapshots.map(({ hasRows, bytes }) => (hasRows ? bytes : 0));
}
