import { type Clock, QuorateError } from "@quorate/base";
import type { FrozenTable, Image } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { logCorrupt } from "../errors.ts";
import { encodeSnapshot } from "../format/encode-snapshot.ts";
import { OpenReads, readerOf, type ReadFile, type Reads, runReads } from "../format/file-reads.ts";
import { chooseGuesses, type RowCopy, toleratingDamage, writeMended } from "../format/mend.ts";
import { chooseMerging, planMerge } from "../format/merge-plan.ts";
import { readImage, readOutline, readWhole, type SnapshotFile } from "../format/read-snapshot.ts";
import { parseSnapshotName, SNAPSHOT_FOLDER, snapshotPath } from "../format/snapshot-format.ts";
import type { PartContent } from "../format/write-part.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { WalFault } from "../wal/recovered.ts";
import { BackupReader } from "./backup-reader.ts";
import { findDamage } from "./damage.ts";
import type { SnapshotLimits } from "./limits.ts";
import { Reserves, type SnapshotSpace, UNMEASURED_SPACE } from "./reserves.ts";
import { type Pin, type PinPurpose, Snapshot } from "./snapshot-chain.ts";
import { readCompleteFile, readOpenFile, reserveNeeded, writeSnapshotFile } from "./snapshot-file.ts";
import { groupOfFile, parseReserveName, type SnapshotReserve } from "./snapshot-reserve.ts";
import { WritePace } from "./write-pace.ts";

/** A reader learns within seconds why its snapshot is gone, so few slots must be remembered. */
const REVOKED_SLOTS_MAX = 8;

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
  /** Bounds the time for which such a write is encoded. */
  readonly clock?: Pick<Clock, "nowMs" | "after">;
}

/** A part of a snapshot file, to be sent to a peer or client. */
export interface SnapshotBytes {
  /** Size of the whole file. */
  readonly bytesTotal: number;
  readonly bytes: Uint8Array;
}

export interface OfferedSnapshot {
  readonly group: number;
  readonly slot: number;
  readonly bytesTotal: number;
}

/** What decides which files a checkpoint merges. */
export interface MergeOptions {
  /** Merges as little as possible. */
  readonly isStopping: boolean;
  /** Reads no file, for a state whose files are damaged. */
  readonly mergesNothing?: boolean;
  /** Merges all files, if there is space. */
  readonly dropsDeadData?: boolean;
}

/** The rows that an image leaves out. */
export interface RowsToSave extends MergeOptions {
  readonly tables: readonly FrozenTable[];
  /** The snapshot that has all other rows; null if `tables` have all. */
  readonly base: Snapshot | null;
  /** Called when the snapshot is durable, before older files are removed. */
  onSaved(snapshot: Snapshot): void;
}

/** The snapshots of peers, for a mend. */
export interface Donors {
  readonly copies: readonly RowCopy[];
  /** Gives no bytes if it cannot get them. */
  readonly read: ReadFile;
  /** Returns why the mend must end; null while it may go on. */
  findAbort(): QuorateError | null;
}

/** What a checkpoint writes. */
export interface CheckpointImage extends Image {
  /** With these, the snapshot gets format 2. */
  readonly rows?: RowsToSave | undefined;
  /** Called before each write. Throws to abort. */
  readonly check?: () => void;
  /** Whether the checkpoint has time to give way to calls. Asked before each write. */
  readonly givesWay?: (() => boolean) | undefined;
}

/**
 * Opens the snapshots folder. Keeps the newest snapshot of each group. Removes older snapshots and
 * unfinished files, except for one file per group, which reserves space for the next snapshot.
 *
 * Errors: `LOG_NEWER`, `WRONG_CLUSTER`, `LOG_FAILED`.
 */
