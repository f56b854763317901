import { QuorateError } from "@quorate/base";
import { must } from "@quorate/paxos";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { logCorrupt } from "../errors.ts";
import { type CheckpointImage, RowCheckpoints, type RowsToSave } from "./row-checkpoints.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { WalFault } from "../wal/recovered.ts";
import { BackupReader } from "./backup-reader.ts";
import { OpenReads, readerOf, type Reads, runReads } from "../format/file-reads.ts";
import type { SnapshotLimits } from "./limits.ts";
import { readImage, readOutline, readWhole, type SnapshotFile } from "../format/read-snapshot.ts";
import { type Pin, type PinPurpose, Snapshot } from "./snapshot-chain.ts";
import { readCompleteFile, readOpenFile, writeSnapshotFile } from "./snapshot-file.ts";
import { parseSnapshotName, SNAPSHOT_FOLDER, snapshotPath } from "../format/snapshot-format.ts";
import { groupOfFile, parseReserveName, SnapshotReserve } from "./snapshot-reserve.ts";
import { WritePace } from "./write-pace.ts";

/** A group may grow by this factor before its next full checkpoint, after which the shared reserve follows. */
const GROWTH_FACTOR = 4 / 3;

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
   * uses it, except for the files that `keep` keeps for the state.
   */
  reportDamaged(head: SnapshotHead, error: QuorateError): void;
  /** Returns the header of the group's newest snapshot; `null` if there is none. */
  latest(group: number): SnapshotHead | null;
  newest(group: number): Snapshot | null;
  /**
   * Keeps the files from which the state of the group reads its rows, or a restore that may become its
   * state. Each call replaces the last one with the same purpose.
   */
  keep(group: number, purpose: "state" | "restore", snapshot: Snapshot | null): void;
  /** Removes the files that are no longer needed. `write` and `adopt` do this themselves. */
  removeOlder(done: () => void): void;
  /** Returns the size of the files of the group's newest snapshot. 0 means that there is none. */
  fileBytes(group: number): number;
  /** Total size of the newest snapshot files of all groups. */
  readonly totalBytes: number;
  /** The size of all files that `write` has completed. */
  readonly writtenBytes: number;
  /**
   * Writes a snapshot, then removes older ones. Throws if a snapshot of the group is already being
   * written. After an error, nothing has changed. The image is always released.
   */
  write(head: SnapshotHead, image: CheckpointImage, done: Done): void;
  /**
   * Reads the group's newest snapshot; the result is `null` if there is none. `push` gets the state
   * of the machines in chunks. Discard the chunks unless `done` reports success.
   *
   * @param omitsRows - whether to read only the image of a snapshot of format 2.
   */
  read(group: number, push: (chunk: Uint8Array) => void, done: Done<SnapshotHead | null>, omitsRows?: boolean): void;
  /** Like `read`, but only checks the files. */
  check(group: number, done: Done<SnapshotHead | null>): void;
  /** Reads a part of the snapshot file of `slot`; the result is `null` if the file is gone. */
  readBytes(group: number, slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void;
  /** Returns null unless the snapshot of `slot` has format 2. It must be pinned between the reads. */
  openBackup(group: number, slot: number): BackupReader | null;
  /** Returns undefined if the snapshot of `slot` is gone. */
  pin(group: number, slot: number, purpose: PinPurpose): Pin | undefined;
  /**
   * Creates the file for a snapshot from a peer, in the space that the group has reserved.
   *
   * @param lacksSpace - lets a group with rows take the shared reserve instead.
   */
  createReceived(path: string, group: number, lacksSpace: boolean, done: Done<DiskFile>): void;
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

/**
 * Opens the snapshots folder. Keeps the newest snapshot of each group. Removes older snapshots and
 * unfinished files, except for one file per group, which reserves space for the next snapshot.
 *
 * Errors: `LOG_NEWER`, `WRONG_CLUSTER`, `LOG_FAILED`.
 */
export function openSnapshots(options: SnapshotsOptions, done: Done<Snapshots>): void {
  const { disk, cluster } = options;
  const snapshots = new FolderSnapshots(options);
  const files: SnapshotFile[] = [];
  const fail = (error: QuorateError): void => {
    done(error, snapshots);
  };
  disk.list(SNAPSHOT_FOLDER, (listError, names) => {
    if (listError !== null) return fail(listError);
    snapshots.noteReserves(names);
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
          readOpenFile(file, readOutline(path, file.bytes, cluster), (error, found) => {
            file.close(() => {
              if (error === null) files.push(found);
              else if (error.code === "LOG_CORRUPT") snapshots.reportDamagedFile(path, error);
              else return next(error, undefined);
              next(null, undefined);
            });
          });
        });
      },
      (error) => {
        if (error !== null) return fail(error);
        snapshots.addFiles(files);
        snapshots.removeOlder(() => done(null, snapshots));
      },
    );
  });
}

