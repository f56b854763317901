import type { Disk, DiskFile, Done } from "./disk.ts";
import { overBudget } from "./disk-errors.ts";
import { runInOrder } from "./in-turn.ts";

/** The free space plus the metered files lies between these. They differ if files have changed during the measurement. */
export interface Capacity {
  readonly bytesMin: number;
  readonly bytesMax: number;
}

/**
 * A disk that knows the sizes of the files in some folders, so that a node can tell its own use from that of others.
 * A budget bounds the capacity and the free space that it reports. Once it is enforced, the disk acts like one of that size.
 */
export class MeteredDisk implements Disk {
  readonly readNow: Disk["readNow"];
  readonly writeNow: Disk["writeNow"];
  /** The last measured capacity without the budget; Infinity if it is unknown. */
  fileSystemBytes: number = Infinity;
  readonly #disk: Disk;
  readonly #budgetBytes: number;
  /** The folders that were not listed yet. A later list may name files that are gone when it arrives. */
  readonly #unlisted: Set<string>;
  readonly #folders: readonly string[];
  /** By path. */
  readonly #files = new Map<string, MeteredSize>();
  /** The sum of the known sizes, and by how much the operations in progress may have changed it already. */
  #bytes = 0;
  #growingBytes = 0;
  #shrinkingBytes = 0;
  /** The extremes of the true sum since the measurement began. */
  #bytesMin = 0;
  #bytesMax = 0;
  #enforcesBudget = false;

  constructor(disk: Disk, folders: readonly string[], budgetBytes: number = Infinity) {
    this.#disk = disk;
    this.#budgetBytes = budgetBytes;
    this.#folders = folders;
    this.#unlisted = new Set(folders);
    this.readNow = disk.readNow?.bind(disk);
    this.writeNow = disk.writeNow?.bind(disk);
  }

  /** The size of the metered files. It may lack those of an earlier process until `measureCapacity` has run. */
  get bytes(): number {
    return this.#bytes;
  }

  /** From now on, a write that would take the files beyond the budget fails with `DISK_FULL`. A start is not held to that. */
  enforceBudget(): void {
    this.#enforcesBudget = true;
  }

  /** Files that exceed a lowered budget may still grow, because only a checkpoint makes them smaller. */
  #wouldExceedBudget(addedBytes: number): boolean {
    if (!this.#enforcesBudget || addedBytes <= 0 || this.#bytes > this.#budgetBytes) return false;
    return this.#bytes + this.#growingBytes + addedBytes > this.#budgetBytes;
  }

