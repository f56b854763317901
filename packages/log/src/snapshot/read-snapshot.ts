/** Reads and checks snapshots of both formats. The details of `LOG_CORRUPT` have the file and the offset of the damage. */
import { concatenate } from "@quorate/base";
import { encodeRowKey } from "@quorate/machine";
import { logCorrupt } from "../errors.ts";
import { writeUint32 } from "../rows/block.ts";
import { cursorsOf, MergedCursor } from "../rows/cursor.ts";
import { type Part, readParts } from "../rows/part.ts";
import { Stretches } from "../rows/stretches.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { Reads } from "./file-reads.ts";
import { type Push, pushFrom, readChunks, readHeader } from "./image-chunks.ts";
import { ROWS_VERSION } from "./snapshot-format.ts";

const PUSHED_BYTES = 64 << 10;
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

/** Pushes the records that `row-records.ts` of the machines describes. */
function* readRows(parts: readonly Part[], table: string, push: Push): Reads<void> {
  const stretches = new Stretches();
  const cursor = new MergedCursor(cursorsOf(stretches, parts, table), false);
  let pieces: Uint8Array[] = [];
  let bytes = 0;
  const addRecord = (record: Uint8Array): void => {
    const length = new Uint8Array(4);
    writeUint32(length, 0, record.length);
    pieces.push(length, record);
    bytes += record.length;
    if (bytes < PUSHED_BYTES && record !== NO_BYTES) return;
    pushFrom(parts[0]!.path, parts[0]!.imageEnd, push, concatenate(pieces));
    [pieces, bytes] = [[], 0];
  };
  addRecord(encodeRowKey(table).slice());
  for (let hasRow = stretches.settle(cursor); hasRow !== false; hasRow = stretches.settle(cursor)) {
    if (hasRow === null) {
      yield* stretches.read();
      continue;
    }
    const { key, value } = cursor;
    if (value !== null) [key, value].forEach(addRecord);
    cursor.step();
  }
  addRecord(NO_BYTES);
}

function ignore(): void {}
