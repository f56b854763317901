/**
 * Reads what is left of a snapshot that cannot be mended, for a salvage.
 *
 * 1. The image gives the state without rows. If too little of it is intact, the group begins as a new one.
 * 2. Each row gets its newest readable version. Where a hole may hide a newer one, the other folders are asked first.
 * 3. The machines compute their counters, timers and indexes from these rows, so that all agree again.
 */
import { concatenate } from "@quorate/base";
import {
  beginWithoutRows,
  type Composite,
  type DamagedImage,
  decodeRowKey,
  refillRows,
  restoreWithoutRows,
  type RowRefill,
} from "@quorate/machine";
import { readUint32 } from "../format/block.ts";
import type { Reads } from "../format/file-reads.ts";
import { readHeader } from "../format/image-chunks.ts";
import { type Mend, readLikeliestRows } from "../format/mend.ts";
import type { Part } from "../format/part.ts";
import { CHUNK_HEADER_BYTES, chunkChecksum } from "../format/snapshot-format.ts";

export interface ReadableState {
  readonly composite: Composite;
  /** Whether only the rows are left: no sessions, intents, effects or owned spans. No entry can be applied to it. */
  readonly hasLostImage: boolean;
  /** One sentence for each loss. */
  readonly losses: readonly string[];
}

/** @param blank - the machines of the group before its first batch. They are not changed. */
export function* readReadableState(mend: Mend, cluster: string, blank: Composite): Reads<ReadableState> {
  const { head, parts } = mend.files[0]!;
  const tables = [...parts[0]!.tables.keys()];
  const image = yield* readImageWithGaps(parts[0]!, cluster);
  const restored = image === null ? null : restoreWithoutRows(blank, image, tables);
  const composite = restored ?? beginWithoutRows(blank, head.revision, tables);
  const losses: string[] = [];
  if (restored === null)
    losses.push(
      `group ${head.group} has lost its sessions, unfinished transactions and undelivered effects, and its timers and TTLs will be late`,
    );
  for (const table of tables) {
    const refill = refillRows(composite, table);
    if (refill !== null) losses.push(...(yield* refillTable(mend, table, refill)));
  }
  return { composite, hasLostImage: restored === null, losses };
}

/** Returns the losses. */
function* refillTable(mend: Mend, table: string, refill: RowRefill): Reads<string[]> {
  const { head, parts } = mend.files[0]!;
  const { holes, guessCount } = yield* readLikeliestRows(mend, table, (key, row) => refill.add(decodeRowKey(key), row));
  const missingCount = Math.max(0, parts[0]!.tables.get(table)!.totals.count - refill.end(holes.length > 0));
  if (holes.length === 0 || missingCount + guessCount === 0) return [];
  const describe = (key: Uint8Array): string => refill.describe(decodeRowKey(key));
  const outdated = guessCount === 0 ? "" : `, and ${guessCount} may be outdated`;
  const spans = holes.map(({ after, last }) => `${after ? `after ${describe(after)}, ` : ""}up to ${describe(last)}`);
  return [`group ${head.group} has lost ${missingCount} rows of ${table}${outdated}. They lie ${spans.join("; and ")}`];
}

/** Each damaged chunk becomes a gap. Returns null if the chunks cannot be told apart. */
function* readImageWithGaps({ path, offset, imageEnd }: Part, cluster: string): Reads<DamagedImage | null> {
  const header = yield* readHeader(path, offset, cluster);
  const chunks: Uint8Array[] = [];
  const gaps: DamagedImage["gaps"][number][] = [];
  let previous = header.checksum;
  let from = 0;
  let at = header.bytes;
  // The last chunk is empty.
  while (at < imageEnd - CHUNK_HEADER_BYTES) {
    const chunkHeader = yield { path, position: offset + at, bytes: CHUNK_HEADER_BYTES };
    const length = readUint32(chunkHeader, 0);
    const checksum = readUint32(chunkHeader, 4);
    at += CHUNK_HEADER_BYTES;
    if (length === 0 || at + length > imageEnd - CHUNK_HEADER_BYTES) return null;
    const chunk = yield { path, position: offset + at, bytes: length };
    const isIntact = chunkChecksum(previous, chunk) === checksum;
    chunks.push(isIntact ? chunk : new Uint8Array(length));
    if (!isIntact) gaps.push({ from, end: from + length });
    previous = checksum;
    from += length;
    at += length;
  }
  return { bytes: concatenate(chunks), gaps };
}
