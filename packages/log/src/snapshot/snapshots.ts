import type { QuorateError } from "@quorate/base";
import type { Image } from "@quorate/machine";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { logCorrupt } from "../errors.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { WalFault } from "../wal/recovered.ts";
import type { SnapshotLimits } from "./limits.ts";
import { readSnapshotFile, readSnapshotHead, writeSnapshotFile } from "./snapshot-file.ts";
import { parseSnapshotName, SNAPSHOT_FOLDER, snapshotPath } from "./snapshot-format.ts";
import { groupOfFile, parseReserveName, SnapshotReserve } from "./snapshot-reserve.ts";
import { WritePace } from "./write-pace.ts";

/** Options of {@link openSnapshots}. */
export interface SnapshotsOptions {
  readonly disk: Disk;
  readonly cluster: string;
  readonly limits: SnapshotLimits;
  /**
   * Returns the size of the write-ahead log in bytes. If the log grows fast, each write to a snapshot
   * file contains more chunks.
   */
  readonly logBytes?: () => number;
}

/** A part of a snapshot file, to be sent to a peer or client. */
export interface SnapshotBytes {
  /** Size of the whole file. */
  readonly bytesTotal: number;
  readonly bytes: Uint8Array;
}

/**
 * The snapshots of all groups of a process. Each group keeps only its newest snapshot, and older
 * ones while they are being read or sent.
 *
 * The file of the previous snapshot is kept as space for the next one. On a full disk, only a
 * checkpoint can make the log shorter, so a checkpoint must not need new space.
 */
export interface Snapshots {
  /**
   * The damaged snapshots that were found. The file of each is kept until an intact snapshot covers
   * at least as many slots.
   */
  readonly faults: readonly WalFault[];
  /** The disk space that is reserved for the next snapshots. */
  readonly reserve: SnapshotReserve;
  /**
   * Reports that the snapshot of `head` cannot be read because of `error`. This node then no longer
   * uses it.
   */
  reportDamaged(head: SnapshotHead, error: QuorateError): void;
  /** Returns the header of the group's newest snapshot; `null` if there is none. */
  latest(group: number): SnapshotHead | null;
  /** Returns the size of the group's newest snapshot file. 0 means that there is none. */
  fileBytes(group: number): number;
  /** Total size of the newest snapshot files of all groups. */
  readonly totalBytes: number;
  /**
   * Writes a snapshot, then removes older ones. Throws if a snapshot of the group is already being
   * written. After an error, nothing has changed. The image is always released.
   */
  write(head: SnapshotHead, image: Image, done: Done): void;
  /**
   * Reads the group's newest snapshot; the result is `null` if there is none. `push` gets the state
   * of the machines in chunks. Discard the chunks unless `done` reports success.
   */
  read(group: number, push: (chunk: Uint8Array) => void, done: Done<SnapshotHead | null>): void;
  /** Reads a part of the snapshot file of `slot`; the result is `null` if the file is gone. */
  readBytes(group: number, slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void;
  /**
   * Keeps the snapshot file of `slot`, even when newer ones arrive, until the returned function is
   * called.
   */
  retain(group: number, slot: number): () => void;
  /**
   * Checks a complete file that was received from a peer, syncs and closes it, makes it the group's
   * newest snapshot, and removes older ones. After an error, the file is gone.
   */
  adopt(file: DiskFile, group: number, slot: number, done: Done<SnapshotHead>): void;
  /** The groups that have files in the folder of the snapshots. */
  readonly groups: ReadonlySet<number>;
  /**
   * Deletes all files of the group. No snapshot of the group may be written or received meanwhile.
   */
  remove(group: number, done: Done): void;
}

interface StoredSnapshot {
  readonly head: SnapshotHead;
  readonly bytes: number;
  /** Number of current readers of the file. */
  readers: number;
}

/**
 * Opens the snapshots folder. Keeps the newest snapshot of each group. Removes older snapshots and
 * unfinished files, except for one file per group, which reserves space for the next snapshot.
 *
 * Errors: `LOG_NEWER`, `WRONG_CLUSTER`, `LOG_FAILED`.
 */
export function openSnapshots(options: SnapshotsOptions, done: Done<Snapshots>): void {
  const { disk, cluster } = options;
  const snapshots = new FolderSnapshots(options);
  const fail = (error: QuorateError): void => {
    done(error, snapshots);
  };
  disk.list(SNAPSHOT_FOLDER, (listError, names) => {
    if (listError !== null) return fail(listError);
    snapshots.reserve.noteFiles(names);
    runInOrder(
      names.filter((name) => parseReserveName(name) === 0),
      (name, next) => {
        const path = `${SNAPSHOT_FOLDER}/${name}`;
        if (parseSnapshotName(name) === null) return snapshots.reserve.recycle(path, next);
        disk.open(path, (openError, file) => {
          if (openError?.code === "LOG_CORRUPT") {
            snapshots.reportDamagedFile(path, openError);
            return next(null, undefined);
          }
          if (openError !== null) return next(openError, undefined);
          readSnapshotHead(file, cluster, (error, found) => {
            file.close(() => {
              if (error === null) snapshots.addSnapshot(found.head, file.bytes);
              else if (error.code === "LOG_CORRUPT") snapshots.reportDamagedFile(path, error);
              else return next(error, undefined);
              next(null, undefined);
            });
          });
        });
      },
      (error) => {
        if (error !== null) return fail(error);
        snapshots.removeOlder(() => done(null, snapshots));
      },
    );
  });
}

class FolderSnapshots implements Snapshots {
  readonly faults: WalFault[] = [];
  readonly #options: SnapshotsOptions;
  /** Snapshots by group, in ascending order of slots. The last one is the newest. */
  readonly #snapshots = new Map<number, StoredSnapshot[]>();
  readonly #groupsWriting = new Set<number>();
  /** Paths of the files that cannot be read. */
  readonly #damaged = new Set<string>();
  readonly reserve: SnapshotReserve;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.reserve = new SnapshotReserve(options.disk, options.limits.chunkBytes);
  }

