/** Shows a data folder with its flipped bits corrected. The files themselves do not change. */
import { plainBytes } from "@quorate/base";
import { readSkippingBadBlocks } from "../disk/read-around.ts";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { asReadOnly } from "../disk/read-only.ts";
import { parseSnapshotName, SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";
import { parseSegmentName, segmentKey, WAL_FOLDER } from "../wal/format.ts";
import { type Corrections, correctSegment, correctSnapshot } from "./correct-file.ts";

/** One read of Node returns no more. */
const FILE_BYTES_MAX = 2 ** 31 - 1;

export interface CorrectedDisk {
  readonly disk: Disk;
  /** By path. Lists only the files that have any. */
  readonly corrections: ReadonlyMap<string, Corrections>;
}

/** Reads all segments and snapshots, and holds one file in memory at a time. */
export function correctDisk(disk: Disk, cluster: string, done: Done<CorrectedDisk>): void {
  const corrections = new Map<string, Corrections>();
  const correctFile = (folder: string, name: string, next: Done): void => {
    const path = `${folder}/${name}`;
    readFile(disk, path, (error, bytes) => {
      // The salvage itself reports a file that cannot be read.
      if (error !== null) return next(error.code === "LOG_CORRUPT" ? null : error, undefined);
      const found =
        folder === WAL_FOLDER
          ? correctSegment(bytes, segmentKey(cluster, parseSegmentName(name)))
          : correctSnapshot(bytes, cluster);
      if (found.size > 0) corrections.set(path, found);
      next(null, undefined);
    });
  };
  const correctFolder = (folder: string, next: Done): void =>
    disk.list(folder, (error, names) => {
      if (error !== null) return next(error, undefined);
      const finished = names.filter((name) => parseSegmentName(name) > 0 || parseSnapshotName(name) !== null);
      runInOrder(finished, (name, nextFile) => correctFile(folder, name, nextFile), next);
    });
  runInOrder([WAL_FOLDER, SNAPSHOT_FOLDER], correctFolder, (error) =>
    done(error, { disk: withCorrections(asReadOnly(disk), corrections), corrections }),
  );
}

function readFile(disk: Disk, path: string, done: Done<Uint8Array>): void {
  disk.open(path, (openError, file) => {
    if (openError !== null) return done(openError, undefined as never);
    readSkippingBadBlocks(file, 0, Math.min(file.bytes, FILE_BYTES_MAX), (error, bytes) =>
      file.close(() => done(error, error === null ? plainBytes(bytes) : bytes)),
    );
  });
}

function withCorrections(disk: Disk, corrections: CorrectedDisk["corrections"]): Disk {
  const correctReads = (file: DiskFile): DiskFile => ({
    ...file,
    read: (from, count, done) =>
      file.read(from, count, (error, bytes) => {
        if (error !== null) return done(error, bytes);
        for (const [at, value] of corrections.get(file.path) ?? [])
          if (at >= from && at < from + bytes.length) bytes[at - from] = value;
        done(null, bytes);
      }),
  });
  return {
    ...disk,
    open: (path, done) => disk.open(path, (error, file) => done(error, error === null ? correctReads(file) : file)),
  };
}
