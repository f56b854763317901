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

/** The same, but it also yields the bytes to append to a file. */
export type Writes<T> = Generator<readonly Uint8Array[] | FileRead, T, Uint8Array>;

export type ReadFile = (read: FileRead, done: Done<Uint8Array>) => void;

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** Runs a procedure that reads files, and may yield bytes to write in between. It can pause, and go on later. */
export class ReadDriver<T> {
  readonly #steps: Writes<T>;
  readonly #read: ReadFile;
  readonly #onOutput: (buffers: readonly Uint8Array[]) => void;
  /** The read that the procedure waits for. It begins only if the caller wants more. */
  #wanted: FileRead | null = null;
  #bytes: Uint8Array = NO_BYTES;

  constructor(steps: Writes<T>, read: ReadFile, onOutput: (buffers: readonly Uint8Array[]) => void = () => undefined) {
    this.#steps = steps;
    this.#read = read;
    this.#onOutput = onOutput;
  }

  /**
   * Goes on until `isEnough` holds. `done` then gets null, and at the end what the procedure has returned. It also gets
   * a `QuorateError` that the procedure throws, and may run at once.
   */
  run(isEnough: () => boolean, done: Done<{ readonly value: T } | null>): void {
    while (!isEnough()) {
      if (this.#wanted !== null)
        return this.#read(this.#wanted, (error, bytes) => {
          if (error !== null) return done(error, null);
          this.#wanted = null;
          this.#bytes = plainBytes(bytes);
          this.run(isEnough, done);
        });
      let step: ReturnType<Writes<T>["next"]>;
      try {
        step = this.#steps.next(this.#bytes);
      } catch (thrown) {
        if (thrown instanceof QuorateError) return done(thrown, null);
        throw thrown;
      }
      this.#bytes = NO_BYTES;
      if (step.done === true) return done(null, step);
      if ("path" in step.value) this.#wanted = step.value;
      else this.#onOutput(step.value);
    }
    done(null, null);
  }
}

/** Runs `reads` to its end. It must read at least once, so that `done` runs in a later turn. */
export function runReads<T>(reads: Reads<T>, read: ReadFile, done: Done<T>): void {
  new ReadDriver(reads, read).run(
    () => false,
    (error, end) => done(error, end?.value as T),
  );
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
