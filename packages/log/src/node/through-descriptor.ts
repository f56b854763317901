import * as fs from "node:fs";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import { isShortage } from "./errno.ts";
import { allocatePages, isAligned } from "./page-memory.ts";
import { type FsErrorOrNull, writeAll } from "./write-all.ts";

const { O_RDONLY, O_WRONLY, O_DSYNC, O_DIRECT } = fs.constants;

/**
 * A second descriptor of an open file, for writes that end only when their bytes are durable
 * (`O_DSYNC`). One such write replaces a write and an `fdatasync`, so it needs one trip to the
 * thread pool instead of two.
 *
 * If the file system supports it, writes also bypass the page cache (`O_DIRECT`). Then the
 * operating system does not copy the bytes. It also need not read a page from disk before it
 * changes a part of that page. Such writes must be aligned: their position, length and memory
 * address are multiples of the sector size.
 *
 * Used only on Linux (open(2)). On macOS, `O_DSYNC` does not flush the disk's own cache. There,
 * Node's `fdatasync` does, because it uses `F_FULLFSYNC`.
 */
export class ThroughDescriptor {
  readonly #fileDescriptor: number;
  /** The second descriptor; `null` until it is opened. */
  #descriptor: number | null = null;
  #usesDirectWrites: boolean = O_DIRECT !== undefined;
  #isAvailable: boolean = process.platform === "linux" && O_DSYNC !== undefined;

  /** @param fileDescriptor - the existing descriptor of the file. */
  constructor(fileDescriptor: number) {
    this.#fileDescriptor = fileDescriptor;
  }

  /**
   * Writes `bytes` durably, if this is possible with the second descriptor. Otherwise writes
   * nothing and calls `ifUnavailable`. Only one write may be in progress at a time.
   */
  write(position: number, bytes: Uint8Array, done: (error: FsErrorOrNull) => void, ifUnavailable: () => void): void {
    if (!this.#isAvailable) return ifUnavailable();
    if (this.#descriptor === null)
      return this.#open(() => this.write(position, bytes, done, ifUnavailable), ifUnavailable);
    const isAlignedWrite =
      position % SECTOR_BYTES === 0 && bytes.length % SECTOR_BYTES === 0 && isAligned(bytes, SECTOR_BYTES);
    if (this.#usesDirectWrites && !isAlignedWrite) return ifUnavailable();
    writeAll(this.#descriptor, bytes, position, (error) => {
      if (error?.code !== "EINVAL" || !this.#usesDirectWrites) return done(error);
      // EINVAL: the disk has larger sectors than `SECTOR_BYTES`, or cannot write directly from this
      // memory. From now on, write through the page cache.
      this.#usesDirectWrites = false;
      this.close(() => this.write(position, bytes, done, ifUnavailable));
    });
  }

  /** Reads past the page cache. The result is `null` if that is impossible, or fails for any reason. */
  read(position: number, bytes: number, done: (stored: Uint8Array | null) => void): void {
    if (process.platform !== "linux") return void setImmediate(done, null);
    const skipped = position % BLOCK_BYTES;
    const length = Math.ceil((skipped + bytes) / BLOCK_BYTES) * BLOCK_BYTES;
    fs.open(`/proc/self/fd/${this.#fileDescriptor}`, O_RDONLY | O_DIRECT, (openError, descriptor) => {
      if (openError !== null) return done(null);
      fs.read(descriptor, allocatePages(length), 0, length, position - skipped, (error, count, buffer) => {
        const stored = error === null ? buffer.subarray(skipped, Math.min(count, skipped + bytes)) : null;
        fs.close(descriptor, () => done(stored));
      });
    });
  }

  close(done: (error: FsErrorOrNull) => void): void {
    const descriptor = this.#descriptor;
    this.#descriptor = null;
    if (descriptor === null) done(null);
    else fs.close(descriptor, (error) => done(error ?? null));
  }

  /** Opens the file by its existing descriptor, since its path may have changed. */
  #open(then: () => void, ifUnavailable: () => void): void {
    const flags = O_WRONLY | O_DSYNC | (this.#usesDirectWrites ? O_DIRECT : 0);
    fs.open(`/proc/self/fd/${this.#fileDescriptor}`, flags, (error, descriptor) => {
      if (error === null) this.#descriptor = descriptor;
      else if (isShortage(error)) return ifUnavailable();
      else if (this.#usesDirectWrites) this.#usesDirectWrites = false;
      else this.#isAvailable = false;
      then();
    });
  }
}
