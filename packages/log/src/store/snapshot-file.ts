import { plainBytes, QuorateError } from "@quorate/base";
import type { Image } from "@quorate/machine";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { logCorrupt } from "../errors.ts";
import type { Writes } from "../format/write-part.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { readerOf, type ReadFile, type Reads, runReads } from "../format/file-reads.ts";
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
  check?(): void;
  release(): void;
}

/**
 * Writes a snapshot file under a temporary name, syncs it, then renames it. So a file under a final
 * name is always complete. Older snapshots of the group stay unchanged. Releases `image` in any
 * case, also after an error.
 *
 * `done` gets the size of the file in bytes. Errors: `DISK_FULL`; `LOG_FAILED`; any `QuorateError`
 * that `image` throws; `LOG_CORRUPT` if `image` throws something else. After an error, the
 * unfinished file is gone.
 *
 * @param reserve - has the space that is reserved for this snapshot. After an error, it has this
 * space again, unless the disk has failed.
 */
export function writeSnapshotFile(
  disk: Disk,
  cluster: string,
  path: string,
  head: SnapshotHead,
  image: Image,
  pace: WritePace,
  reserve: SnapshotReserve,
  done: Done<number>,
): void {
  const writes = snapshotParts(cluster, head, image, pace.chunkBytes);
  const content = { group: head.group, writes, release: () => image.release() };
  writeContent(disk, path, content, pace, reserve, (error, written) => done(error, written?.bytes ?? 0));
}

/** The same as {@link writeSnapshotFile}, for any content. `done` also gets what its generator has returned. */
export function writeContent<T>(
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
    const next = (position: number): void =>
      takeChunks(content, pace.beginWrite(), readerOf(disk), (thrown, buffers, last) => {
        if (thrown?.error instanceof QuorateError) return abort(thrown.error);
        if (thrown !== null) {
          const why = `its image could not be encoded: ${String(thrown.error)}`;
          return abort(logCorrupt(unfinishedPath, position, why, thrown.error));
        }
        const end = buffers.reduce((at, bytes) => at + bytes.length, position);
        const proceed = (error: QuorateError | null): void => {
          if (error !== null) abort(error);
          else if (last === null) next(end);
          else file.truncate(end, (endError) => (endError === null ? finish(end, last.value) : abort(endError)));
        };
        if (last !== null && buffers.length === 0) proceed(null);
        else file.write(position, buffers, proceed);
      });
    next(0);
  });
}

/** Generates the next `count` chunks of a file, or all that are left. `done` may run at once. */
function takeChunks<T>(
  { writes, check }: SnapshotContent<T>,
  count: number,
  read: ReadFile,
  done: (thrown: { readonly error: unknown } | null, buffers: readonly Uint8Array[], end: { value: T } | null) => void,
): void {
  const buffers: Uint8Array[] = [];
  let taken = 0;
  const resume = (bytes?: Uint8Array): void => {
    for (; taken < count; taken++) {
      let step: ReturnType<Writes<T>["next"]>;
      try {
        check?.();
        step = bytes === undefined ? writes.next() : writes.next(plainBytes(bytes));
      } catch (error) {
        return done({ error }, buffers, null);
      }
      if (step.done === true) return done(null, buffers, step);
      if ("path" in step.value)
        return read(step.value, (error, next) => (error === null ? resume(next) : done({ error }, buffers, null)));
      for (const buffer of step.value) buffers.push(buffer);
    }
    done(null, buffers, null);
  };
  resume();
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
