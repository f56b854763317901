/**
 * A segment is *stale* if the log has recorded that it no longer needs it, but its file exists. A
 * crash can leave such a file. So can a tool that updates a copy of the data folder and deletes
 * nothing. Recovery must not read stale segments: the units after them may be gone, and sectors
 * with their stamps in reused files would look like strays.
 */
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { segmentPath } from "./format.ts";
import type { Recovery } from "./recovered.ts";
import type { SegmentContent } from "./sector-stamp.ts";
import { type FoundUnit, readUnit } from "./unit-reader.ts";

/**
 * Returns the oldest needed segment according to the last undamaged one of `units`; `null` if there
 * is no such unit. A damaged unit may be torn, and the log removes no segment because of a torn
 * unit.
 */
export function findOldestNeeded(content: SegmentContent, units: readonly FoundUnit[]): number | null {
  return units.findLast((unit) => readUnit(content, unit).damage.length === 0)?.header.oldestSegment ?? null;
}

/**
 * Returns a callback that removes the stale segments after a successful recovery, and then calls
 * `done`. Before that, the unit that declares them stale may not be durable.
 */
export function withStaleRemoval(disk: Disk, stale: readonly number[], done: Done<Recovery>): Done<Recovery> {
  return (error, recovery) => {
    if (error !== null) return done(error, recovery);
    runInOrder(
      stale,
      (number, next) => disk.remove(segmentPath(number), next),
      (removeError) => done(removeError, recovery),
    );
  };
}
