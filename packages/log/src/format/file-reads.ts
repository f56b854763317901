import { plainBytes, QuorateError } from "@quorate/base";
import { runInOrder } from "../disk/in-turn.ts";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";

export interface FileRead {
  readonly path: string;
  readonly position: number;
  readonly bytes: number;
}

/**
 * A procedure that yields what it needs to read, and gets the bytes back: fewer at the end of a file. So the same code
 * runs on a disk and on bytes in memory.
 */
export type Reads<T> = Generator<FileRead, T, Uint8Array>;

export type ReadFile = (read: FileRead, done: Done<Uint8Array>) => void;

/** Runs `reads`, which must read at least once. `done` gets a `QuorateError` that it throws. */
export function runReads<T>(reads: Reads<T>, read: ReadFile, done: Done<T>): void {
  const resume = (bytes: Uint8Array): void => {
    let step: IteratorResult<FileRead, T>;
    try {
      step = reads.next(plainBytes(bytes));
    } catch (thrown) {
      if (thrown instanceof QuorateError) return done(thrown, undefined as never);
      throw thrown;
    }
    if (step.done === true) done(null, step.value);
    else read(step.value, (error, next) => (error === null ? resume(next) : done(error, undefined as never)));
  };
  resume(new Uint8Array(0));
}

export function runReadsNow<T>(reads: Reads<T>, read: (read: FileRead) => Uint8Array): T {
  let step = reads.next();
  while (step.done !== true) step = reads.next(plainBytes(read(step.value)));
  return step.value;
}

/** Reads one piece at a time, and keeps the files open until `close`. */
export class OpenReads {
  readonly #disk: Disk;
  readonly #files = new Map<string, DiskFile>();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  readonly read: ReadFile = (read, done) => {
    const open = this.#files.get(read.path);
    if (open !== undefined) return open.read(read.position, read.bytes, done);
    this.#disk.open(read.path, (error, file) => {
      if (error !== null) return done(error, undefined as never);
      this.#files.set(read.path, file);
      this.read(read, done);
    });
  };

  /** Nothing was written, so errors are no loss. */
  close(done: () => void): void {
    runInOrder([...this.#files.values()], (file, next) => file.close(() => next(null, undefined)), done);
  }
}

/** Opens the file for each read, so the caller has nothing to close. */
export function readerOf(disk: Disk): ReadFile {
  return (read, done) => {
    const files = new OpenReads(disk);
    files.read(read, (error, bytes) => files.close(() => done(error, bytes)));
  };
}
