/**
 * Streams a database as one file, without a copy, while commands go on.
 *
 * A read transaction keeps SQLite from changing the pages that it needs, in the file and in the WAL. Usually a checkpoint
 * has just moved all of them into the file. If an older view has prevented that, the rest comes from the WAL
 * (https://sqlite.org/fileformat.html#the_write_ahead_log).
 */
import { closeSync, openSync, readSync } from "node:fs";
import { type Connection, valueOf } from "../driver.ts";

const CHUNK_BYTES = 256 << 10;
const WAL_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;

/** What a checkpoint returns: the number of frames in the WAL, and how many of them the file has. */
export interface Checkpoint {
  readonly log: number;
  readonly checkpointed: number;
}

/** @param view - a connection whose read transaction has begun right after `checkpoint`. */
export function* readPages(
  view: Connection,
  descriptor: number,
  walPath: string,
  checkpoint: Checkpoint,
): Generator<Uint8Array, void, undefined> {
  const pageBytes = valueOf(view, "PRAGMA page_size") as number;
  const fileBytes = pageBytes * (valueOf(view, "PRAGMA page_count") as number);
  // SQLite has no lock on the WAL, so this descriptor may be closed.
  const wal = openSync(walPath, "r");
  try {
    const offsets = findFrames(wal, pageBytes, checkpoint);
    for (let start = 0; start < fileBytes; start += CHUNK_BYTES) {
      if (!view.isOpen) throw new Error("the database was closed or replaced");
      const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, fileBytes - start));
      readFully(descriptor, chunk, start);
      for (let at = 0; at < chunk.length; at += pageBytes) {
        const offset = offsets.get(1 + (start + at) / pageBytes);
        if (offset !== undefined) readFully(wal, chunk.subarray(at, at + pageBytes), offset);
      }
      yield chunk;
    }
  } finally {
    closeSync(wal);
  }
}

/** Returns where the WAL has the latest version of each page that the file lacks. */
function findFrames(wal: number, pageBytes: number, { log, checkpointed }: Checkpoint): Map<number, number> {
  const offsets = new Map<number, number>();
  const pageNumber = Buffer.alloc(4);
  for (let frame = checkpointed; frame < log; frame++) {
    const offset = WAL_HEADER_BYTES + frame * (FRAME_HEADER_BYTES + pageBytes);
    readFully(wal, pageNumber, offset);
    offsets.set(pageNumber.readUInt32BE(), offset + FRAME_HEADER_BYTES);
  }
  return offsets;
}

/** Stops early only at the end of the file. */
function readFully(descriptor: number, buffer: Uint8Array, position: number): void {
  for (let filled = 0, length = 1; filled < buffer.length && length > 0; filled += length)
    length = readSync(descriptor, buffer, filled, buffer.length - filled, position + filled);
}
