import type { Disk, DiskFile, Done } from "@quorate/log";
import { Histogram } from "./histogram.ts";

/** The folder of the write-ahead log in a data folder. */
const LOG_FOLDER = "wal/";

/** Passes all calls on to another disk, and measures how long durable writes to the log take. */
export class ObservedDisk implements Disk {
  readonly syncs: Histogram = new Histogram();
  readonly readNow: Disk["readNow"];
  readonly writeNow: Disk["writeNow"];
  /** Called at the end of each durable write to the log. */
  onWrite: () => void = () => undefined;
  readonly #disk: Disk;
  #unfinishedWrites = 0;
  /**
   * When the disk last made progress: a write ended, or a write started while the disk was idle.
   * Has no meaning while the disk is idle.
   */
  #lastProgressAtMs = 0;
  /** The longest finished write since the last call of `takeSlowestMs`. */
  #slowestMs = 0;

  constructor(disk: Disk) {
    this.#disk = disk;
    this.readNow = disk.readNow?.bind(disk);
    this.writeNow = disk.writeNow?.bind(disk);
  }

  /**
   * Returns the larger of two durations, in milliseconds: that of the longest write that ended
   * since the last call, and the time for which unfinished writes have made no progress.
   */
  takeSlowestMs(): number {
    const stuckMs = this.#unfinishedWrites === 0 ? 0 : performance.now() - this.#lastProgressAtMs;
    const slowestMs = Math.max(this.#slowestMs, stuckMs);
    this.#slowestMs = 0;
    return slowestMs;
  }

  buffer(bytes: number): Uint8Array {
    return this.#disk.buffer(bytes);
  }

  measureFree(done: (bytes: number) => void): void {
    if (this.#disk.measureFree === undefined) done(Infinity);
    else this.#disk.measureFree(done);
  }

  claim(...args: Parameters<Disk["claim"]>): void {
    this.#disk.claim(...args);
  }

  list(...args: Parameters<Disk["list"]>): void {
    this.#disk.list(...args);
  }

  remove(...args: Parameters<Disk["remove"]>): void {
    this.#disk.remove(...args);
  }

  rename(...args: Parameters<Disk["rename"]>): void {
    this.#disk.rename(...args);
  }

  create(path: string, bytes: number, fill: Parameters<Disk["create"]>[2], done: Done<DiskFile>): void {
    this.#disk.create(path, bytes, fill, this.#observeLogFile(path, done));
  }

  open(path: string, done: Done<DiskFile>): void {
    this.#disk.open(path, this.#observeLogFile(path, done));
  }

  /**
   * Returns a callback that passes a file to `done`, and measures its writes if it belongs to the
   * log.
   */
  #observeLogFile(path: string, done: Done<DiskFile>): Done<DiskFile> {
    if (!path.startsWith(LOG_FOLDER)) return done;
    return (error, file) => done(error, error === null ? new ObservedFile(file, this.#measure) : file);
  }

  /** Notes that a write begins. Returns the callback for its end, which calls `done`. */
  readonly #measure = (done: Done): Done => {
    const beganMs = performance.now();
    if (this.#unfinishedWrites === 0) this.#lastProgressAtMs = beganMs;
    this.#unfinishedWrites += 1;
    return (error) => {
      this.#unfinishedWrites -= 1;
      this.#lastProgressAtMs = performance.now();
      const tookMs = this.#lastProgressAtMs - beganMs;
      this.syncs.add(tookMs);
      this.#slowestMs = Math.max(this.#slowestMs, tookMs);
      this.onWrite();
      done(error, undefined);
    };
  };
}

class ObservedFile implements DiskFile {
  readonly readThrough: DiskFile["readThrough"];
  readonly #file: DiskFile;
  readonly #measure: (done: Done) => Done;

  constructor(file: DiskFile, measure: (done: Done) => Done) {
    this.readThrough = file.readThrough?.bind(file);
    this.#file = file;
    this.#measure = measure;
  }

  get path(): string {
    return this.#file.path;
  }

  get bytes(): number {
    return this.#file.bytes;
  }

  write(...args: Parameters<DiskFile["write"]>): void {
    this.#file.write(...args);
  }

  writeThrough(position: number, bytes: Uint8Array, done: Done): void {
    this.#file.writeThrough(position, bytes, this.#measure(done));
  }

  sync(done: Done): void {
    this.#file.sync(this.#measure(done));
  }

  truncate(...args: Parameters<DiskFile["truncate"]>): void {
    this.#file.truncate(...args);
  }

  read(...args: Parameters<DiskFile["read"]>): void {
    this.#file.read(...args);
  }

  close(done: Done): void {
    this.#file.close(done);
  }
}
