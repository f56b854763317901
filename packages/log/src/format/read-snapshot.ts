/** Reads and checks snapshots of both formats. The details of `LOG_CORRUPT` have the file and the offset of the damage. */
import { encodeRowKey } from "@quorate/machine";
import { logCorrupt } from "../errors.ts";
import { writeUint32 } from "./block.ts";
import { cursorsOf, MergedCursor } from "./cursor.ts";
import { type Part, readParts } from "./part.ts";
import { Stretches } from "./stretches.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { Reads } from "./file-reads.ts";
import { type Push, pushFrom, readChunks, readHeader } from "./image-chunks.ts";
import { CHUNK_HEADER_BYTES, ROWS_VERSION } from "./snapshot-format.ts";

const PUSHED_BYTES = 64 << 10;
/** Each record begins with its length. */
const LENGTH_BYTES = 4;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** One file in the folder of the snapshots. */
export interface SnapshotFile {
  readonly path: string;
  readonly bytes: number;
  readonly head: SnapshotHead;
  /** Newest first; empty in format 1. */
  readonly parts: readonly Part[];
}

/** Reads the header and the footers. */
export function* readOutline(path: string, bytes: number, cluster: string): Reads<SnapshotFile> {
  const { head, version } = yield* readHeader(path, 0, cluster);
  return { path, bytes, head, parts: version === ROWS_VERSION ? yield* readParts(path, bytes) : [] };
}

/** Returns the slot of the file on which this one builds; 0 if it is a whole snapshot. */
export function previousSlotOf({ parts }: SnapshotFile): number {
  return parts.at(-1)?.previousSlot ?? 0;
}

/** Checks every byte of one file. */
export function* checkFile(file: SnapshotFile, cluster: string): Reads<void> {
  if (file.parts.length === 0) return yield* readImage(file, cluster, ignore);
  // The footers in `file` may have been read long ago.
  for (const part of yield* readParts(file.path, file.bytes)) {
    yield* readImageOfPart(part, cluster, ignore);
    for (const { root } of part.tables.values()) yield* new Stretches().check(part, root);
  }
}

/** Reads the image of a snapshot. In format 2, it lacks the rows. */
export function* readImage({ path, bytes, parts }: SnapshotFile, cluster: string, push: Push): Reads<void> {
  if (parts.length > 0) return yield* readImageOfPart(parts[0]!, cluster, push);
  const { end } = yield* readChunks(path, 0, bytes, yield* readHeader(path, 0, cluster), push);
  if (end !== bytes) throw logCorrupt(path, end, "something follows the end of the snapshot");
}

/**
 * Checks all files of a snapshot. `push` gets the bytes that `Composite.image` gave for this state, with all rows.
 *
 * @param files - newest first.
 */
export function* readWhole(files: readonly SnapshotFile[], cluster: string, push: Push | null): Reads<void> {
  const oldest = files.at(-1)!;
  if (previousSlotOf(oldest) !== 0)
    throw logCorrupt(
      oldest.path,
      oldest.bytes,
      `it builds on the snapshot of slot ${previousSlotOf(oldest)}, which is missing`,
    );
  if (push === null) {
    for (const file of files) yield* checkFile(file, cluster);
    return;
  }
  yield* readImage(files[0]!, cluster, push);
  const parts = files.flatMap((file) => file.parts);
  for (const part of parts.slice(1)) yield* readImageOfPart(part, cluster, ignore);
  for (const table of parts[0]?.tables.keys() ?? []) yield* readRows(parts, table, push);
}

function* readImageOfPart(part: Part, cluster: string, push: Push): Reads<void> {
  const { path, offset } = part;
  const { checksum } = yield* readChunks(path, offset, part.imageEnd, yield* readHeader(path, offset, cluster), push);
  if (checksum !== part.imageChecksum) throw logCorrupt(path, offset, "the image does not belong to its footer");
}

/** Returns the size of the chunks in which `readWhole` pushes the rows, with a header for each. */
export function countRowChunkBytes({ tables }: Part): number {
  let bytes = 0;
  for (const [table, { totals }] of tables) {
    const recordBytes = encodeRowKey(table).length + totals.bytes + LENGTH_BYTES * (2 + 2 * totals.count);
    bytes += recordBytes + CHUNK_HEADER_BYTES * Math.ceil(recordBytes / PUSHED_BYTES);
  }
  return bytes;
}

/** Pushes the records that `row-records.ts` of the machines describes. */
function* readRows(parts: readonly Part[], table: string, push: Push): Reads<void> {
  const stretches = new Stretches();
  const cursor = new MergedCursor(cursorsOf(stretches, parts, table), false);
  const records = new RecordChunks((chunk) => pushFrom(parts[0]!.path, parts[0]!.imageEnd, push, chunk));
  records.add(encodeRowKey(table).slice());
  for (let hasRow = stretches.settle(cursor); hasRow !== false; hasRow = stretches.settle(cursor)) {
    if (hasRow === null) {
      yield* stretches.read();
      continue;
    }
    const { key, value } = cursor;
    if (value !== null) records.add(key).add(value);
    cursor.step();
  }
  records.add(NO_BYTES).end();
}

/** Cuts records into chunks, all but the last of `PUSHED_BYTES`. */
class RecordChunks {
  readonly #push: Push;
  readonly #length = new Uint8Array(LENGTH_BYTES);
  #chunk = new Uint8Array(PUSHED_BYTES);
  #filled = 0;

  constructor(push: Push) {
    this.#push = push;
  }

  add(record: Uint8Array): this {
    writeUint32(this.#length, 0, record.length);
    this.#append(this.#length);
    this.#append(record);
    return this;
  }

  end(): void {
    this.#push(this.#chunk.subarray(0, this.#filled));
  }

  #append(bytes: Uint8Array): void {
    let rest = bytes;
    for (let room = PUSHED_BYTES - this.#filled; rest.length > room; room = PUSHED_BYTES) {
      this.#chunk.set(rest.subarray(0, room), this.#filled);
      this.#push(this.#chunk);
      [this.#chunk, this.#filled, rest] = [new Uint8Array(PUSHED_BYTES), 0, rest.subarray(room)];
    }
    this.#chunk.set(rest, this.#filled);
    this.#filled += rest.length;
  }
}

function ignore(): void {}
