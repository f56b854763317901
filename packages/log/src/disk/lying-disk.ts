import type { Disk, DiskFile } from "./disk.ts";

/**
 * Wraps a disk so that syncs report success and do nothing. A test that simulates power losses must
 * fail on such a disk. Otherwise, the test would not notice a missing sync.
 */
export function withoutSync(disk: Disk, runLater: (run: () => void) => void): Disk {
  const createLyingFile = (file: DiskFile): DiskFile => ({
    path: file.path,
    get bytes() {
      return file.bytes;
    },
    write: file.write.bind(file),
    writeThrough: (position, bytes, done) => file.write(position, [bytes], done),
    sync: (done) => runLater(() => done(null, undefined)),
    truncate: file.truncate.bind(file),
    read: file.read.bind(file),
    close: file.close.bind(file),
  });
  return {
    buffer: disk.buffer.bind(disk),
    claim: disk.claim.bind(disk),
    list: disk.list.bind(disk),
    remove: disk.remove.bind(disk),
    create: (path, bytes, fill, done) => {
      disk.create(path, bytes, fill, (error, file) => done(error, error === null ? createLyingFile(file) : file));
    },
    open: (path, done) => {
      disk.open(path, (error, file) => done(error, error === null ? createLyingFile(file) : file));
    },
    rename: disk.rename.bind(disk),
    readNow: disk.readNow?.bind(disk),
    writeNow: disk.writeNow?.bind(disk),
  };
}