export function openSnapshots(options: SnapshotsOptions, done: Done<Snapshots>): void {
  const { disk, cluster } = options;
  const snapshots = new Snapshots(options);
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

/**
 * The folder with the snapshots of all groups. Each group keeps its newest snapshot, older ones while they are pinned,
 * and the files on which these build.
 *
 * An older snapshot that is only leased, to a backup or a peer, stays while the disk can spare its space. Beyond that, it
 * takes the place of the reserve, until the next snapshot or the log needs the space (rule 65).
 */
export class Snapshots {
  /** The damage that was found. Its file is kept until an intact snapshot covers more slots. */
  readonly faults: WalFault[] = [];
  /** The size of all files that `write` has completed. */
  writtenBytes = 0;
  space: SnapshotSpace = UNMEASURED_SPACE;
  readonly #options: SnapshotsOptions;
  /** Snapshots by group, in ascending order of slots. The last one is the newest. Each has a file of its own. */
  readonly #snapshots = new Map<number, Snapshot[]>();
  readonly #groupsWriting = new Set<number>();
  /** The paths that a checkpoint or a received file is about to get. Two snapshots of a slot may have other bytes. */
  readonly #claimedPaths = new Set<string>();
  /** Paths of the files that cannot be read. */
  readonly #damaged = new Set<string>();
  readonly #reserves: Reserves;
  /** By group: how many checkpoints in a row have found the disk full. */
  readonly #shortages = new Map<number, number>();
  /** By group: the last snapshot that a peer has offered, if it was too large. */
  readonly #refused = new Map<number, OfferedSnapshot>();

  /** By group: the slots of the last snapshots whose leases were revoked. */
  readonly #revoked = new Map<number, readonly number[]>();

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.#reserves = new Reserves(options.disk, options.limits.chunkBytes);
  }

  /** Takes back the space of a file that is not needed. */
  get reserve(): SnapshotReserve {
    return this.#reserves.own;
  }

  /** The groups that have files in the folder. */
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

  /** The size of all files of the newest snapshot; 0 if there is none. */
  fileBytes(group: number): number {
    return this.newest(group)?.bytes ?? 0;
  }

  /** The same for all groups together. */
  get totalBytes(): number {
    let bytes = 0;
    for (const snapshots of this.#snapshots.values()) bytes += snapshots.at(-1)?.bytes ?? 0;
    return bytes;
  }

  /** Whether a backup or a peer reads any snapshot. */
  get hasLeases(): boolean {
    return [...this.#snapshots.values()].some((all) => all.some(({ isLeased }) => isLeased));
  }

  /** Whether a pin keeps files that a newer snapshot has replaced. */
  get hasOlderFiles(): boolean {
    return [...this.#snapshots.values()].some((all) => all.length > (all.at(-1)?.files.length ?? 0));
  }

  /** The size of the snapshot that a replica needs after `appliedTo`, if it did not fit; otherwise 0. */
  refusedBytes(group: number, appliedTo: number): number {
    const offer = this.#refused.get(group);
    return offer !== undefined && offer.slot > appliedTo ? offer.bytesTotal : 0;
  }

  /**
   * Stops using the snapshot of `head`, and those that build on it. The files from which the state reads stay in use,
   * because they are the only copy of its other rows.
   */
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
    this.#addFault(findDamage(error)?.file ?? snapshotPath(group, slot), error);
  }

  reportDamagedFile(path: string, error: QuorateError): void {
    this.#addFault(path, error);
    this.#damaged.add(path);
  }

  noteReserves(names: readonly string[]): void {
    this.#reserves.noteFiles(names);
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

  /**
   * Writes a snapshot, then removes older ones. Only one of a group may be written at a time. After an error, nothing
   * has changed. The image is always released.
   */
  write(head: SnapshotHead, image: CheckpointImage, done: Done): void {
    const { group, slot } = head;
    const path = snapshotPath(group, slot);
    if (this.#groupsWriting.has(group)) throw new RangeError(`a snapshot of group ${group} is being written already`);
    this.#groupsWriting.add(group);
    const end = (error: QuorateError | null = null): void => {
      this.#groupsWriting.delete(group);
      done(error, undefined);
    };
    const existing = this.#find(group, slot);
    // A state may read from a file of format 2, so that is never replaced, and replaces none.
    const isSaved = existing !== undefined && (existing.hasRows || image.rows !== undefined);
    if (isSaved || this.#claimedPaths.has(path)) {
      image.release();
      return this.#later(() => end(isSaved ? null : sameSlot(group, slot)));
    }
    this.#claimedPaths.add(path);
    const onWritten: Done<Snapshot> = (error, snapshot) => {
      this.#claimedPaths.delete(path);
      if (error !== null) return end(error);
      const { previous } = snapshot;
      // A pin keeps a file on the disk, but damage may have taken it out of use during the write.
      if (previous !== null && this.#find(group, previous.head.slot) !== previous) {
        this.#damaged.add(path);
        return end(
          new QuorateError("TOO_STALE", `${path} builds on a file that is damaged`, { outcome: "not-applied" }),
        );
      }
      // The same state has another length if a peer has cut it into other chunks.
      if (existing !== undefined && existing.bytes !== snapshot.bytes) this.#replace(existing, snapshot.files[0]!);
      this.#add(snapshot);
      image.rows?.onSaved(snapshot);
      this.#cleanUpAfter(snapshot, end);
    };
    // The state may let go of its files while the space is freed.
    const pin = image.rows?.base?.pin("merge");
    this.#makeSpace(() => {
      this.#writeFile(head, image, onWritten);
      pin?.release();
    });
  }

  /** Must be called before a new file takes its space. `done` may run at once. */
  #makeSpace(done: () => void): void {
    if (this.#leasesTakeTooMuch) this.revokeLeases(done);
    else done();
  }

  get #leasesTakeTooMuch(): boolean {
    const bytes = this.#listDispensable().reduce((sum, { files }) => sum + files[0]!.bytes, 0);
    return bytes > (this.#shortages.size > 0 ? 0 : this.space.leasedBytesMax);
  }

  /** Removes the older snapshots that only backups and peers read. `done` may run at once. */
  revokeLeases(done: () => void): void {
    const dispensable = this.#listDispensable();
    if (dispensable.length === 0) return done();
    for (const snapshot of dispensable) {
      const { group, slot } = snapshot.head;
      const before = this.#revoked.get(group) ?? [];
      if (snapshot.isLeased) this.#revoked.set(group, [...before, slot].slice(-REVOKED_SLOTS_MAX));
      snapshot.revoke();
    }
    this.removeOlder(done);
  }

  wasRevoked(group: number, slot: number): boolean {
    return this.#revoked.get(group)?.includes(slot) === true;
  }

  /** The older snapshots whose own files this node does not need. */
  #listDispensable(): readonly Snapshot[] {
    return [...this.#snapshots.values()].flatMap((all) => {
      const newest = all.at(-1);
      if (all.length <= (newest?.files.length ?? 0)) return [];
      const needed = new Set(all.flatMap((one) => (one === newest || one.isInUse ? one.chain : [])));
      return all.filter((one) => !needed.has(one));
    });
  }

  #cleanUpAfter(saved: Snapshot, done: () => void): void {
    this.removeOlder(() => {
      // Another group's checkpoint waits for the space.
      const isAwaited = this.#shortages.size > 0 && this.space.checkpointsFit;
      if (isAwaited || this.#leasesTakeTooMuch) done();
      else this.#reserves.renew(saved, this.#listNewest, () => done());
    });
  }

  /**
   * Replaces a damaged snapshot by a full file of the same slot (rule 58). No other one of the group may be written
   * meanwhile. The damaged files stay until the rename, because they may have the only copy of rows that peers lack.
   *
   * @param onReplaced - called before the older files are removed.
   */
  mend(snapshot: Snapshot, donors: Donors, onReplaced: () => void, done: Done): void {
    const { disk, cluster, limits } = this.#options;
    const { head, path } = snapshot.files[0]!;
    const { group } = head;
    const [mend, pin] = [{ files: snapshot.files, donors: donors.copies }, snapshot.pin("merge")];
    const readOwn = toleratingDamage(readerOf(disk));
    const read: ReadFile = (wanted, next) => {
      const abort = donors.findAbort();
      if (abort !== null) next(abort, undefined as never);
      else (snapshot.hasFile(wanted.path) ? readOwn : donors.read)(wanted, next);
    };
    const end = (error: QuorateError | null = null): void => {
      pin.release();
      done(error, undefined);
    };
    runReads(chooseGuesses(mend, cluster), read, (guessError, choices) => {
      if (guessError !== null) return end(guessError);
      if (this.#shortages.has(group)) this.revokeLeases(() => undefined);
      const loan = this.#reserves.borrow(group, this.#shortages.has(group) || this.space.needsReserve(group, 0));
      const writes = writeMended(mend, choices, cluster, limits.chunkBytes);
      const content = { group, writes, read, release: (): void => undefined };
      writeSnapshotFile(disk, path, content, new WritePace(limits.chunkBytes), loan.reserve, (error, written) => {
        loan.end();
        if (error?.code === "DISK_FULL") this.#shortages.set(group, 1);
        else this.#shortages.delete(group);
        if (error !== null) return end(error);
        const all = this.#snapshots.get(group) ?? [];
        must(!all.some(({ previous }) => previous === snapshot), "no snapshot builds on one that is mended");
        const mended = this.#replace(snapshot, { path, head, bytes: written.bytes, parts: [written.value] });
        this.writtenBytes += written.bytes;
        onReplaced();
        this.#cleanUpAfter(mended, end);
      });
    });
  }

  /** Must be called when `file` has taken the path of `snapshot`. */
  #replace(snapshot: Snapshot, file: SnapshotFile): Snapshot {
    const { group } = snapshot.head;
    const others = (this.#snapshots.get(group) ?? []).filter((one) => one !== snapshot);
    const replacement = snapshot.replaceBy(file);
    this.#snapshots.set(group, others);
    this.#add(replacement);
    return replacement;
  }

  #writeFile(head: SnapshotHead, image: CheckpointImage, done: Done<Snapshot>): void {
    const { disk, cluster, limits, logBytes, clock } = this.#options;
    const [{ group, slot }, { rows, check }] = [head, image];
    const path = snapshotPath(group, slot);
    const shortages = rows === undefined ? 0 : (this.#shortages.get(group) ?? 0);
    const merge = rows === undefined ? null : selectMerged(rows, shortages);
    const pin = rows?.base?.pin("merge");
    const keptBytes = merge?.kept?.bytes ?? 0;
    const mayShare = shortages > 0 || (rows !== undefined && this.space.needsReserve(group, keptBytes));
    const loan = this.#reserves.borrow(group, mayShare);
    const bytesMax = this.#findBytesMax(group) - keptBytes;
    const writes = encodeSnapshot(cluster, head, image, merge, limits.chunkBytes);
    const content = { group, writes, check, bytesMax, release: () => image.release() };
    writeSnapshotFile(
      disk,
      path,
      content,
      new WritePace(limits.chunkBytes, logBytes, clock, image.givesWay),
      loan.reserve,
      (error, written) => {
        pin?.release();
        loan.end();
        if (error?.code === "DISK_FULL") this.#shortages.set(group, (this.#shortages.get(group) ?? 0) + 1);
        else this.#shortages.delete(group);
        const fail = (): void => done(error, undefined as never);
        if (error?.code === "DISK_FULL" && this.space.checkpointsFit)
          return this.#reserves.releaseOthers(loan, group, fail);
        if (error !== null) return fail();
        const { bytes, value: parts } = written;
        this.writtenBytes += bytes;
        done(null, new Snapshot({ path, bytes, head, parts }, merge?.kept ?? null));
      },
    );
  }

  /** A snapshot that is no larger than the one that it replaces is always allowed. */
  #findBytesMax(group: number): number {
    const others = this.#listNewest().filter(({ head }) => head.group !== group);
    return Math.max(this.fileBytes(group), this.space.snapshotBytesMax(others.map(({ bytes }) => bytes)));
  }

  /**
   * Reads the group's newest snapshot; the result is `null` if there is none. `push` gets the state of the machines in
   * chunks. Discard them unless `done` reports success. The error is `TOO_STALE` if the read has failed because its file
   * was replaced.
   *
   * @param omitsRows - whether to read only the image of a snapshot of format 2.
   */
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

  /** Like `read`, but only checks the files. Begins again if they are replaced meanwhile. */
  check(group: number, done: Done<SnapshotHead | null>): void {
    const onRead: Done<SnapshotHead | null> = (error, head) =>
      error?.code === "TOO_STALE" ? this.check(group, done) : done(error, head);
    this.#readNewest(group, (files) => readWhole(files, this.#options.cluster, null), onRead);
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
      files.close(() => {
        if (error === null) done(null, snapshot.head);
        else done(snapshot.isReplaced ? sameSlot(group, snapshot.head.slot) : error, null);
      });
    });
  }

  /** Reads a part of the snapshot of `slot`; the result is `null` if it is gone, or was replaced meanwhile. */
  readBytes(group: number, slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void {
    const snapshot = this.#find(group, slot);
    if (snapshot === undefined) return this.#later((error) => done(error, null));
    const pin = snapshot.pin("transfer");
    readerOf(this.#options.disk)(snapshot.locate(position, bytesMax), (error, bytes) => {
      pin.release();
      // The position was one in the old files. Neither these bytes nor an error say anything about the new one.
      if (snapshot.isReplaced) return done(null, null);
      done(error, error === null ? { bytesTotal: snapshot.bytes, bytes } : null);
    });
  }

  /** Returns null if the snapshot of `slot` is gone. It must be pinned between the reads. */
  openBackup(group: number, slot: number): BackupReader | null {
    const { disk, cluster } = this.#options;
    const snapshot = this.#find(group, slot);
    return snapshot === undefined ? null : new BackupReader(snapshot, cluster, readerOf(disk));
  }

  /** Returns undefined if the snapshot of `slot` is gone. */
  pin(group: number, slot: number, purpose: PinPurpose): Pin | undefined {
    return this.#find(group, slot)?.pin(purpose);
  }

  /**
   * Creates the file for a snapshot from a peer, in the space that the group has reserved.
   *
   * @param lacksSpace - lets a group with rows take the shared reserve instead. The next checkpoint renews it.
   */
  createReceived(path: string, offer: OfferedSnapshot, lacksSpace: boolean, done: Done<DiskFile>): void {
    const { group, bytesTotal } = offer;
    if (bytesTotal > this.#findBytesMax(group) || !this.space.admits(group, bytesTotal)) {
      this.#refused.set(group, offer);
      return this.#later(() => done(reserveNeeded(path), undefined as never));
    }
    this.#refused.delete(group);
    const create = (): void => {
      const loan = this.#reserves.borrow(group, lacksSpace && this.newest(group)?.hasRows === true);
      loan.reserve.createFile(path, group, (error, file) => {
        loan.end();
        done(error, file);
      });
    };
    if (lacksSpace) this.revokeLeases(create);
    else this.#makeSpace(create);
  }

  /**
   * Checks a complete file that was received from a peer, syncs and closes it, makes it the group's newest snapshot,
   * and removes older ones. After an error, the file is gone.
   */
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
            this.#shortages.delete(group);
            // Do not reserve space for the next snapshot yet: the replica must install this one soon,
            // because its peers keep the entries after it only for some seconds.
            this.removeOlder(() => done(null, head));
          });
        });
      });
    });
  }

  /** Deletes all files of the group, pinned or not. No snapshot of it may be written or received meanwhile. */
  remove(group: number, done: Done): void {
    this.#snapshots.delete(group);
    this.reserve.forget(group);
    this.#refused.delete(group);
    this.#revoked.delete(group);
    this.#shortages.delete(group);
    this.#options.disk.list(SNAPSHOT_FOLDER, (error, names) => {
      if (error !== null) return done(error, undefined);
      const paths = names.filter((name) => groupOfFile(name) === group).map((name) => `${SNAPSHOT_FOLDER}/${name}`);
      for (const path of paths) this.#damaged.delete(path);
      // The newest file goes first, so that none is left without those on which it builds.
      runInOrder(paths.reverse(), (path, next) => this.#options.disk.remove(path, next), done);
    });
  }

  /**
   * Keeps the newest snapshot of each group. Removes the older ones that are not pinned. If the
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
    // They have left the list before the first is removed, so nobody can find and pin them any more. The newest go
    // first, so that a crash leaves no file without those on which it builds.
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
        else this.#add(new Snapshot(snapshot.files[0]!, null));
      }
      done();
    };
    this.#reserves.recycle(snapshot, this.newest(group), end);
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

  readonly #listNewest = (): readonly Snapshot[] => [...this.#snapshots.values()].flatMap((all) => all.at(-1) ?? []);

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

/** Divides the files of the base into those that are merged into the new one, and the snapshot that is `kept` below it. */
function selectMerged(
  { tables, base, isStopping, mergesNothing, dropsDeadData = false }: RowsToSave,
  shortages: number,
): Omit<PartContent, "image"> & { readonly kept: Snapshot | null } {
  const chain = base?.chain ?? [];
  const files = chain.map(({ files: [file] }) => file!.parts);
  const merging = chooseMerging(isStopping, dropsDeadData, shortages);
  const count = mergesNothing === true ? 0 : planMerge(files, tables, merging);
  const kept = chain[count] ?? null;
  const previous = kept && { slot: kept.head.slot, part: files[count]![0]! };
  return { tables, merged: files.slice(0, count).flat(), previous, kept };
}

function sameSlot(group: number, slot: number): QuorateError {
  return new QuorateError("TOO_STALE", `group ${group} is getting another snapshot of slot ${slot}`, {
    outcome: "not-applied",
  });
}

function misnamedSnapshot(path: string, head: SnapshotHead): QuorateError {
  return logCorrupt(path, 0, `it is the snapshot of group ${head.group} to slot ${head.slot}, not what its name says`);
}