class FolderSnapshots implements Snapshots {
  readonly faults: WalFault[] = [];
  readonly #options: SnapshotsOptions;
  /** Snapshots by group, in ascending order of slots. The last one is the newest. Each has a file of its own. */
  readonly #snapshots = new Map<number, Snapshot[]>();
  /** See `keep`. */
  readonly #kept = { state: new Map<number, Pin>(), restore: new Map<number, Pin>() };
  readonly #groupsWriting = new Set<number>();
  /** The paths that a checkpoint or a received file is about to get. Two snapshots of a slot may have other bytes. */
  readonly #claimedPaths = new Set<string>();
  /** Paths of the files that cannot be read. */
  readonly #damaged = new Set<string>();
  readonly #rowCheckpoints: RowCheckpoints;
  #imageBytesWritten = 0;
  readonly reserve: SnapshotReserve;

  constructor(options: SnapshotsOptions) {
    const { disk, cluster, limits } = options;
    this.#options = options;
    this.reserve = new SnapshotReserve(disk, limits.chunkBytes);
    this.#rowCheckpoints = new RowCheckpoints(disk, cluster, limits.chunkBytes, this.reserve);
  }

  get groups(): ReadonlySet<number> {
    const damagedGroups = [...this.#damaged].map((path) => groupOfFile(path.slice(SNAPSHOT_FOLDER.length + 1)));
    return new Set([...this.#snapshots.keys(), ...this.reserve.groups, ...damagedGroups]);
  }

  newest(group: number): Snapshot | null {
    return this.#snapshots.get(group)?.at(-1) ?? null;
  }

  latest(group: number): SnapshotHead | null {
    return this.newest(group)?.head ?? null;
  }

  fileBytes(group: number): number {
    return this.newest(group)?.bytes ?? 0;
  }

  get totalBytes(): number {
    let bytes = 0;
    for (const snapshots of this.#snapshots.values()) bytes += snapshots.at(-1)?.bytes ?? 0;
    return bytes;
  }

  get writtenBytes(): number {
    return this.#imageBytesWritten + this.#rowCheckpoints.writtenBytes;
  }

  keep(group: number, purpose: "state" | "restore", snapshot: Snapshot | null): void {
    if (purpose === "state" && snapshot?.pinnedFor.includes("restore") === true) this.keep(group, "restore", null);
    this.#kept[purpose].get(group)?.release();
    if (snapshot !== null) this.#kept[purpose].set(group, snapshot.pin(purpose));
  }

  reportDamaged({ group, slot }: SnapshotHead, error: QuorateError): void {
    const snapshots = this.#snapshots.get(group) ?? [];
    const inUse = snapshots.find(({ pinnedFor }) => pinnedFor.includes("state"))?.chain ?? [];
    const dropped = this.#find(group, slot)?.chain.filter((one) => !inUse.includes(one)) ?? [];
    const unusable = snapshots.filter(({ chain }) => chain.some((one) => dropped.includes(one)));
    this.#snapshots.set(
      group,
      snapshots.filter((one) => !unusable.includes(one)),
    );
    for (const { head } of unusable) this.#damaged.add(snapshotPath(group, head.slot));
    const { file } = error.detail;
    this.#addFault(
      typeof file === "string" && file.startsWith(SNAPSHOT_FOLDER) ? file : snapshotPath(group, slot),
      error,
    );
  }

  reportDamagedFile(path: string, error: QuorateError): void {
    this.#addFault(path, error);
    this.#damaged.add(path);
  }

  noteReserves(names: readonly string[]): void {
    this.reserve.noteFiles(names);
    this.#rowCheckpoints.sharedReserve.noteFiles(names);
  }

  /** Takes the files that an earlier process has left. */
  addFiles(files: readonly SnapshotFile[]): void {
    const unlinked: SnapshotFile[] = [];
    for (const file of files.toSorted((one, other) => one.head.slot - other.head.slot)) {
      const snapshot = Snapshot.link(file, this.#snapshots.get(file.head.group) ?? []);
      if (snapshot === null) unlinked.push(file);
      else this.#add(snapshot);
    }
    for (const { path, head, bytes } of unlinked) {
      this.#damaged.add(path);
      // Otherwise, that process has only ended while it removed old files.
      if (head.slot > (this.latest(head.group)?.slot ?? 0))
        this.faults.push({
          file: path,
          offset: bytes,
          why: "the snapshot builds on a file that is missing or damaged",
        });
    }
  }

  write(head: SnapshotHead, image: CheckpointImage, done: Done): void {
    const { disk, cluster, limits, logBytes } = this.#options;
    const { group, slot } = head;
    const path = snapshotPath(group, slot);
    if (this.#groupsWriting.has(group)) throw new RangeError(`a snapshot of group ${group} is being written already`);
    this.#groupsWriting.add(group);
    const end = (error: QuorateError | null = null): void => {
      this.#groupsWriting.delete(group);
      done(error, undefined);
    };
    const existing = this.#find(group, slot);
    const isSaved = existing !== undefined && (existing.hasRows || image.rows !== undefined);
    if (isSaved || this.#claimedPaths.has(path)) {
      image.release();
      return this.#later(() => end(isSaved ? null : sameSlot(group, slot)));
    }
    this.#claimedPaths.add(path);
    this.keep(group, "restore", null);
    const pace = new WritePace(limits.chunkBytes, logBytes);
    if (image.rows !== undefined) return this.#writeRows(head, image, image.rows, pace, end);
    writeSnapshotFile(disk, cluster, path, head, image, pace, this.reserve, (error, bytes) => {
      this.#claimedPaths.delete(path);
      if (error !== null) return end(error);
      this.#imageBytesWritten += bytes;
      this.#add(new Snapshot({ path, bytes, head, parts: [] }, null));
      this.removeOlder(() => this.reserve.extend(group, bytes, () => end()));
    });
  }

  #writeRows(
    head: SnapshotHead,
    image: CheckpointImage,
    rows: RowsToSave,
    pace: WritePace,
    done: (error: QuorateError | null) => void,
  ): void {
    const path = snapshotPath(head.group, head.slot);
    const pin = rows.base?.pin("merge");
    this.#rowCheckpoints.write(head, image, rows, pace, (error, snapshot) => {
      pin?.release();
      this.#claimedPaths.delete(path);
      if (error !== null) return done(error);
      const { previous } = snapshot;
      if (previous !== null && this.#find(head.group, previous.head.slot) !== previous) {
        this.#damaged.add(path);
        return done(new QuorateError("TOO_STALE", "not-applied", `${path} builds on a file that is damaged`));
      }
      this.#add(snapshot);
      rows.onSaved(snapshot);
      this.removeOlder(() => this.#rowCheckpoints.reserveFor(this.#sharedBytesWanted, () => done(null)));
    });
  }

  get #sharedBytesWanted(): number {
    const sizes = [...this.#snapshots.values()].map((all) => (all.at(-1)?.hasRows === true ? all.at(-1)!.bytes : 0));
    return Math.min(
      sizes.reduce((sum, bytes) => sum + bytes),
      Math.ceil(GROWTH_FACTOR * Math.max(...sizes)),
    );
  }

  read(
    group: number,
    push: (chunk: Uint8Array) => void,
    done: Done<SnapshotHead | null>,
    omitsRows: boolean = false,
  ): void {
    const { cluster } = this.#options;
    this.#readNewest(
      group,
      (files) => (omitsRows ? readImage(files[0]!, cluster, push) : readWhole(files, cluster, push)),
      done,
    );
  }

  check(group: number, done: Done<SnapshotHead | null>): void {
    this.#readNewest(group, (files) => readWhole(files, this.#options.cluster, null), done);
  }

  #readNewest(
    group: number,
    read: (files: readonly SnapshotFile[]) => Reads<void>,
    done: Done<SnapshotHead | null>,
  ): void {
    const snapshot = this.newest(group);
    if (snapshot === null) return this.#later((error) => done(error, null));
    const pin = snapshot.pin("check");
    const files = new OpenReads(this.#options.disk);
    runReads(read(snapshot.files), files.read, (error) => {
      pin.release();
      files.close(() => done(error, error === null ? snapshot.head : null));
    });
  }

  readBytes(group: number, slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void {
    const snapshot = this.#find(group, slot);
    if (snapshot === undefined) return this.#later((error) => done(error, null));
    const pin = snapshot.pin("transfer");
    readerOf(this.#options.disk)(snapshot.locate(position, bytesMax), (error, bytes) => {
      pin.release();
      done(error, error === null ? { bytesTotal: snapshot.bytes, bytes } : null);
    });
  }

  openBackup(group: number, slot: number): BackupReader | null {
    const { disk, cluster } = this.#options;
    const snapshot = this.#find(group, slot);
    return snapshot?.hasRows === true ? new BackupReader(snapshot, cluster, readerOf(disk)) : null;
  }

  pin(group: number, slot: number, purpose: PinPurpose): Pin | undefined {
    return this.#find(group, slot)?.pin(purpose);
  }

  createReceived(path: string, group: number, lacksSpace: boolean, done: Done<DiskFile>): void {
    if (lacksSpace && !this.reserve.has(group) && this.newest(group)?.hasRows === true)
      this.#rowCheckpoints.createInReserve(path, done);
    else this.reserve.createFile(path, group, done);
  }

  adopt(file: DiskFile, group: number, slot: number, done: Done<SnapshotHead>): void {
    const [{ path, bytes }, finalPath] = [file, snapshotPath(group, slot)];
    const discard = (error: QuorateError): void => {
      this.reserve.discard(file, bytes, () => done(error, undefined as never));
    };
    readOpenFile(file, readCompleteFile(file, this.#options.cluster, null), (readError, found) => {
      if (readError !== null) return discard(readError);
      const { head } = found;
      if (head.group !== group || head.slot !== slot) return discard(misnamedSnapshot(path, head));
      const snapshot = new Snapshot(
        { ...found, path: finalPath, parts: found.parts.map((part) => ({ ...part, path: finalPath })) },
        null,
      );
      file.sync((syncError) => {
        if (syncError !== null) return discard(syncError);
        // The replica has caught up by entries meanwhile.
        if (this.#claimedPaths.has(finalPath) || this.#find(group, slot) !== undefined)
          return discard(sameSlot(group, slot));
        this.#claimedPaths.add(finalPath);
        file.close(() => {
          this.#options.disk.rename(path, finalPath, (renameError) => {
            this.#claimedPaths.delete(finalPath);
            if (renameError !== null) return this.reserve.recycle(path, () => done(renameError, undefined as never));
            this.#add(snapshot);
            // Do not reserve space for the next snapshot yet: the replica must install this one soon,
            // because its peers keep the entries after it only for some seconds.
            this.removeOlder(() => done(null, head));
          });
        });
      });
    });
  }

