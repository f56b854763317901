import { QuorateError } from "@quorate/base";
import type { Image } from "@quorate/machine";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { logCorrupt, logNewer, wrongCluster } from "../errors.ts";
import { viewOf } from "../wal/format.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import {
  CHUNK_HEADER_BYTES,
  chunkChecksum,
  decodeHeader,
  encodeChunkHeader,
  encodeHeader,
  HEADER_BYTES_MAX,
  SNAPSHOT_VERSION,
} from "./snapshot-format.ts";
import type { SnapshotReserve } from "./snapshot-reserve.ts";
import type { WritePace } from "./write-pace.ts";

/** Suffix of the name of a snapshot file that is being written. */
export const UNFINISHED_SNAPSHOT_SUFFIX = ".new";

const NO_CHUNK = new Uint8Array(0);

/** A file, or a part of one, that is only read. */
export type ReadableFile = Pick<DiskFile, "path" | "bytes" | "read">;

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
  const unfinishedPath = path + UNFINISHED_SNAPSHOT_SUFFIX;
  reserve.createFile(unfinishedPath, head.group, (createError, file) => {
    if (createError !== null) {
      image.release();
      return done(createError, 0);
    }
    const reservedBytes = file.bytes;
    const abort = (error: QuorateError): void => {
      image.release();
      reserve.discard(file, reservedBytes, () => done(error, 0));
    };
    const finish = (bytes: number): void => {
      image.release();
      file.sync((syncError) => {
        file.close((closeError) => {
          const error = syncError ?? closeError;
          if (error !== null) return disk.remove(unfinishedPath, () => done(error, 0));
          disk.rename(unfinishedPath, path, (renameError) => {
            if (renameError === null) done(null, bytes);
            else reserve.recycle(unfinishedPath, () => done(renameError, 0));
          });
        });
      });
    };
    const parts = snapshotParts(cluster, head, image, pace.chunkBytes);
    const next = (position: number): void => {
      let buffers: readonly Uint8Array[];
      try {
        buffers = takeParts(parts, pace.beginWrite());
      } catch (thrown) {
        if (thrown instanceof QuorateError) return abort(thrown);
        const why = `its image could not be encoded: ${String(thrown)}`;
        return abort(logCorrupt(unfinishedPath, position, why, thrown));
      }
      if (buffers.length === 0) {
        return file.truncate(position, (error) => {
          if (error !== null) abort(error);
          else finish(position);
        });
      }
      const end = buffers.reduce((at, bytes) => at + bytes.length, position);
      file.write(position, buffers, (error) => {
        if (error !== null) abort(error);
        else next(end);
      });
    };
    next(0);
  });
}

/** Returns the buffers of the next `count` parts of a file, or of all parts that are left. */
function takeParts(parts: Iterator<readonly Uint8Array[], void>, count: number): readonly Uint8Array[] {
  const buffers: Uint8Array[] = [];
  for (let taken = 0; taken < count; taken++) {
    const part = parts.next();
    if (part.done === true) break;
    buffers.push(...part.value);
  }
  return buffers;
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
  const header = encodeHeader(cluster, head);
  const decoded = decodeHeader(header, cluster);
  if (decoded.state !== "whole") throw new RangeError("the head of the snapshot is too large for its header");
  let { checksum } = decoded;
  yield [header];
  for (;;) {
    const chunk = image.next(chunkBytes);
    if (chunk?.length === 0) continue;
    checksum = chunkChecksum(checksum, chunk ?? NO_CHUNK);
    yield [encodeChunkHeader(chunk?.length ?? 0, checksum), chunk ?? NO_CHUNK];
    if (chunk === null) return;
  }
}

/**
 * Reads and checks the header of a snapshot file. Errors: `LOG_CORRUPT`, `LOG_NEWER`,
 * `WRONG_CLUSTER`.
 */
export function readSnapshotHead(
  file: ReadableFile,
  cluster: string,
  done: Done<{ readonly head: SnapshotHead; readonly bytes: number; readonly checksum: number }>,
): void {
  file.read(0, HEADER_BYTES_MAX, (error, bytes) => {
    const fail = (failure: QuorateError): void => {
      done(failure, undefined as never);
    };
    if (error !== null) return fail(error);
    const headerInFile = decodeHeader(bytes, cluster);
    switch (headerInFile.state) {
      case "whole":
        return done(null, headerInFile);
      case "newer":
        return fail(logNewer(file.path, headerInFile.version, SNAPSHOT_VERSION));
      case "other cluster":
        return fail(wrongCluster("another cluster", cluster));
      case "damaged":
        return fail(logCorrupt(file.path, 0, "the header of the snapshot is damaged"));
    }
  });
}

/**
 * Reads a whole snapshot file. `push` gets the state of the machines (the image) in chunks, in
 * order. Discard the chunks unless `done` reports success, because a later part of the file may be
 * damaged. Errors: those of {@link readSnapshotHead}. The details of `LOG_CORRUPT` contain the
 * offset of the damage.
 */
export function readSnapshotFile(
  file: ReadableFile,
  cluster: string,
  push: (chunk: Uint8Array) => void,
  done: Done<SnapshotHead>,
): void {
  const fail = (error: QuorateError): void => {
    done(error, undefined as never);
  };
  readSnapshotHead(file, cluster, (headError, found) => {
    if (headError !== null) return fail(headError);
    // Read each chunk together with the header of the next chunk. This halves the number of reads.
    const next = (position: number, header: Uint8Array, previousChecksum: number): void => {
      if (header.length < CHUNK_HEADER_BYTES) return fail(logCorrupt(file.path, position, "the snapshot is cut short"));
      const length = viewOf(header).getUint32(0, true);
      const from = position + CHUNK_HEADER_BYTES;
      if (from + length > file.bytes) return fail(logCorrupt(file.path, position, "the length of a chunk is damaged"));
      file.read(from, length + CHUNK_HEADER_BYTES, (error, bytes) => {
        if (error !== null) return fail(error);
        const chunk = bytes.subarray(0, length);
        const checksum = chunkChecksum(previousChecksum, chunk);
        if (checksum !== viewOf(header).getUint32(4, true))
          return fail(logCorrupt(file.path, position, "a chunk is damaged"));
        if (length === 0) {
          if (from === file.bytes) return done(null, found.head);
          return fail(logCorrupt(file.path, from, "something follows the end of the snapshot"));
        }
        try {
          push(chunk);
        } catch (thrown) {
          return fail(logCorrupt(file.path, position, `the image cannot be restored: ${String(thrown)}`, thrown));
        }
        next(from + length, bytes.slice(length), checksum);
      });
    };
    file.read(found.bytes, CHUNK_HEADER_BYTES, (error, header) => {
      if (error !== null) fail(error);
      else next(found.bytes, header, found.checksum);
    });
  });
}
