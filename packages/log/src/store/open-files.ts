import { Knob, type QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import type { Part } from "../format/part.ts";

const OPEN_FILES_MAX = new Knob("rows.openFilesMax", 256);

interface OpenFile {
  /** Null while it is being opened. */
  file: DiskFile | null;
  readonly waiting: Done<DiskFile>[];
  readers: number;
}

/** Keeps the files open from which blocks were read last. */
export class OpenFiles {
  readonly #disk: Disk;
  readonly #countMax: number;
  /** By part, because a path may get another file. The one that was opened first is first. */
  readonly #files = new Map<Part, OpenFile>();

  constructor(disk: Disk, countMax: number = Infinity) {
    this.#countMax = countMax;
    this.#disk = disk;
  }

  /** @param position - counts from the start of the part. */
  read(part: Part, position: number, bytes: number, done: Done<Uint8Array>): void {
    const open = this.#files.get(part) ?? this.#open(part);
    const end = (error: QuorateError | null, read: Uint8Array): void => {
      open.readers--;
      if (this.#files.get(part) !== open) closeIfUnused(open);
      done(error, read);
    };
    const read: Done<DiskFile> = (error, file) =>
      error === null ? file.read(part.offset + position, bytes, end) : end(error, undefined as never);
    open.readers++;
    if (open.file === null) open.waiting.push(read);
    else read(null, open.file);
  }

  /** Closes the file after the reads in progress. */
  close(part: Part): void {
    const open = this.#files.get(part);
    this.#files.delete(part);
    if (open !== undefined) closeIfUnused(open);
  }

  closeAll(): void {
    for (const part of this.#files.keys()) this.close(part);
  }

  #open(part: Part): OpenFile {
    for (const oldest of this.#files.keys()) {
      if (this.#files.size < Math.min(this.#countMax, OPEN_FILES_MAX.value)) break;
      this.close(oldest);
    }
    const open: OpenFile = { file: null, waiting: [], readers: 0 };
    this.#files.set(part, open);
    this.#disk.open(part.path, (error, file) => {
      if (error === null) open.file = file;
      else if (this.#files.get(part) === open) this.#files.delete(part);
      for (const read of open.waiting.splice(0)) read(error, file);
    });
    return open;
  }
}

function closeIfUnused({ file, readers }: OpenFile): void {
  // Nothing was written, so an error cannot mean a loss.
  if (readers === 0) file?.close(() => undefined);
}
