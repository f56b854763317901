import type { QuorateError } from "@quorate/base";

/**
 * A callback that reports the end of an operation. It is called once, in a later turn of the event
 * loop. `error` is null on success.
 */
export type Done<T = void> = (error: QuorateError | null, value: T) => void;

/**
 * Access to the files of one data folder. All paths are relative to that folder and use `/`.
 * Callbacks always run in a later turn of the event loop.
 *
 * The code of an error says what the caller can do:
 *
 * - `DISK_FULL`: there is no space to create or extend a file. Nothing changed. The operation works
 *   again once there is space.
 * - `OVERLOADED`: the process lacks file descriptors or memory at the moment. Nothing changed. Try
 *   again.
 * - `LOG_CORRUPT`, only from `open` and `read`: the disk cannot read these bytes. Other bytes of
 *   the same file may be readable.
 * - `NOT_WRITABLE`: the process lacks the permission, or the file system is read-only.
 * - `LOG_FAILED`: any other failure. The state of the file is unknown, and this process must not
 *   rely on it any more.
 */
export interface Disk {
  /**
   * Allocates a zeroed buffer of at least `bytes` bytes. {@link DiskFile.writeThrough} may write
   * bytes from the start of such a buffer faster than bytes from other memory.
   */
  buffer(bytes: number): Uint8Array;
  /**
   * Creates the folder if needed, and claims it for this process. `done` gets a function that
   * releases the folder. The end of the process releases it too. If another process holds the
   * folder, the error is `FOLDER_IN_USE`.
   *
   * @param lost - called if another process took over the folder. That can happen only after this
   * process was suspended for some seconds.
   */
  claim(done: Done<() => void>, lost?: (error: QuorateError) => void): void;
  /** Lists the names in a folder, sorted. The list is empty if the folder does not exist. */
  list(folder: string, done: Done<readonly string[]>): void;
  /**
   * Removes a file durably. It is not an error if the file does not exist. A path that ends with `/` names a folder, which
   * is removed only if it is empty.
   */
  remove(path: string, done: Done): void;
  /**
   * Creates a file of `bytes` bytes, and makes it and its directory entry durable. The file is not
   * sparse: every byte is written, with the content that `fill(position, length)` returns. It is an
   * error if the file exists. A disk that has finished with an earlier result of `fill` may pass it as `spent`, and
   * `fill` may then overwrite it.
   */
  create(
    path: string,
    bytes: number,
    fill: (position: number, length: number, spent?: Uint8Array) => Uint8Array,
    done: Done<DiskFile>,
  ): void;
  open(path: string, done: Done<DiskFile>): void;
  /**
   * Renames a file durably, and replaces a file that exists at `to`. The caller must have synced
   * the content before. Like `create`, it creates missing folders.
   */
  rename(from: string, to: string, done: Done): void;
  /**
   * Measures the free space, in bytes; Infinity if it is unknown. `done` may run at once. Without this
   * method, a node notices that space is short only when a write fails.
   */
  measureFree?(done: (bytes: number) => void): void;
  /**
   * Like `open`, `DiskFile.read` and `close`, but blocks the process, and throws the error. It is for
   * the rare block that a step needs and has not requested in time. Without this method, a node keeps
   * all its data in memory.
   */
  readNow?: ((path: string, position: number, bytes: number) => Uint8Array) | undefined;
  /**
   * Writes a few bytes into a file at the top of the claimed folder, and creates it if needed. It blocks the process, and throws the
   * error. It does not sync: the bytes must outlast the process, but a power cut may lose or tear them. Without this method, a
   * node that is the only voter records its results a second after its replies, instead of before them.
   */
  writeNow?: ((path: string, position: number, bytes: Uint8Array) => void) | undefined;
}

/**
 * An open file. After a write or sync has failed with `LOG_FAILED`, all later ones fail too, since
 * the state of the file is unknown.
 */
export interface DiskFile {
  readonly path: string;
  /** The present length in bytes. */
  readonly bytes: number;
  /**
   * Writes the parts one after the other, starting at `position`. A write beyond the end extends
   * the file.
   */
  write(position: number, parts: readonly Uint8Array[], done: Done): void;
  /**
   * Writes bytes at `position` and makes them durable. Earlier writes may remain unsynced. May be
   * faster than {@link write} followed by {@link sync}.
   */
  writeThrough(position: number, bytes: Uint8Array, done: Done): void;
  /** Makes everything durable that was written before this call (fdatasync). */
  sync(done: Done): void;
  /** Shortens the file to this length, if it is longer. Durable after the next {@link sync}. */
  truncate(bytes: number, done: Done): void;
  /**
   * Reads `bytes` bytes from `position` on. Returns fewer only at the end of the file. The caller
   * may change the result.
   */
  read(position: number, bytes: number, done: Done<Uint8Array>): void;
  /**
   * Like {@link read}, but returns what the device has, which after a failed sync may differ from the page cache. The
   * result is `null` if the file system cannot tell.
   */
  readThrough?: ((position: number, bytes: number, done: Done<Uint8Array | null>) => void) | undefined;
  close(done: Done): void;
}
