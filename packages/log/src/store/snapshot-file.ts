import { QuorateError } from "@quorate/base";
import type { Image } from "@quorate/machine";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { logCorrupt } from "../errors.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { ReadDriver, readerOf, type ReadFile, type Reads, runReads, type Writes } from "../format/file-reads.ts";
import { encodeImage, type Push } from "../format/image-chunks.ts";
import { readOutline, readWhole, type SnapshotFile } from "../format/read-snapshot.ts";
import type { SnapshotReserve } from "./snapshot-reserve.ts";
import type { WritePace } from "./write-pace.ts";

/** Suffix of the name of a snapshot file that is being written. */
export const UNFINISHED_SNAPSHOT_SUFFIX = ".new";

/** A file, or a part of one, that is only read. */
export type ReadableFile = Pick<DiskFile, "path" | "bytes" | "read">;

/** The bytes of a snapshot file, which are generated on demand. */
export interface SnapshotContent<T> {
  readonly group: number;
  readonly writes: Writes<T>;
  /** Called before each write. May throw to abort. */
  readonly check?: (() => void) | undefined;
  /** By default, `writes` reads from the same disk. */
  readonly read?: ReadFile;
  /** A larger file fails with `DISK_FULL`. */
  readonly bytesMax?: number;
  release(): void;
}

/**
 * Writes a snapshot file under a temporary name, syncs it, then renames it. So a file under a final
 * name is always complete. Older snapshots of the group stay unchanged. Releases `content` in any
 * case, also after an error.
 *
 * `done` gets the size of the file in bytes, and what the generator has returned. Errors: `DISK_FULL`;
 * `LOG_FAILED`; any `QuorateError` that `content` throws; `LOG_CORRUPT` if it throws something else.
 * After an error, the unfinished file is gone.
 *
 * @param reserve - has the space that is reserved for this snapshot. After an error, it has this
 * space again, unless the disk has failed.
 */
export function writeSnapshotFile<T>(
  disk: Disk,
  path: string,
  content: SnapshotContent<T>,
  pace: WritePace,
  reserve: SnapshotReserve,
  done: Done<{ readonly bytes: number; readonly value: T }>,
): void {
  const unfinishedPath = path + UNFINISHED_SNAPSHOT_SUFFIX;
  const fail = (error: QuorateError): void => done(error, undefined as never);
  reserve.createFile(unfinishedPath, content.group, (createError, file) => {
    if (createError !== null) {
      content.release();
      return fail(createError);
    }
    const reservedBytes = file.bytes;
    const abort = (error: QuorateError): void => {
      content.release();
      reserve.discard(file, reservedBytes, () => fail(error));
    };
    const finish = (bytes: number, value: T): void => {
      content.release();
      file.sync((syncError) => {
        file.close((closeError) => {
          const error = syncError ?? closeError;
          if (error !== null) return disk.remove(unfinishedPath, () => fail(error));
          disk.rename(unfinishedPath, path, (renameError) => {
            if (renameError === null) done(null, { bytes, value });
            else reserve.recycle(unfinishedPath, () => fail(renameError));
          });
        });
      });
    };
    let chunks: (readonly Uint8Array[])[] = [];
    const driver = new ReadDriver(checked(content, unfinishedPath), content.read ?? readerOf(disk), (chunk) =>
      chunks.push(chunk),
    );
    const next = (position: number): void => {
      const count = pace.beginWrite();
      driver.run(
        () => chunks.length >= count || (chunks.length > 0 && pace.isOverdue),
        (contentError, last) => {
          if (contentError !== null) return abort(contentError);
          pace.endEncoding();
          const buffers = chunks.flat();
          chunks = [];
          const end = buffers.reduce((at, bytes) => at + bytes.length, position);
          if (end > (content.bytesMax ?? Infinity)) return abort(reserveNeeded(path));
          const proceed = (error: QuorateError | null): void => {
            if (error !== null) abort(error);
            else if (last === null) pace.rest(() => next(end));
            // A reserved file may be longer than its new content.
            else file.truncate(end, (endError) => (endError === null ? finish(end, last.value) : abort(endError)));
          };
          if (last !== null && buffers.length === 0) proceed(null);
          else file.write(position, buffers, proceed);
        },
      );
    };
    next(0);
  });
}

export function reserveNeeded(path: string): QuorateError {
  const message = `${path} would leave too little disk space for later checkpoints. "quorate status" says how much is missing`;
  return new QuorateError("DISK_FULL", message, { outcome: "not-applied", detail: { file: path } });
}

/** Calls `check` before each step. An image runs code of the application, so whatever it throws only fails the write. */
function* checked<T>({ writes, check }: SnapshotContent<T>, path: string): Writes<T> {
  try {
    for (let bytes: Uint8Array = new Uint8Array(0); ;) {
      check?.();
      const step = writes.next(bytes);
      if (step.done === true) return step.value;
      bytes = yield step.value;
    }
  } catch (thrown) {
    if (thrown instanceof QuorateError) throw thrown;
    throw logCorrupt(path, 0, `its image could not be encoded: ${String(thrown)}`, thrown);
  }
}

/**
 * Generates the parts of a snapshot file on demand: first the header, then one chunk at a time.
 * Does not release the image.
 *
 * @param chunkBytes - bytes of the image in one chunk; 1 or more.
 */
export function* snapshotParts(
  cluster: string,
  head: SnapshotHead,
  image: Image,
  chunkBytes: number,
): Generator<readonly Uint8Array[], void> {
  yield* encodeImage(cluster, head, image, chunkBytes);
}

/** Runs `reads` on an open file. */
export function readOpenFile<T>(file: ReadableFile, reads: Reads<T>, done: Done<T>): void {
  runReads(reads, ({ position, bytes }, next) => file.read(position, bytes, next), done);
}

/** Reads and checks a file that is a whole snapshot. See {@link readSnapshotFile}. */
export function* readCompleteFile(
  { path, bytes }: ReadableFile,
  cluster: string,
  push: Push | null,
): Reads<SnapshotFile> {
  const file = yield* readOutline(path, bytes, cluster);
  yield* readWhole([file], cluster, push);
  return file;
}

/**
 * Reads a whole snapshot file. `push` gets the state of the machines (the image) in chunks, in
 * order; with null, the file is only checked. Discard the chunks unless `done` reports success, because
 * a later part of the file may be damaged. Errors: `LOG_CORRUPT`, whose details contain the offset of
 * the damage; `LOG_NEWER`, `WRONG_CLUSTER`.
 */
export function readSnapshotFile(
  file: ReadableFile,
  cluster: string,
  push: Push | null,
  done: Done<SnapshotHead>,
): void {
  readOpenFile(file, readCompleteFile(file, cluster, push), (error, read) => done(error, read?.head));
}
