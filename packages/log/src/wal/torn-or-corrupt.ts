/**
 * Decides whether the damaged end of the log is *torn* or *corrupt*. A torn write unit was never
 * synced. So nothing in it was acknowledged, and recovery cuts it off. A corrupt unit was synced
 * and damaged later, so acknowledged records may be lost.
 *
 * The decision relies on these facts:
 *
 * 1. After a power loss, each sector of an unsynced write is unchanged, completely written, or
 *    torn. At least the last 16 bytes of a torn sector are unchanged. If the power loss has destroyed
 *    a whole block, that is mended first (torn-block.ts).
 * 2. Each sector ends with a stamp, which names the segment and the place that the sector was
 *    written for (sector-stamp.ts). When the log starts to use a file as a new segment, all its
 *    sectors still have older stamps.
 * 3. A unit is written only after the previous unit was synced. Two units never share a sector.
 *
 * So a damaged last unit is:
 *
 * - corrupt if anything was written after it, because the log first syncs the unit (fact 3)
 * - torn if one of its sectors still has an older stamp, because the unit was not written
 *   completely
 * - corrupt otherwise, because the unit was written completely, and was damaged later
 *
 * A *stray* is a sector that the disk wrote to the wrong place. Its stamp shows where it belongs.
 * If a stray belongs at the end of the log or behind it, a unit is missing there, so the end is
 * corrupt. A torn write never leaves a stray. FORMAT.md lists all cases under "Strays".
 *
 * One case cannot be recognized: if the disk loses sectors of the last unit although the unit was
 * synced, the unit looks torn. This is possible only until the next unit is written. So an idle log
 * soon appends an empty unit, a seal. Other nodes may also notice the loss, because this node then
 * reports a lower unit number than before (rule 14).
 */
import { CONTENT_BYTES } from "./format.ts";
import { lastParityOffsetOf } from "./parity.ts";
import { type SectorStates, findWrittenEnd } from "./sector-stamp.ts";
import { isFoundAt, isBefore, type LogPlace, type StraySectors } from "./stray-sectors.ts";
import type { FoundUnit } from "./unit-reader.ts";

/**
 * The state of the log behind the last unit with an intact header.
 * - `clean`: nothing was written there.
 * - `torn`: a write is incomplete, so recovery cuts it off.
 * - `corrupt`: a synced unit may be damaged or missing there, so acknowledged records may be lost.
 */
export type EndState = "clean" | "torn" | "corrupt";

/** The part of one segment behind the last unit with an intact header. */
export interface LogTail {
  readonly segment: number;
  /** Where the next unit would begin. */
  readonly from: number;
  /** States of all sectors of the segment. */
  readonly sectors: SectorStates;
}

/** The state of the end of the log, which follows from the tails of all segments. */
export interface LogEnd {
  readonly state: EndState;
  /** If the end is corrupt: the greatest number of units that can have been there. */
  readonly unitsMax: number;
  /**
   * If the end is corrupt: the place where the log continues. It is behind every sector that was
   * written at the end, or that should have been written there. Recovery overwrites nothing before
   * this place. So if the power fails before the log has recorded the damage, the next recovery
   * finds it again.
   */
  readonly resumesAt: LogPlace;
  /**
   * Whether all damage at the end is in the first tail, and no sector of the end was written to a
   * wrong place. Only then can recovery try to read the end as one unit with a damaged header.
   */
  readonly isInFirstTail: boolean;
}

/**
 * Classifies the end of the log.
 *
 * @param tails - the tail of the last segment with an intact unit header, and those of all later
 * segments. If no segment has such a header, the tails of all segments. There must be at least one
 * tail.
 * @param takesWholeBlocks - whether the log leaves the last block of the first tail for parity.
 */