  remove(group: number, done: Done): void {
    for (const byGroup of [this.#snapshots, this.#kept.state, this.#kept.restore]) byGroup.delete(group);
    this.reserve.forget(group);
    this.#options.disk.list(SNAPSHOT_FOLDER, (error, names) => {
      if (error !== null) return done(error, undefined);
      const paths = names.filter((name) => groupOfFile(name) === group).map((name) => `${SNAPSHOT_FOLDER}/${name}`);
      for (const path of paths) this.#damaged.delete(path);
      // The newest file goes first, so that none is left without those on which it builds.
      runInOrder(paths.reverse(), (path, next) => this.#options.disk.remove(path, next), done);
    });
  }

  /**
   * Keeps the newest snapshot of each group. Removes the older ones that are not being read. If the
   * disk cannot remove a file now, the next call tries again. This is no error: the newest snapshots
   * are complete.
   */
  removeOlder(done: () => void): void {
    const older: Snapshot[] = [];
    for (const [group, snapshots] of this.#snapshots) {
      const newest = snapshots.at(-1);
      if (snapshots.length <= (newest?.files.length ?? 0)) continue;
      const read = [newest, ...snapshots.filter(({ pinnedFor }) => pinnedFor.length > 0)];
      const needed = new Set(read.flatMap((one) => one?.chain ?? []));
      older.push(...snapshots.filter((one) => !needed.has(one)).reverse());
      this.#snapshots.set(
        group,
        snapshots.filter((one) => needed.has(one)),
      );
    }
    this.#removeDamaged(() =>
      runInOrder(older, (snapshot, next) => this.#dispose(snapshot, () => next(null, undefined)), done),
    );
  }

