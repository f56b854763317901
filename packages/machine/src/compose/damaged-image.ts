/** Makes the state into which a salvage puts the readable rows of a damaged snapshot. */
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { encodeBatch } from "../contract/batch.ts";
import type { Composite } from "../contract/composite.ts";
import { readWholeImage, recordImage } from "../contract/record-image.ts";
import { encodeRowKey } from "../rows/row-bytes.ts";
import type { RowRefill } from "../rows/row-machine.ts";
import { machinesOf } from "./compose.ts";
import { MACHINE_CHUNK_BYTES, outlineRecords } from "./composite-image.ts";
import { raiseRevision } from "./raise-revision.ts";
import { END_OF_TABLE } from "./row-records.ts";

const LENGTH_BYTES = 4;

/** An image without rows. The bytes in its gaps are unknown. */
export interface DamagedImage {
  readonly bytes: Uint8Array;
  readonly gaps: readonly { readonly from: number; readonly end: number }[];
}

/**
 * Restores `image` with empty tables. Most of an image is the history of the keyspaces, which is dropped if it has gaps.
 * Returns null if a gap lies anywhere else.
 *
 * @param blank - the machines of the log before its first batch. They are not changed.
 */
export function restoreWithoutRows(blank: Composite, image: DamagedImage, tables: readonly string[]): Composite | null {
  const split = splitRecords(image);
  if (split === null) return null;
  const { records, damaged } = split;
  if (damaged.length > 0) {
    const history = findHistory(records);
    if (history === undefined || damaged.some((index) => index < history.from || index >= history.end)) return null;
    records.splice(history.from, history.end - history.from, blank.activation(KEYSPACE_MACHINE, 1).image);
  }
  for (const table of tables) records.push(encodeRowKey(table).slice(), END_OF_TABLE);
  return restore(blank, [readWholeImage(recordImage(records.values()))]);
}

/** Returns a new log at `revision`, with the usual machines and those of `tables`. */
export function beginWithoutRows(blank: Composite, revision: number, tables: readonly string[]): Composite {
  const composite = restore(blank, raiseRevision([readWholeImage(blank.image())], revision));
  const activations = blank.machines
    .filter(({ name }) => !blank.onlyIfPresent.includes(name) || tables.some((table) => table.startsWith(`${name}@`)))
    .map(({ name, versionMax }) => composite.activation(name, versionMax));
  composite.step(encodeBatch(0, [], activations), () => undefined);
  return composite;
}

/**
 * Returns what takes the rows of `table`; null if its machine derives them from another table.
 *
 * @throws QuorateError `UNKNOWN_MACHINE`
 */
export function refillRows(composite: Composite, table: string): RowRefill | null {
  const rows = machinesOf(composite).get(table.slice(0, table.lastIndexOf("@"))).shardable!.rows!;
  return Object.values(rows.tables)[0]!.name === table ? rows.refill!() : null;
}

/** Assumes that a length in a gap is that of a full chunk of a machine. Returns null if the records then do not add up. */
function splitRecords({ bytes, gaps }: DamagedImage): { records: Uint8Array[]; damaged: number[] } | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const touchesGap = (from: number, end: number): boolean => gaps.some((gap) => gap.from < end && from < gap.end);
  const records: Uint8Array[] = [];
  const damaged: number[] = [];
  let at = 0;
  while (at + LENGTH_BYTES <= bytes.length) {
    const from = at + LENGTH_BYTES;
    const end = from + (touchesGap(at, from) ? MACHINE_CHUNK_BYTES.value : view.getUint32(at, true));
    if (touchesGap(at, end)) damaged.push(records.length);
    records.push(bytes.subarray(from, end));
    at = end;
  }
  return at === bytes.length ? { records, damaged } : null;
}

function findHistory(records: readonly Uint8Array[]): { readonly from: number; readonly end: number } | undefined {
  try {
    const { places, rowsFrom } = outlineRecords(records);
    return rowsFrom === records.length ? places.get(KEYSPACE_MACHINE) : undefined;
  } catch {
    // A gap has taken the head or a session.
    return undefined;
  }
}

function restore(blank: Composite, chunks: readonly Uint8Array[]): Composite {
  const restoring = blank.restore();
  for (const chunk of chunks) restoring.push(chunk);
  return restoring.end();
}
