import { type Clock, nextBackoffMs, type QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "./disk.ts";

/** The first and the longest delay between two attempts. */
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 500;

/**
 * A shortage of file descriptors, memory or disk space is reported only after it has lasted this
 * long.
 */
const REPORTED_AFTER_MS = 1_000;

/** An operation that waits for its next attempt. */
interface WaitingOperation {
  /** When the first attempt began. */
  readonly firstAttemptMs: number;
  readonly error: QuorateError;
  /** Ends the operation with its last error. */
  readonly giveUp: () => void;
}

/** Begins an operation again and again, as long as it fails with a temporary error. */
type Retry = <T>(begin: (done: Done<T>) => void, done: Done<T>) => void;

/**
 * A disk that repeats operations which failed for lack of file descriptors or memory
 * (`OVERLOADED`), until they succeed. Such a shortage is temporary and changes nothing on disk, so
 * it must never stop a node.
 */
export class RetryingDisk implements Disk {
  /**
   * Whether operations that fail with `DISK_FULL` are repeated too. If false, the caller gets that
   * error.
   */
  waitsForSpace = false;
  /** Called before each repetition that is part of a `shortage`. */
  onShortage = (): void => undefined;
  readonly readNow: Disk["readNow"];
  readonly writeNow: Disk["writeNow"];
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #waiting = new Set<WaitingOperation>();
  #isClosed = false;

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
    this.readNow = disk.readNow?.bind(disk);
    this.writeNow = disk.writeNow?.bind(disk);
  }

  /**
   * The error of a shortage (of file descriptors, memory or disk space) that has lasted for more
   * than a second; `null` if there is none.
   */
  get shortage(): QuorateError | null {
    const nowMs = this.#clock.nowMs();
    for (const { firstAttemptMs, error } of this.#waiting)
      if (nowMs - firstAttemptMs >= REPORTED_AFTER_MS) return error;
    return null;
  }

  /** Stops all repetitions. Waiting operations end with their last error. */
  close(): void {
    this.#isClosed = true;
    const operations = [...this.#waiting];
    this.#waiting.clear();
    for (const { giveUp } of operations) this.#clock.endOfTurn(giveUp);
  }

  buffer(bytes: number): Uint8Array {
    return this.#disk.buffer(bytes);
  }

  measureFree(done: (bytes: number) => void): void {
    if (this.#disk.measureFree === undefined) done(Infinity);
    else this.#disk.measureFree(done);
  }

  claim(done: Done<() => void>, lost?: (error: QuorateError) => void): void {
    this.#retry((next) => this.#disk.claim(next, lost), done);
  }

  list(folder: string, done: Done<readonly string[]>): void {
    this.#retry((next) => this.#disk.list(folder, next), done);
  }

  remove(path: string, done: Done): void {
    this.#retry((next) => this.#disk.remove(path, next), done);
  }

  create(
    path: string,
    bytes: number,
    fill: (position: number, length: number) => Uint8Array,
    done: Done<DiskFile>,
  ): void {
    this.#retry((next) => this.#disk.create(path, bytes, fill, next), done);
  }

  open(path: string, done: Done<DiskFile>): void {
    const opened: Done<DiskFile> = (error, file) =>
      done(error, error === null && this.waitsForSpace ? new RetryingFile(file, this.#retry) : file);
    this.#retry((next) => this.#disk.open(path, next), opened);
  }

  rename(from: string, to: string, done: Done): void {
    this.#retry((next) => this.#disk.rename(from, to, next), done);
  }

  readonly #retry: Retry = <T>(begin: (done: Done<T>) => void, done: Done<T>): void => {
    const firstAttemptMs = this.#clock.nowMs();
    const attempt = (pauseMs: number): void => {
      begin((error, value) => {
        if (error === null || this.#isClosed || !this.#isTemporary(error)) return done(error, value);
        const operation: WaitingOperation = {
          firstAttemptMs,
          error,
          giveUp: () => {
            cancel();
            done(error, value);
          },
        };
        const cancel = this.#clock.after(pauseMs, () => {
          this.#waiting.delete(operation);
          if (this.#clock.nowMs() - firstAttemptMs >= REPORTED_AFTER_MS) this.onShortage();
          attempt(nextBackoffMs(pauseMs, RETRY_MS_MAX));
        });
        this.#waiting.add(operation);
      });
    };
    attempt(RETRY_MS_MIN);
  };

  /** Whether to repeat an operation that failed with this error. */
  #isTemporary({ code }: QuorateError): boolean {
    return code === "OVERLOADED" || (code === "DISK_FULL" && this.waitsForSpace);
  }
}

/**
 * A file that repeats writes like its disk. Only files that were opened while the disk waits for
 * space are of this class. Recovery writes to them, and some file systems need free space even to
 * overwrite a file.
 */
class RetryingFile implements DiskFile {
  readonly path: string;
  readonly readThrough: DiskFile["readThrough"];
  readonly #file: DiskFile;
  readonly #retry: Retry;

  constructor(file: DiskFile, retry: Retry) {
    this.path = file.path;
    this.readThrough = file.readThrough?.bind(file);
    this.#file = file;
    this.#retry = retry;
  }

  get bytes(): number {
    return this.#file.bytes;
  }

  write(position: number, parts: readonly Uint8Array[], done: Done): void {
    this.#retry((next) => this.#file.write(position, parts, next), done);
  }

  /** Does not repeat the write. The running log uses this method, and must know that the disk is full. */
  writeThrough(position: number, bytes: Uint8Array, done: Done): void {
    this.#file.writeThrough(position, bytes, done);
  }

  sync(done: Done): void {
    this.#file.sync(done);
  }

  truncate(bytes: number, done: Done): void {
    this.#file.truncate(bytes, done);
  }

  read(position: number, bytes: number, done: Done<Uint8Array>): void {
    this.#file.read(position, bytes, done);
  }

  close(done: Done): void {
    this.#file.close(done);
  }
}