  /** Listing a folder only makes `done` run in a later turn, as after any other operation. */
  #refuse<T>(path: string, done: Done<T>): void {
    this.#disk.list(this.#folders[0]!, () => done(overBudget(path, this.#budgetBytes), undefined as never));
  }

  /** One measurement runs at a time. `done` may run at once, and gets Infinity if nothing is known to bound the capacity. */
  measureCapacity(done: (capacity: Capacity) => void): void {
    this.#bytesMin = this.#bytes - this.#shrinkingBytes;
    this.#bytesMax = this.#bytes + this.#growingBytes;
    this.#measureFileSystem((freeBytes) => {
      const bound = (ownBytes: number): number => Math.min(this.#budgetBytes, freeBytes + ownBytes);
      const end = (): void => {
        this.fileSystemBytes = freeBytes + this.#bytesMin;
        done({ bytesMin: bound(this.#bytesMin), bytesMax: bound(this.#bytesMax) });
      };
      if (freeBytes === Infinity && this.#budgetBytes === Infinity) return end();
      const unopened = [...this.#files].filter(([, size]) => size.bytes === null);
      if (unopened.length === 0) return end();
      runInOrder(unopened, ([path], next) => this.#learnSize(path, () => next(null, undefined)), end);
    });
  }

  /** A file that cannot be opened is of no use to the node, so it counts as another program's until it can be. */
  #learnSize(path: string, done: () => void): void {
    this.open(path, (error, file) => (error === null ? file.close(done) : done()));
  }

  measureFree(done: (bytes: number) => void): void {
    this.#measureFileSystem((freeBytes) => done(Math.min(freeBytes, Math.max(0, this.#budgetBytes - this.#bytes))));
  }

  #measureFileSystem(done: (freeBytes: number) => void): void {
    if (this.#disk.measureFree === undefined) done(Infinity);
    else this.#disk.measureFree(done);
  }

  buffer(bytes: number): Uint8Array {
    return this.#disk.buffer(bytes);
  }

  claim(...given: Parameters<Disk["claim"]>): void {
    this.#disk.claim(...given);
  }

  list(folder: string, done: Done<readonly string[]>): void {
    this.#disk.list(folder, (error, names) => {
      if (error === null && this.#unlisted.delete(folder))
        for (const path of names.map((name) => `${folder}/${name}`))
          if (!this.#files.has(path)) this.#files.set(path, { bytes: null, isGone: false });
      done(error, names);
    });
  }

  create(path: string, bytes: number, fill: Parameters<Disk["create"]>[2], done: Done<DiskFile>): void {
    if (!this.#isMetered(path)) return this.#disk.create(path, bytes, fill, done);
    if (this.#wouldExceedBudget(bytes)) return this.#refuse(path, done);
    const size: MeteredSize = { bytes: 0, isGone: false };
    const end = this.#resize(size, bytes);
    this.#disk.create(path, bytes, fill, (error, file) => {
      end(error === null ? bytes : 0);
      if (error !== null) return done(error, file);
      this.#forget(path);
      this.#files.set(path, size);
      done(null, this.#meter(file, size));
    });
  }

  open(path: string, done: Done<DiskFile>): void {
    const size = this.#files.get(path);
    this.#disk.open(path, (error, file) => {
      if (error !== null || size === undefined) return done(error, file);
      if (size.bytes === null) this.#learn(size, file.bytes);
      done(null, this.#meter(file, size));
    });
  }

  remove(path: string, done: Done): void {
    const size = this.#files.get(path);
    if (size === undefined) return this.#disk.remove(path, done);
    const end = this.#resize(size, 0);
    this.#disk.remove(path, (error) => {
      end(size.bytes);
      if (error === null && this.#files.get(path) === size) this.#forget(path);
      done(error, undefined);
    });
  }

  rename(from: string, to: string, done: Done): void {
    const size = this.#files.get(from);
    this.#disk.rename(from, to, (error) => {
      if (error === null && size !== undefined) {
        if (this.#files.get(from) === size) this.#files.delete(from);
        this.#forget(to);
        this.#files.set(to, size);
        if (!this.#isMetered(to)) this.#forget(to);
      }
      done(error, undefined);
    });
  }

  #isMetered(path: string): boolean {
    return this.#folders.some((folder) => path.startsWith(`${folder}/`));
  }

  #meter(file: DiskFile, size: MeteredSize): DiskFile {
    const resizing = (bytes: number, done: Done): Done => {
      const end = this.#resize(size, bytes);
      return (error) => {
        end(file.bytes);
        done(error, undefined);
      };
    };
    return {
      path: file.path,
      get bytes(): number {
        return file.bytes;
      },
      write: (position, parts, done) => {
        const end = parts.reduce((at, { length }) => at + length, position);
        if (this.#wouldExceedBudget(end - file.bytes)) return this.#refuse(file.path, done);
        file.write(position, parts, resizing(Math.max(file.bytes, end), done));
      },
      truncate: (bytes, done) => file.truncate(bytes, resizing(bytes, done)),
      // Only the log uses it, within files that have their full size.
      writeThrough: file.writeThrough.bind(file),
      readThrough: file.readThrough?.bind(file),
      read: file.read.bind(file),
      sync: file.sync.bind(file),
      close: file.close.bind(file),
    };
  }

  /** Notes that a file is on its way to `wantedBytes`. The result must get the size that it has in the end. */
  #resize(size: MeteredSize, wantedBytes: number): (bytes: number | null) => void {
    const change = wantedBytes - (size.bytes ?? 0);
    this.#growingBytes += Math.max(0, change);
    this.#shrinkingBytes += Math.max(0, -change);
    this.#bytesMin = Math.min(this.#bytesMin, this.#bytes - this.#shrinkingBytes);
    this.#bytesMax = Math.max(this.#bytesMax, this.#bytes + this.#growingBytes);
    return (bytes) => {
      this.#growingBytes -= Math.max(0, change);
      this.#shrinkingBytes -= Math.max(0, -change);
      if (size.isGone) return;
      this.#bytes += (bytes ?? 0) - (size.bytes ?? 0);
      size.bytes = bytes;
    };
  }

  /** The file has had this size all along, so it also counts for the measurement in progress. */
  #learn(size: MeteredSize, bytes: number): void {
    if (size.isGone) return;
    size.bytes = bytes;
    this.#bytes += bytes;
    this.#bytesMin += bytes;
    this.#bytesMax += bytes;
  }

  #forget(path: string): void {
    const size = this.#files.get(path);
    if (size === undefined) return;
    this.#resize(size, 0)(0);
    size.isGone = true;
    this.#files.delete(path);
  }
}

interface MeteredSize {
  /** Null for a file of an earlier process that nobody has opened. */
  bytes: number | null;
  /** Whether the file was removed or replaced. A handle may outlive it. */
  isGone: boolean;
}
