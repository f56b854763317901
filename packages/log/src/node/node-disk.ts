import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { argument, isOutOfSpace, PRIVATE_FILE_MODE, PRIVATE_FOLDER_MODE, QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { diskFailed, diskFull } from "../disk/disk-errors.ts";
import { writeThenSync } from "../disk/write-then-sync.ts";
import { type DescriptorReserve, NO_RESERVE } from "./descriptor-reserve.ts";
import { toDiskError, isShortage } from "./errno.ts";
import { claimFolder } from "./folder-claim.ts";
import { FreeSpace } from "./free-space.ts";
import { allocatePages } from "./page-memory.ts";
import { ThroughDescriptor } from "./through-descriptor.ts";
import { type FsErrorOrNull, readAll, writeAll } from "./write-all.ts";

/** Delay before syncing the parents of a new folder again, after a shortage of file descriptors. */
const RETRY_MS = 50;

/**
 * Bytes per write while a new file is filled. Generating them blocks the event loop for a tenth of
 * a millisecond.
 */
const FILL_BYTES = 256 * 1024;

/** A new file is synced in steps of this size, because the writes of the log queue behind each sync on the device. */
const FILL_SYNC_BYTES = 8 * FILL_BYTES;

/**
 * Creates a {@link Disk} that stores its files in `folder`. After it has created, renamed or
 * removed a file, it also syncs the directory.
 *
 * @param reserve - descriptors for opening files when the process has no others left. The default
 * is none.
 */
export function createNodeDisk(folder: string, reserve: DescriptorReserve = NO_RESERVE): Disk {
  argument.checkArguments("createNodeDisk", { folder: argument.text(1), reserve: argument.anything }, arguments);
  return new NodeDisk(folder, reserve);
}

type OpenCallback = (error: FsErrorOrNull, descriptor: number) => void;

class NodeDisk implements Disk {
  readonly #folder: string;
  readonly #freeSpace = new FreeSpace();
  readonly #reserve: DescriptorReserve;
  /** The last file of `writeNow` stays open, because a network file system makes a round trip for each open and close. */
  #writtenNow: { readonly path: string; readonly descriptor: number } | null = null;

  constructor(folder: string, reserve: DescriptorReserve) {
    this.#folder = folder;
    this.#reserve = reserve;
  }

  buffer(bytes: number): Uint8Array {
    return allocatePages(bytes);
  }

  claim(done: Done<() => void>, lost: (error: QuorateError) => void = () => undefined): void {
    // Windows cannot sync a folder, and the lock on the folder is a Unix socket.
    if (process.platform === "win32") {
      const message = `${this.#folder} cannot be a data folder: nodes do not run on Windows, where they could lose acknowledged writes. Run the node in WSL 2 or in a container. Clients do run on Windows`;
      return void setImmediate(
        done,
        new QuorateError("BAD_OPTION", message, { outcome: "not-applied" }),
        () => undefined,
      );
    }
    const onClaimed: Done<() => void> = (error, release) =>
      done(error, () => {
        this.#closeWrittenNow();
        release();
      });
    this.#makeFolder(this.#folder, (error) => {
      if (error === null) claimFolder(this.#folder, onClaimed, lost);
      else
        done(
          isNotAFolder(error)
            ? createNotAFolderError(this.#folder, error)
            : toDiskError("claim", this.#folder, 0, error),
          () => undefined,
        );
    });
  }

  measureFree(done: (bytes: number) => void): void {
    this.#freeSpace.measure(this.#folder, done);
  }

  list(folder: string, done: Done<readonly string[]>): void {
    fs.readdir(this.#path(folder), (error, names) => {
      if (error?.code === "ENOENT") done(null, []);
      else if (error !== null) done(toDiskError("list", folder, 0, error), []);
      else done(null, names.sort());
    });
  }

  remove(path: string, done: Done): void {
    if (this.#writtenNow?.path === path) this.#closeWrittenNow();
    const change = (changed: (error: FsErrorOrNull) => void): void => {
      const remove = path.endsWith("/") ? fs.rmdir : fs.unlink;
      remove(this.#path(path), (error) =>
        changed(error?.code === "ENOENT" || error?.code === "ENOTEMPTY" ? null : error),
      );
    };
    this.#changeFolders([path], change, (error) => {
      done(error === null || error.code === "ENOENT" ? null : toDiskError("remove", path, 0, error), undefined);
    });
  }

  create(
    path: string,
    bytes: number,
    fill: (position: number, length: number, spent?: Uint8Array) => Uint8Array,
    done: Done<DiskFile>,
  ): void {
    const absolute = this.#path(path);
    const fail = (error: NodeJS.ErrnoException): void => {
      done(isOutOfSpace(error) ? diskFull(path, bytes, error) : toDiskError("create", path, 0, error), NO_FILE);
    };
    this.#makeFolder(dirname(absolute), (folderError) => {
      if (folderError !== null) return fail(folderError);
      let descriptor = -1;
      const change = (changed: (error: FsErrorOrNull) => void): void => {
        this.#open(absolute, "wx+", (openError, opened) => {
          if (openError !== null) return changed(openError);
          descriptor = opened;
          fillFile(opened, bytes, fill, changed);
        });
      };
      this.#changeFolders([path], change, (error) => {
        if (error === null) return done(null, this.#file(path, descriptor, bytes));
        if (descriptor < 0) return fail(error);
        fs.close(descriptor, () => fs.unlink(absolute, () => fail(error)));
      });
    });
  }

  open(path: string, done: Done<DiskFile>): void {
    this.#open(this.#path(path), "r+", (error, descriptor) => {
      if (error !== null) return done(toDiskError("open", path, 0, error), NO_FILE);
      fs.fstat(descriptor, (statError, stat) => {
        if (statError === null) return done(null, this.#file(path, descriptor, stat.size));
        fs.close(descriptor, () => {
          done(toDiskError("open", path, 0, statError), NO_FILE);
        });
      });
    });
  }

  readNow(path: string, position: number, bytes: number): Uint8Array {
    const buffer = new Uint8Array(bytes);
    let [descriptor, count] = [-1, 0];
    try {
      descriptor = this.#openNow(this.#path(path), fs.constants.O_RDONLY);
      for (let read = -1; count < bytes && read !== 0; count += read)
        read = fs.readSync(descriptor, buffer, count, bytes - count, position + count);
    } catch (error) {
      throw toDiskError("read", path, position + count, error as NodeJS.ErrnoException);
    } finally {
      if (descriptor >= 0) fs.closeSync(descriptor);
      this.#reserve.refill();
    }
    return buffer.subarray(0, count);
  }

  writeNow(path: string, position: number, bytes: Uint8Array): void {
    let count = 0;
    try {
      if (this.#writtenNow?.path !== path) this.#closeWrittenNow();
      this.#writtenNow ??= {
        path,
        descriptor: this.#openNow(this.#path(path), fs.constants.O_WRONLY | fs.constants.O_CREAT),
      };
      while (count < bytes.length)
        count += fs.writeSync(this.#writtenNow.descriptor, bytes, count, bytes.length - count, position + count);
    } catch (error) {
      throw toDiskError("write", path, position + count, error as NodeJS.ErrnoException);
    }
  }

  #closeWrittenNow(): void {
    // The error of a close could only say that unsynced bytes are not on the device, which nobody has been promised.
    if (this.#writtenNow !== null) fs.close(this.#writtenNow.descriptor, () => this.#reserve.refill());
    this.#writtenNow = null;
  }

  #openNow(absolute: string, flags: number): number {
    try {
      return fs.openSync(absolute, flags, PRIVATE_FILE_MODE);
    } catch (error) {
      if (!isShortage(error as NodeJS.ErrnoException) || !this.#reserve.release()) throw error;
      return fs.openSync(absolute, flags, PRIVATE_FILE_MODE);
    }
  }

  rename(from: string, to: string, done: Done): void {
    if (this.#writtenNow?.path === from || this.#writtenNow?.path === to) this.#closeWrittenNow();
    const change = (changed: (error: FsErrorOrNull) => void): void =>
      fs.rename(this.#path(from), this.#path(to), changed);
    const end = (error: FsErrorOrNull): void =>
      done(error === null ? null : toDiskError("rename", from, 0, error), undefined);
    // The new entry becomes durable before the removal of the old one.
    const move = (): void => this.#changeFolders([to, from], change, end);
    if (dirname(from) === dirname(to)) move();
    else this.#makeFolder(dirname(this.#path(to)), (error) => (error === null ? move() : end(error)));
  }

  #path(path: string): string {
    return join(this.#folder, path);
  }

  #file(path: string, descriptor: number, bytes: number): DiskFile {
    return new NodeFile(path, descriptor, bytes, () => this.#reserve.refill());
  }

  /** Opens a file. Uses a reserved descriptor if there is no other. */
  #open(absolute: string, flags: string, done: OpenCallback): void {
    fs.open(absolute, flags, PRIVATE_FILE_MODE, (error, descriptor) => {
      if (error === null || !isShortage(error) || !this.#reserve.release()) return done(error, descriptor);
      let newDescriptor = -1;
      try {
        // Open synchronously, or a new connection could take the released descriptor.
        newDescriptor = fs.openSync(absolute, flags, PRIVATE_FILE_MODE);
      } catch (thrown) {
        return done(thrown as NodeJS.ErrnoException, newDescriptor);
      }
      done(null, newDescriptor);
    });
  }

  /**
   * Runs `change`, which adds or removes the directory entries of `paths`, and then syncs their
   * folders. Without these syncs, the change would not be durable: a sync of a file does not cover
   * its directory entry (fsync(2)).
   *
   * The folders are opened before `change` runs, so that a shortage of descriptors is noticed
   * before anything has changed.
   */
  #changeFolders(
    paths: readonly string[],
    change: (changed: (error: FsErrorOrNull) => void) => void,
    done: (error: FsErrorOrNull) => void,
  ): void {
    const folders = [...new Set(paths.map((path) => dirname(this.#path(path))))];
    this.#syncFoldersAfter(folders, [], change, done);
  }

  #syncFoldersAfter(
    folders: readonly string[],
    folderDescriptors: readonly number[],
    change: (changed: (error: FsErrorOrNull) => void) => void,
    done: (error: FsErrorOrNull) => void,
  ): void {
    const end = (error: FsErrorOrNull): void => {
      closeAll(folderDescriptors, (closeError) => done(error ?? closeError));
    };
    const folder = folders[folderDescriptors.length];
    if (folder !== undefined) {
      this.#open(folder, "r", (error, descriptor) => {
        if (error !== null) end(error);
        else this.#syncFoldersAfter(folders, [...folderDescriptors, descriptor], change, done);
      });
      return;
    }
    change((error) => {
      if (error !== null) end(error);
      else syncAll(folderDescriptors, end);
    });
  }

  /** Creates a folder and its missing parents, and makes their directory entries durable. */
  #makeFolder(path: string, done: (error: FsErrorOrNull) => void): void {
    fs.mkdir(path, { recursive: true, mode: PRIVATE_FOLDER_MODE }, (error, firstCreatedFolder) => {
      if (error !== null) return done(error);
      if (firstCreatedFolder === undefined) return done(null);
      const parents: string[] = [];
      for (let folder = dirname(path); ; folder = dirname(folder)) {
        parents.push(folder);
        if (folder === dirname(firstCreatedFolder) || folder === dirname(folder)) break;
      }
      const sync = (): void => {
        this.#syncFoldersAfter(
          parents,
          [],
          (changed) => setImmediate(changed, null),
          (syncError) => {
            // Repeat only the sync. If the caller repeated the whole operation, the folder would
            // exist already, and its entry would never be synced.
            if (syncError !== null && isShortage(syncError)) setTimeout(sync, RETRY_MS);
            else done(syncError);
          },
        );
      };
      sync();
    });
  }
}