  #dispose(snapshot: Snapshot, done: () => void): void {
    const { group, slot } = snapshot.head;
    const path = snapshotPath(group, slot);
    must(snapshot.pinnedFor.length === 0, `${path} is not removed while pinned for ${snapshot.pinnedFor.join(", ")}`);
    const end: Done = (error) => {
      // If the group has left meanwhile, its files are gone.
      if (error !== null && (this.latest(group)?.slot ?? 0) > slot) {
        if (snapshot.hasRows) this.#damaged.add(path);
        else this.#add(snapshot);
      }
      done();
    };
    if (this.newest(group)?.hasRows !== true) this.reserve.recycle(path, end);
    else if (snapshot.previous === null) this.#rowCheckpoints.sharedReserve.recycle(path, end);
    else this.#options.disk.remove(path, end);
  }

  /** Removes the damaged snapshots that the newest snapshot of their group covers. */
  #removeDamaged(done: () => void): void {
    const covered: string[] = [];
    for (const path of this.#damaged) {
      const { group, slot } = parseSnapshotName(path.slice(SNAPSHOT_FOLDER.length + 1))!;
      if ((this.latest(group)?.slot ?? 0) > slot && !this.#claimedPaths.has(path)) covered.push(path);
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

  #find(group: number, slot: number): Snapshot | undefined {
    return this.#snapshots.get(group)?.find((one) => one.head.slot === slot);
  }

  #add(snapshot: Snapshot): void {
    const { group, slot } = snapshot.head;
    const snapshots = this.#snapshots.get(group) ?? [];
    this.#damaged.delete(snapshotPath(group, slot));
    if (snapshots.some((one) => one.head.slot === slot)) return;
    snapshots.push(snapshot);
    snapshots.sort((left, right) => left.head.slot - right.head.slot);
    this.#snapshots.set(group, snapshots);
  }

  #addFault(file: string, error: QuorateError): void {
    const offset = Number(error.detail["offset"] ?? 0);
    // A file that stays in use fails again at each attempt to send or to merge it.
    if (!this.faults.some((fault) => fault.file === file && fault.offset === offset))
      this.faults.push({ file, offset, why: "the snapshot is damaged" });
  }

  /** Listing the folder only makes `done` run in a later turn, as in all other cases. The list itself is not used. */
  #later(done: (error: QuorateError | null) => void): void {
    this.#options.disk.list(SNAPSHOT_FOLDER, done);
  }
}

function sameSlot(group: number, slot: number): QuorateError {
  return new QuorateError("TOO_STALE", "not-applied", `group ${group} is getting another snapshot of slot ${slot}`);
}

function misnamedSnapshot(path: string, head: SnapshotHead): QuorateError {
  return logCorrupt(path, 0, `it is the snapshot of group ${head.group} to slot ${head.slot}, not what its name says`);
}