export function classifyEnd(
  tails: readonly LogTail[],
  strays: StraySectors,
  takesWholeBlocks: boolean = false,
): LogEnd {
  const [first] = tails as readonly [LogTail];
  const bytesLeft = (takesWholeBlocks ? lastParityOffsetOf(first.sectors.end) : first.sectors.end) - first.from;
  const tailStart: LogPlace = { segment: first.segment, offset: first.from };
  const straysMeantForEnd = strays.intendedAtOrAfter(tailStart);
  let state: EndState = straysMeantForEnd.length > 0 ? "corrupt" : "clean";
  let resumesAt = tailStart;
  for (const { intendedPlace } of straysMeantForEnd)
    resumesAt = laterPlace(resumesAt, intendedPlace.segment, intendedPlace.offset + CONTENT_BYTES);
  // Count as many units as can have been there: one for each sector, because no unit is shorter. A
  // stray that belongs at the end counts as two: the unit that is missing at its intended place,
  // and one that the stray may have overwritten.
  let unitsMax = 2 * straysMeantForEnd.length;
  for (const tail of tails) {
    const { segment, from, sectors } = tail;
    const end = findWrittenEnd(sectors, from);
    if (end === from) continue;
    const isPlaceOfNext = tail === first || end - from > bytesLeft;
    if (state !== "corrupt") state = mayHoldWrittenUnit(tail, end, isPlaceOfNext, strays) ? "corrupt" : "torn";
    resumesAt = laterPlace(resumesAt, segment, end);
    unitsMax += listPlaces(segment, from, end).filter(
      (place) => sectors.stateAt(place.offset) !== "old" && !straysMeantForEnd.some((stray) => isFoundAt(stray, place)),
    ).length;
  }
  return {
    state,
    unitsMax,
    resumesAt,
    isInFirstTail: straysMeantForEnd.length === 0 && resumesAt.segment === first.segment,
  };
}

/**
 * Returns whether a damaged last unit was torn, that is, not written completely. `unit` must be the
 * last unit with an intact header.
 *
 * @param tails - as for {@link classifyEnd}.
 */
export function isTorn(unit: FoundUnit, tails: readonly LogTail[], strays: StraySectors): boolean {
  if (strays.intendedAtOrAfter(unit).length > 0) return false;
  for (const { segment, from, sectors } of tails) {
    // The log begins a later unit only after it has synced `unit`. So if there is one, `unit` is
    // not torn.
    const isLater = (place: LogPlace): boolean =>
      sectors.stateAt(place.offset) !== "old" && !strays.wasMeantForEarlierPlace(place, unit);
    if (listPlaces(segment, from, sectors.end).some(isLater)) return false;
  }
  const { sectors } = tails[0]!;
  return listPlaces(unit.segment, unit.offset, unit.end).some(({ offset }) => sectors.stateAt(offset) === "old");
}

/**
 * Whether a synced unit may have been lost in this tail. `end` is the end of the last sector that
 * is not old.
 *
 * If the first sector is old, the first unit of this tail was not written completely. So no unit of
 * this tail was synced.
 *
 * The log writes a unit to a later segment only if the unit does not fit in the first tail. So no
 * unit was lost in a later segment if the sectors up to `end` would fit in the first tail
 * (`isPlaceOfNext` is false), and none of them has the state `written`.
 */
function mayHoldWrittenUnit(tail: LogTail, end: number, isPlaceOfNext: boolean, strays: StraySectors): boolean {
  const { segment, from, sectors } = tail;
  if (sectors.stateAt(from) === "old" || strays.isFromRemovedSegment({ segment, offset: from })) return false;
  if (isPlaceOfNext) return true;
  return listPlaces(segment, from, end).some(({ offset }) => sectors.stateAt(offset) === "written");
}

function laterPlace(place: LogPlace, segment: number, offset: number): LogPlace {
  const other: LogPlace = { segment, offset };
  return isBefore(place, other) ? other : place;
}

function listPlaces(segment: number, from: number, end: number): readonly LogPlace[] {
  return Array.from({ length: (end - from) / CONTENT_BYTES }, (_, sector) => ({
    segment,
    offset: from + sector * CONTENT_BYTES,
  }));
}
