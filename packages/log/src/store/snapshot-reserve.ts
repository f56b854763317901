import type { QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";

/** Ratio of a group's reserved space to the size of its newest snapshot. */
export const RESERVE_FACTOR = 1.125;

const RESERVE_SUFFIX = ".space";

/** The file that the groups with snapshots of format 2 share, and the group under which it is listed. */
const SHARED_RESERVE_NAME = "shared.space";
const ALL_GROUPS = -1;

const NO_BYTES = new Uint8Array(0);

/**
 * Reserves disk space for the next snapshot of each group, in the form of an unused file. So a
 * checkpoint usually succeeds even on a full disk. A snapshot from a peer uses this space too.
 */
export class SnapshotReserve {
  readonly #disk: Disk;
  readonly #chunkBytes: number;
  readonly #isShared: boolean;
  /**
   * The path of the unused file of each group. If there was no space to rename the file, it still
   * has the name that it had before.
   */
  readonly #paths = new Map<number, string>();
  /** The groups whose file is out of `#paths`, but keeps its name, because `extend` works on it. */
  readonly #extending = new Set<number>();
  /**
   * The groups whose file is being renamed or removed, each with the work that waits for that. Operations on one name may complete
   * in any order, so a second one could give the same file to two writers, or list one that is gone.
   */
  readonly #renaming = new Map<number, (() => void)[]>();
  /** The size of the file after the last `extend`; Infinity if it is unknown, because an earlier process has left it. */
  extendedBytes = 0;

  /**
   * @param chunkBytes - the number of bytes to write at a time.
   * @param isShared - whether one file serves all groups.
   */
  constructor(disk: Disk, chunkBytes: number, isShared: boolean = false) {
    this.#isShared = isShared;
    this.#disk = disk;
    this.#chunkBytes = chunkBytes;
  }

  /** The groups for which space is reserved. */
  get groups(): Iterable<number> {
    return this.#paths.keys();
  }

  has(group: number): boolean {
    return this.#paths.has(this.#ownerOf(group));
  }

  /** Notes the groups for which one of these files reserves space. */
  noteFiles(names: readonly string[]): void {
    for (const group of names.map(parseReserveName))
      if (group !== 0 && group === this.#ownerOf(Math.abs(group))) this.#paths.set(group, reservePath(group));
    if (this.#paths.size > 0) this.extendedBytes = Infinity;
  }

  /** Forgets the file of `group`, because the caller deletes all files of the group. */
  forget(group: number): void {
    this.#paths.delete(group);
  }

  /**
   * Creates the file `path` for a snapshot of the group `user`. If space is reserved for it, the new
   * file takes it. The file then has that size and old content, and needs new disk space only if it
   * becomes longer. If there is no space to rename the reserved file, it stays reserved.
   */
  createFile(path: string, user: number, done: Done<DiskFile>): void {
    const group = this.#ownerOf(user);
    const reservedPath = this.#paths.get(group);
    this.#paths.delete(group);
    if (reservedPath === undefined) return this.#disk.create(path, 0, () => NO_BYTES, done);
    this.#rename(group, reservedPath, path, (renameError) => {
      if (renameError !== null) {
        if (hasChangedNothing(renameError)) this.#paths.set(group, reservedPath);
        return done(renameError, undefined as never);
      }
      this.#disk.open(path, (openError, file) => {
        if (openError === null) return done(null, file);
        const end = (): void => done(openError, undefined as never);
        if (hasChangedNothing(openError)) this.recycle(path, end);
        else this.#disk.remove(path, end);
      });
    });
  }

  /**
   * Closes a file that {@link createFile} has created, and removes it. Space that was reserved
   * before is reserved again.
   *
   * @param reservedBytes - the size of the file when it was created.
   */
  discard(file: DiskFile, reservedBytes: number, done: () => void): void {
    // If the file has filled the disk, the log needs the additional space.
    file.truncate(reservedBytes, (error) => {
      file.close(() => {
        // After a failed write, the disk may not be able to store anything in this file.
        if (reservedBytes === 0 || error !== null) this.#disk.remove(file.path, done);
        else this.recycle(file.path, done);
      });
    });
  }

  /**
   * Reserves the space of an unused file for the group's next snapshot. If the group already has
   * such a reserve, removes the file.
   */
  recycle(path: string, done: Done): void {
    const group = this.#ownerOf(groupOfFile(path.slice(SNAPSHOT_FOLDER.length + 1)));
    const isTaken = this.#paths.has(group) || (this.#extending.has(group) && path !== reservePath(group));
    if (group === 0 || isTaken || this.#renaming.has(group)) return this.#disk.remove(path, done);
    this.#rename(group, path, reservePath(group), (error) => {
      if (error !== null && !hasChangedNothing(error)) return done(error, undefined);
      this.#paths.set(group, error === null ? reservePath(group) : path);
      done(null, undefined);
    });
  }

  /**
   * Reserves more space than the newest snapshot takes, because the next one may be larger. If there
   * is not even space for another snapshot of the same size, changes nothing: the log needs the rest
   * of the disk. Nobody can use the reserved space meanwhile.
   */
  extend(user: number, snapshotBytes: number, onEnded: () => void): void {
    const group = this.#ownerOf(user);
    const waiting = this.#renaming.get(group);
    if (waiting !== undefined) return void waiting.push(() => this.extend(user, snapshotBytes, onEnded));
    const path = reservePath(group);
    const reservedPath = this.#paths.get(group);
    // There was no space to rename the file, so there is none to extend it.
    if (reservedPath !== undefined && reservedPath !== path) return onEnded();
    this.#paths.delete(group);
    this.#extending.add(group);
    const done = (): void => {
      this.#extending.delete(group);
      onEnded();
    };
    const onOpened: Done<DiskFile> = (error, file) => {
      if (error === null) return this.#fill(group, file, snapshotBytes, done);
      if (reservedPath !== undefined) this.#paths.set(group, path);
      else this.extendedBytes = 0;
      done();
    };
    if (reservedPath === undefined) this.#disk.create(path, 0, () => NO_BYTES, onOpened);
    else this.#disk.open(path, onOpened);
  }

  /** Removes the unused files of all groups but `keptGroup`. One that cannot be removed stays reserved. */
  release(keptGroup: number, done: () => void): void {
    const remove = (group: number, next: Done): void => {
      const path = this.#paths.get(group);
      if (path === undefined || group === keptGroup) return next(null, undefined);
      this.#paths.delete(group);
      const onRemoved: Done = (error) => {
        if (error === null) this.extendedBytes = 0;
        else if (hasChangedNothing(error)) this.#paths.set(group, path);
        next(null, undefined);
      };
      this.#changeName(group, (end) => this.#disk.remove(path, end), onRemoved);
    };
    runInOrder([...this.#paths.keys()], remove, done);
  }

  #rename(group: number, from: string, to: string, done: Done): void {
    this.#changeName(group, (end) => this.#disk.rename(from, to, end), done);
  }

  #changeName(group: number, begin: (end: Done) => void, done: Done): void {
    const waiting: (() => void)[] = [];
    this.#renaming.set(group, waiting);
    begin((error) => {
      this.#renaming.delete(group);
      done(error, undefined);
      for (const run of waiting) run();
    });
  }

  #ownerOf(group: number): number {
    return this.#isShared ? ALL_GROUPS : group;
  }

  #fill(group: number, file: DiskFile, snapshotBytes: number, done: () => void): void {
    const bytesBefore = file.bytes;
    const bytesWanted = Math.ceil(snapshotBytes * RESERVE_FACTOR);
    const cutTo = (bytes: number): void => this.discard(file, (this.extendedBytes = bytes), done);
    const end = (): void => {
      this.extendedBytes = file.bytes;
      file.close(() => {
        this.#paths.set(group, file.path);
        done();
      });
    };
    const next = (): void => {
      const bytesMissing = Math.min(this.#chunkBytes, bytesWanted - file.bytes);
      if (bytesMissing <= 0) return end();
      file.write(file.bytes, [new Uint8Array(bytesMissing)], (error) => {
        if (error === null) next();
        else if (error.code === "DISK_FULL" && file.bytes >= snapshotBytes) end();
        else cutTo(bytesBefore);
      });
    };
    // After deletions, the previous snapshot has space that the log may need.
    if (bytesBefore > bytesWanted) file.truncate(bytesWanted, (error) => (error === null ? end() : cutTo(0)));
    else next();
  }
}

/**
 * Whether an operation that failed with this error has changed nothing, and may succeed later. After
 * any other error, this process must not rely on the file.
 */
function hasChangedNothing({ code }: QuorateError): boolean {
  return code === "DISK_FULL" || code === "OVERLOADED";
}

/** Returns the group that a file in the folder of the snapshots belongs to; 0 if it has none. */
export function groupOfFile(name: string): number {
  return Number(/^\d+/.exec(name)?.[0] ?? 0);
}

/**
 * Returns the group that the file of this name reserves space for. 0 means that it is not such a
 * file.
 */
export function parseReserveName(name: string): number {
  if (name === SHARED_RESERVE_NAME) return ALL_GROUPS;
  return /^[1-9]\d*\.space$/.test(name) ? Number(name.slice(0, -RESERVE_SUFFIX.length)) : 0;
}

function reservePath(group: number): string {
  return `${SNAPSHOT_FOLDER}/${group === ALL_GROUPS ? SHARED_RESERVE_NAME : group + RESERVE_SUFFIX}`;
}