  get groups(): ReadonlySet<number> {
    const damagedGroups = [...this.#damaged].map((path) => groupOfFile(path.slice(SNAPSHOT_FOLDER.length + 1)));
    return new Set([...this.#snapshots.keys(), ...this.reserve.groups, ...damagedGroups]);
  }

  latest(group: number): SnapshotHead | null {
    return this.#snapshots.get(group)?.at(-1)?.head ?? null;
  }

  fileBytes(group: number): number {
    return this.#snapshots.get(group)?.at(-1)?.bytes ?? 0;
  }

  get totalBytes(): number {
    let bytes = 0;
    for (const snapshots of this.#snapshots.values()) bytes += snapshots.at(-1)?.bytes ?? 0;
    return bytes;
  }

  reportDamaged(head: SnapshotHead, error: QuorateError): void {
    const snapshots = this.#snapshots.get(head.group) ?? [];
    this.#snapshots.set(
      head.group,
      snapshots.filter((one) => one.head.slot !== head.slot),
    );
    this.reportDamagedFile(snapshotPath(head.group, head.slot), error);
  }

  reportDamagedFile(path: string, error: QuorateError): void {
    this.faults.push({ file: path, offset: Number(error.detail["offset"] ?? 0), why: "the snapshot is damaged" });
    this.#damaged.add(path);
  }

  addSnapshot(head: SnapshotHead, bytes: number): void {
    const snapshots = this.#snapshots.get(head.group) ?? [];
    if (snapshots.some((one) => one.head.slot === head.slot)) return;
    snapshots.push({ head, bytes, readers: 0 });
    snapshots.sort((left, right) => left.head.slot - right.head.slot);
    this.#snapshots.set(head.group, snapshots);
  }

  write(head: SnapshotHead, image: Image, done: Done): void {
    const { disk, cluster, limits, logBytes } = this.#options;
    const path = snapshotPath(head.group, head.slot);
    if (this.#groupsWriting.has(head.group))
      throw new RangeError(`a snapshot of group ${head.group} is being written already`);
    this.#groupsWriting.add(head.group);
    const { group } = head;
    const pace = new WritePace(limits.chunkBytes, logBytes);
    writeSnapshotFile(disk, cluster, path, head, image, pace, this.reserve, (error, bytes) => {
      const end = (): void => {
        this.#groupsWriting.delete(group);
        done(error, undefined);
      };
      if (error === null) this.#addNewest(head, bytes, () => this.reserve.extend(group, bytes, end));
      else end();
    });
  }

  #addNewest(head: SnapshotHead, bytes: number, done: () => void): void {
    this.addSnapshot(head, bytes);
    this.removeOlder(done);
  }

  read(group: number, push: (chunk: Uint8Array) => void, done: Done<SnapshotHead | null>): void {
    const head = this.latest(group);
    if (head === null) {
      // Listing the folder only makes `done` run in a later turn, as in all other cases. The list
      // itself is not used.
      this.#options.disk.list(SNAPSHOT_FOLDER, (error) => {
        done(error, null);
      });
      return;
    }
    const release = this.retain(group, head.slot);
    this.#withFile(snapshotPath(group, head.slot), (error, file, close) => {
      const end = (failure: QuorateError | null): void => {
        release();
        close(() => {
          done(failure, failure === null ? head : null);
        });
      };
      if (error !== null) end(error);
      else readSnapshotFile(file, this.#options.cluster, push, (readError) => end(readError));
    });
  }

