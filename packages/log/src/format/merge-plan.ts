import { Knob } from "@quorate/base";
import type { FrozenTable } from "@quorate/machine";
import type { Part } from "./part.ts";

/** A file is merged into the new one if it is at most this many times as large as what that has so far. */
const MERGE_FACTOR = new Knob("rows.mergeFactor", 3);
/** A lookup may have to ask each file. */
const FILES_MAX = new Knob("rows.filesMax", 7);
/** A checkpoint is full once this share of the stored rows is replaced or deleted. */
const DEAD_SHARE_MAX = new Knob("rows.deadShareMax", 1 / 3);

/**
 * - `usual`: so that each row is rewritten about ten times, however large the group is.
 * - `all`: frees the space of all replaced and deleted rows.
 * - `least`: for a node that stops, or has no space for a merge.
 */
export type Merging = "usual" | "all" | "least";

/**
 * Only a full checkpoint frees the space of deleted rows. If that does not fit, the changes alone may, and let the log
 * shrink. So the attempts on a full disk alternate.
 *
 * @param shortages - how many attempts in a row have found the disk full.
 */
export function chooseMerging(isStopping: boolean, dropsDeadData: boolean, shortages: number): Merging {
  if (isStopping) return "least";
  if (shortages === 0) return dropsDeadData ? "all" : "usual";
  return shortages % 2 === 1 ? "all" : "least";
}

/**
 * Returns how many files a checkpoint merges with the changed rows.
 *
 * This is size-tiered compaction. It always takes the newest files, because the new file replaces them in the chain:
 * with one left out in between, its older rows would hide newer ones. A file joins only if it is not much larger than
 * the result so far, so the sizes grow geometrically, and there are only a few files.
 *
 * @param files - the parts of each file, newest first.
 */
export function planMerge(
  files: readonly (readonly Part[])[],
  tables: readonly FrozenTable[],
  merging: Merging,
): number {
  if (files.length === 0 || merging === "all") return files.length;
  if (merging === "least") return files.length < 2 * FILES_MAX.value ? 0 : Math.floor(files.length / 2);
  // Rows that were changed or deleted since the last checkpoint are dead in the files, so only the unchanged ones live.
  const liveBytes = sum(tables, ({ unchanged }) => unchanged.bytes);
  if (liveBytes < (1 - DEAD_SHARE_MAX.value) * sum(files, rowBytesOf)) return files.length;
  // The target of a move doubles between two checkpoints, so each would rewrite all that has arrived, and free nothing.
  const hasRoom = sum(files, ({ length }) => length) < FILES_MAX.value;
  if (hasRoom && tables.some(({ hasImported }) => hasImported === true)) return 0;
  // Each part has an image, of which only the newest counts.
  let bytes = files[0]![0]!.imageEnd + sum(tables, ({ changedBytes }) => changedBytes);
  let count = 0;
  for (const file of files) {
    // A file from a peer has all parts of its chain, and a lookup asks each part.
    const partsLeft = sum(files.slice(count), ({ length }) => length);
    if (sum(file, (part) => part.bytes) > MERGE_FACTOR.value * bytes && partsLeft < FILES_MAX.value) break;
    bytes += rowBytesOf(file);
    count++;
  }
  return count;
}

function rowBytesOf(parts: readonly Part[]): number {
  return sum(parts, ({ tables }) => sum([...tables.values()], ({ rowBytes }) => rowBytes));
}

function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}
