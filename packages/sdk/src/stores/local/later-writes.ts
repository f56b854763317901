/** The writes that are at stake in a seed: those that the log has had, and that the seeding store lacks. */
import { hasCode, QuorateError } from "@quorate/base";
import { LOG_START, parsePlace, type Place, type StoredEntry } from "../../logs/entries.ts";
import { wasInLog } from "../shared/history.ts";
import { findSeed, indexOf } from "../shared/manifest.ts";
import { isMarker } from "../shared/markers.ts";
import { readEntries } from "../shared/read-entries.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import type { StoreLineage } from "./store-lineage.ts";

interface LaterWrites {
  readonly count: number;
  /** Otherwise `count` is an upper bound, because it includes trimmed entries. */
  readonly isExact: boolean;
}

/** Counts up to the entry `last`, for the store at `position`. */
export async function countLaterWrites(
  keys: StoreKeys,
  lineage: StoreLineage,
  position: string,
  last: number,
): Promise<LaterWrites> {
  for (;;) {
    try {
      return await countAfter(keys, lineage, position, last);
    } catch (error) {
      // A replica has trimmed the log during the count.
      if (!hasCode(error, "TRIMMED")) throw error;
    }
  }
}

export function laterWritesError(
  { title }: StoreKeys,
  { count, isExact }: LaterWrites,
  canKeep: boolean,
): QuorateError {
  const keeping = canKeep
    ? 'To apply those writes to its data, pass laterWrites: "keep".'
    : "The log does not continue its data, so those writes cannot be kept: first copy what you need from a replica that has them.";
  const message =
    `seed: this store lacks ${isExact ? "" : "up to "}${count} of the writes to ${title}. Nothing has changed. ${keeping} ` +
    'To go back to its data, and lose those writes on all replicas, pass laterWrites: "discard".';
  return new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { laterWrites: count } });
}

async function countAfter(
  keys: StoreKeys,
  lineage: StoreLineage,
  position: string,
  last: number,
): Promise<LaterWrites> {
  const { log, persist } = keys;
  const own = lineage.isForeign(position) ? LOG_START : parsePlace(position);
  const isKept = (await persist((options) => log.find(own, options))) !== null;
  const first = await persist((options) => log.first(options));
  const isOnHistory = isKept || (own.index < first.index && (await wasInLog(keys, own)));
  // The restore or failover that has lost the entry of the store has raised the revision of all later entries.
  const isLacked = ({ index, revision }: Place): boolean =>
    isOnHistory ? index > own.index : index >= own.index || revision! > own.revision!;
  const seed = findSeed(lineage.manifest);
  // For a replica that has missed it, the seed of another store is a write too.
  const seededAt = own.index > 0 && seed?.from !== position ? indexOf(seed) : 0;
  const isLater = (entry: StoredEntry): boolean =>
    isLacked(entry) && (isMarker(entry) ? entry.index === seededAt : !lineage.isSkipped(entry));
  const sharedTo = isOnHistory ? own.index : 0;
  const start = { index: Math.max(sharedTo, first.index - 1), revision: null };
  const trimmed = isLacked(first) ? start.index - sharedTo : 0;
  let count = trimmed;
  for await (const entries of readEntries(keys, start, last)) count += entries.filter(isLater).length;
  return { count, isExact: trimmed === 0 };
}