  readBytes(group: number, slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void {
    if (!this.#snapshots.get(group)?.some((one) => one.head.slot === slot)) {
      this.#options.disk.list(SNAPSHOT_FOLDER, (error) => {
        done(error, null);
      });
      return;
    }
    const release = this.retain(group, slot);
    this.#withFile(snapshotPath(group, slot), (error, file, close) => {
      if (error !== null) {
        release();
        return done(error, null);
      }
      const bytesTotal = file.bytes;
      file.read(position, bytesMax, (readError, bytes) => {
        release();
        close(() => {
          done(readError, readError === null ? { bytesTotal, bytes } : null);
        });
      });
    });
  }

  retain(group: number, slot: number): () => void {
    const snapshot = this.#snapshots.get(group)?.find((one) => one.head.slot === slot);
    if (snapshot === undefined) return () => undefined;
    snapshot.readers += 1;
    let released = false;
    return () => {
      if (released) return;
      released = true;
      snapshot.readers -= 1;
    };
  }

  adopt(file: DiskFile, group: number, slot: number, done: Done<SnapshotHead>): void {
    const { path, bytes } = file;
    const discard = (error: QuorateError): void => {
      this.reserve.discard(file, bytes, () => done(error, undefined as never));
    };
    readSnapshotFile(
      file,
      this.#options.cluster,
      () => undefined,
      (readError, head) => {
        if (readError !== null) return discard(readError);
        if (head.group !== group || head.slot !== slot) return discard(misnamedSnapshot(path, head));
        file.sync((syncError) => {
          if (syncError !== null) return discard(syncError);
          file.close(() => {
            this.#options.disk.rename(path, snapshotPath(group, slot), (renameError) => {
              // Do not reserve space for the next snapshot yet: the replica must install this one soon,
              // because its peers keep the entries after it only for some seconds.
              if (renameError === null) this.#addNewest(head, bytes, () => done(null, head));
              else this.reserve.recycle(path, () => done(renameError, undefined as never));
            });
          });
        });
      },
    );
  }

  remove(group: number, done: Done): void {
    this.#snapshots.delete(group);
    this.reserve.forget(group);
    this.#options.disk.list(SNAPSHOT_FOLDER, (error, names) => {
      if (error !== null) return done(error, undefined);
      const paths = names.filter((name) => groupOfFile(name) === group).map((name) => `${SNAPSHOT_FOLDER}/${name}`);
      for (const path of paths) this.#damaged.delete(path);
      runInOrder(paths, (path, next) => this.#options.disk.remove(path, next), done);
    });
  }

  /**
   * Keeps the newest snapshot of each group. Removes the older ones that are not being read. If the
   * disk cannot remove a file now, the next call tries again. This is no error: the newest snapshots
   * are complete.
   */
  removeOlder(done: () => void): void {
    const older: StoredSnapshot[] = [];
    for (const [group, snapshots] of this.#snapshots) {
      const newest = snapshots.at(-1);
      const remaining = snapshots.filter((one) => one === newest || one.readers > 0);
      older.push(...snapshots.filter((one) => !remaining.includes(one)));
      this.#snapshots.set(group, remaining);
    }
    this.#removeDamaged(() => {
      runInOrder(
        older,
        ({ head, bytes }, next) => {
          this.reserve.recycle(snapshotPath(head.group, head.slot), (error) => {
            // If the group has left meanwhile, its files are gone.
            const isCovered = (this.latest(head.group)?.slot ?? 0) > head.slot;
            if (error !== null && isCovered) this.addSnapshot(head, bytes);
            next(null, undefined);
          });
        },
        done,
      );
    });
  }

  /** Removes the damaged snapshots that the newest snapshot of their group covers. */
  #removeDamaged(done: () => void): void {
    const covered: string[] = [];
    for (const path of this.#damaged) {
      const { group, slot } = parseSnapshotName(path.slice(SNAPSHOT_FOLDER.length + 1))!;
      const newestSlot = this.latest(group)?.slot ?? 0;
      // If the slots are equal, an intact file has replaced the damaged one under the same name.
      if (newestSlot === slot) this.#damaged.delete(path);
      else if (newestSlot > slot) covered.push(path);
    }
    runInOrder(
      covered,
      (path, next) => {
        this.#options.disk.remove(path, (error) => {
          if (error === null) this.#damaged.delete(path);
          next(null, undefined);
        });
      },
      done,
    );
  }

  #withFile(
    path: string,
    use: (error: QuorateError | null, file: DiskFile, close: (then: () => void) => void) => void,
  ): void {
    this.#options.disk.open(path, (error, file) => {
      use(error, file, (then) => {
        if (error !== null) return then();
        file.close(() => {
          then();
        });
      });
    });
  }
}

function misnamedSnapshot(path: string, head: SnapshotHead): QuorateError {
  return logCorrupt(path, 0, `it is the snapshot of group ${head.group} to slot ${head.slot}, not what its name says`);
}
