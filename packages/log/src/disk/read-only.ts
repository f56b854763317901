import type { QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "./disk.ts";
import { diskFailed } from "./disk-errors.ts";

/**
 * Wraps a disk so that nothing on it can change, in order to inspect it.
 *
 * The inspection runs the code of the recovery, which may try to repair files. So writes, syncs,
 * removals and renames report success, but do nothing. Creating a file fails. `claim` still claims
 * the folder.
 */
export function asReadOnly(disk: Disk): Disk {
  // `done` must run in a later turn. `disk.list` calls back in a later turn and changes nothing, so
  // it serves as the delay.
  const runLater = (run: (error: QuorateError | null) => void): void => disk.list("", run);
  const reportSuccess = (done: Done): void => runLater((error) => done(error, undefined));
  return {
    buffer: (bytes) => disk.buffer(bytes),
    claim: (done) => disk.claim(done),
    list: (folder, done) => disk.list(folder, done),
    open: (path, done) =>
      disk.open(path, (error, file) => done(error, error === null ? asReadOnlyFile(file, reportSuccess) : file)),
    create: (path, _bytes, _fill, done) =>
      runLater(() => done(diskFailed("create", path, 0, "this disk is read-only"), undefined as never)),
    remove: (_path, done) => reportSuccess(done),
    rename: (_from, _to, done) => reportSuccess(done),
  };
}

function asReadOnlyFile(file: DiskFile, reportSuccess: (done: Done) => void): DiskFile {
  return {
    path: file.path,
    bytes: file.bytes,
    write: (_position, _parts, done) => reportSuccess(done),
    writeThrough: (_position, _bytes, done) => reportSuccess(done),
    sync: (done) => reportSuccess(done),
    truncate: (_bytes, done) => reportSuccess(done),
    read: (position, bytes, done) => file.read(position, bytes, done),
    close: (done) => file.close(done),
  };
}