class NodeFile implements DiskFile {
  readonly path: string;
  bytes: number;
  readonly #descriptor: number;
  readonly #throughDescriptor: ThroughDescriptor;
  readonly #onClosed: () => void;
  #failure: QuorateError | null = null;

  /** @param onClosed - called when the file is closed, and its descriptor is free again. */
  constructor(path: string, descriptor: number, bytes: number, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#throughDescriptor = new ThroughDescriptor(descriptor);
    this.path = path;
    this.#descriptor = descriptor;
    this.bytes = bytes;
  }

  write(position: number, parts: readonly Uint8Array[], done: Done): void {
    if (this.#failure !== null) return this.#refuse(done);
    // Make only one system call. Each takes a turn of the event loop, which is long on a busy node.
    const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    if (bytes.length === 0) return void setImmediate(done, null, undefined);
    writeAll(this.#descriptor, bytes, position, (error) =>
      done(this.#handleWriteEnd(position, bytes.length, error), undefined),
    );
  }

  writeThrough(position: number, bytes: Uint8Array, done: Done): void {
    if (this.#failure !== null) return this.#refuse(done);
    this.#throughDescriptor.write(
      position,
      bytes,
      (error) => done(this.#handleWriteEnd(position, bytes.length, error), undefined),
      () => writeThenSync(this, position, bytes, done),
    );
  }

  /** Handles the end of a write: updates the length, or returns the error. */
  #handleWriteEnd(position: number, bytes: number, error: FsErrorOrNull): QuorateError | null {
    const end = position + bytes;
    if (error === null) {
      this.bytes = Math.max(this.bytes, end);
      return null;
    }
    // A full disk is no permanent failure, so the caller may write again later. Some file systems
    // (btrfs, ZFS) need free space even to overwrite a file.
    if (isOutOfSpace(error)) return diskFull(this.path, Math.max(0, end - this.bytes), error);
    this.#failure = diskFailed("write", this.path, position, error);
    return this.#failure;
  }

  sync(done: Done): void {
    if (this.#failure !== null) return this.#refuse(done);
    fs.fdatasync(this.#descriptor, (error) => {
      if (error !== null) this.#failure = diskFailed("sync", this.path, 0, error);
      done(this.#failure, undefined);
    });
  }

  truncate(bytes: number, done: Done): void {
    if (this.#failure !== null) return this.#refuse(done);
    fs.ftruncate(this.#descriptor, Math.min(bytes, this.bytes), (error) => {
      if (error === null) this.bytes = Math.min(bytes, this.bytes);
      else this.#failure = diskFailed("truncate", this.path, bytes, error);
      done(this.#failure, undefined);
    });
  }

  read(position: number, bytes: number, done: Done<Uint8Array>): void {
    const buffer = new Uint8Array(Math.max(0, Math.min(bytes, this.bytes - position)));
    readAll(this.#descriptor, buffer, position, (error, count) => {
      if (error === null) done(null, buffer.subarray(0, count));
      else done(toDiskError("read", this.path, position + count, error), buffer);
    });
  }

  readThrough(position: number, bytes: number, done: Done<Uint8Array | null>): void {
    this.#throughDescriptor.read(position, bytes, (stored) => done(null, stored));
  }

  close(done: Done): void {
    this.#throughDescriptor.close((throughError) => {
      fs.close(this.#descriptor, (closeError) => {
        this.#onClosed();
        const error = throughError ?? closeError ?? null;
        done(error === null ? null : diskFailed("close", this.path, 0, error), undefined);
      });
    });
  }

