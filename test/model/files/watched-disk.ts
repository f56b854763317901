import type { Disk, DiskFile, MemoryDisk } from "@quorate/log";

export const isSnapshot = (path: string): boolean => path.endsWith(".snap");

/** These must not throw, because the node would catch that. */
interface DiskListener {
  /** The process has tried to read a snapshot that is gone. */
  missed(path: string): void;
  usedClosed(path: string): void;
}

/** The disk as one process sees it, with the files that it has open. */
export class WatchedDisk implements Disk {
  readonly openFiles = new Set<DiskFile>();
  readonly #disk: MemoryDisk;
  readonly #listener: DiskListener;

  constructor(disk: MemoryDisk, listener: DiskListener) {
    this.#disk = disk;
    this.#listener = listener;
  }

  buffer: Disk["buffer"] = (bytes) => this.#disk.buffer(bytes);
  claim: Disk["claim"] = (done) => this.#disk.claim(done);
  list: Disk["list"] = (folder, done) => this.#disk.list(folder, done);
  remove: Disk["remove"] = (path, done) => this.#disk.remove(path, done);
  rename: Disk["rename"] = (from, to, done) => this.#disk.rename(from, to, done);
  measureFree: Disk["measureFree"] = (done) => this.#disk.measureFree(done);
  create: Disk["create"] = (path, bytes, fill, done) =>
    this.#disk.create(path, bytes, fill, (error, file) => done(error, file && this.#watch(file)));

  open: Disk["open"] = (path, done) =>
    this.#disk.open(path, (error, file) => {
      if (error !== null) this.#checkKept(path);
      done(error, file && this.#watch(file));
    });

  readNow: Disk["readNow"] = (path, position, bytes) => {
    this.#checkKept(path);
    return this.#disk.readNow(path, position, bytes);
  };

  #checkKept(path: string): void {
    if (isSnapshot(path) && !this.#disk.paths().includes(path)) this.#listener.missed(path);
  }

  #watch(file: DiskFile): DiskFile {
    const use =
      (method: string) =>
      (...parameters: unknown[]) => {
        if (!this.openFiles.has(file)) this.#listener.usedClosed(file.path);
        if (method === "close") this.openFiles.delete(file);
        file[method](...parameters);
      };
    this.openFiles.add(file);
    const methods = ["write", "writeThrough", "sync", "truncate", "read", "close"].map((name) => [name, use(name)]);
    return {
      ...Object.fromEntries(methods),
      path: file.path,
      get bytes() {
        return file.bytes;
      },
    };
  }
}
