import { findEarlierSegment, findIntendedOffset, type UnexpectedStamp } from "./sector-stamp.ts";
import type { Segment } from "./segment.ts";

/** A place in the log: a segment and a content offset. */
export interface LogPlace {
  /** Number of the segment. */
  readonly segment: number;
  readonly offset: number;
}

/**
 * A sector that the disk wrote to the wrong place. Its stamp is intact, and shows for which place
 * the sector was written.
 */
export interface StraySector {
  readonly foundAt: LogPlace;
  readonly intendedPlace: LogPlace;
}

export function isBefore(one: LogPlace, other: LogPlace): boolean {
  return one.segment < other.segment || (one.segment === other.segment && one.offset < other.offset);
}

/** Finds the strays of a log, that is, the sectors that the disk wrote to the wrong place. */
export class StraySectors {
  readonly #unexpected: ReadonlyMap<number, readonly UnexpectedStamp[]>;
  readonly #segments: readonly Segment[];
  /** The strays that were meant for an existing segment. */
  readonly #strays: readonly StraySector[];

  /**
   * @param unexpected - the stamps of the sectors that are damaged or were written to the wrong
   * place, by segment number.
   * @param segments - all existing segments, in ascending order.
   */
  constructor(unexpected: ReadonlyMap<number, readonly UnexpectedStamp[]>, segments: readonly Segment[]) {
    this.#unexpected = unexpected;
    this.#segments = segments;
    this.#strays = [...unexpected].flatMap(([segment, stamps]) =>
      stamps.flatMap((stamp) => {
        const intendedPlace = findIntendedPlace(stamp, segments);
        return intendedPlace === null ? [] : { foundAt: { segment, offset: stamp.offset }, intendedPlace };
      }),
    );
  }

  /** Returns the strays that were meant for this place or a later one. */
  intendedAtOrAfter(place: LogPlace): readonly StraySector[] {
    return this.#strays.filter(({ intendedPlace }) => !isBefore(intendedPlace, place));
  }

  /** Whether a stray lies at this place or a later one, or was meant for such a place. */
  hasAnyAtOrAfter(place: LogPlace): boolean {
    return this.#strays.some(
      ({ foundAt, intendedPlace }) => !isBefore(foundAt, place) || !isBefore(intendedPlace, place),
    );
  }

  /**
   * Whether the sector at `foundAt` was written for a segment that no longer exists. If so, the log
   * has not written to this place after that, because a later write would have replaced the stamp.
   */
  isFromRemovedSegment(foundAt: LogPlace): boolean {
    const [first] = this.#segments;
    const stamp = this.#unexpected.get(foundAt.segment)?.find(({ offset }) => offset === foundAt.offset);
    return first !== undefined && stamp !== undefined && findEarlierSegment(stamp, first.key, first.contentBytes) > 0;
  }

  /** Whether the sector at `foundAt` was meant for a place before `place`. */
  wasMeantForEarlierPlace(foundAt: LogPlace, place: LogPlace): boolean {
    return (
      this.#strays.some((stray) => isFoundAt(stray, foundAt) && isBefore(stray.intendedPlace, place)) ||
      this.isFromRemovedSegment(foundAt)
    );
  }
}

export function isFoundAt({ foundAt }: StraySector, { segment, offset }: LogPlace): boolean {
  return foundAt.segment === segment && foundAt.offset === offset;
}

function findIntendedPlace(stamp: UnexpectedStamp, segments: readonly Segment[]): LogPlace | null {
  for (const { number, key, contentBytes } of segments) {
    const offset = findIntendedOffset(stamp, key, contentBytes);
    if (offset >= 0) return { segment: number, offset };
  }
  return null;
}