  #refuse(done: Done): void {
    setImmediate(done, this.#failure, undefined);
  }
}

/** Passed to a `Done` callback instead of a file if there is an error. */
const NO_FILE = undefined as unknown as DiskFile;

/** Writes the initial content of a new file and makes it durable. */
function fillFile(
  descriptor: number,
  bytes: number,
  fill: (position: number, length: number, spent?: Uint8Array) => Uint8Array,
  done: (error: FsErrorOrNull) => void,
): void {
  const next = (position: number, spent?: Uint8Array): void => {
    if (position >= bytes) return fs.fsync(descriptor, done);
    const part = fill(position, Math.min(FILL_BYTES, bytes - position), spent);
    writeAll(descriptor, part, position, (error) => {
      const end = position + part.length;
      if (error !== null) done(error);
      else if (end >= bytes || end % FILL_SYNC_BYTES !== 0) next(end, part);
      else fs.fdatasync(descriptor, (syncError) => (syncError === null ? next(end, part) : done(syncError)));
    });
  };
  next(0);
}

function syncAll(descriptors: readonly number[], done: (error: FsErrorOrNull) => void): void {
  const [first, ...others] = descriptors;
  if (first === undefined) return done(null);
  fs.fsync(first, (error) => {
    if (error !== null) done(error);
    else syncAll(others, done);
  });
}

function closeAll(descriptors: readonly number[], done: (error: FsErrorOrNull) => void): void {
  const [first, ...others] = descriptors;
  if (first === undefined) return done(null);
  fs.close(first, (error) => {
    closeAll(others, (otherError) => done(error ?? otherError));
  });
}

/** Whether the error means that the path, or a part of it, exists but is not a folder. */
function isNotAFolder({ code }: NodeJS.ErrnoException): boolean {
  return code === "EEXIST" || code === "ENOTDIR";
}

function createNotAFolderError(folder: string, cause: NodeJS.ErrnoException): QuorateError {
  const message = `${folder} cannot be the data folder: it is a file, or lies below one. Name a folder, or a path where one can be made`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { folder }, cause });
}
