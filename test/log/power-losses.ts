import type { PowerLoss, MemoryDisk, UnsyncedChange } from "@quorate/log";

/**
 * Maximum number of outcomes of a power loss that are tried exhaustively. This is enough for one
 * sector in each of its 33 states, or for a name or two. If there are more, they are sampled.
 */
const WAYS_MAX = 40;

const SECTOR_BYTES = 512;
const TEAR_BYTES = 16;
/**
 * How many bytes of an unsynced sector may reach the disk: all 33 values that the disk model
 * allows.
 */
const BEGINNINGS: readonly number[] = Array.from(
  { length: SECTOR_BYTES / TEAR_BYTES + 1 },
  (_, index) => index * TEAR_BYTES,
);
/**
 * The values that are tried in every combination while the combinations are few: nothing, the
 * minimum, half, all but the minimum, everything.
 */
const MARKED: readonly number[] = [0, TEAR_BYTES, SECTOR_BYTES / 2, SECTOR_BYTES - TEAR_BYTES, SECTOR_BYTES];
const NAME: readonly number[] = [0, SECTOR_BYTES];

/** Returns a hash of `parts`, from 0 to 2^32 − 1. */
export function keyed(...parts: readonly (number | string)[]): number {
  let hash = 0x811c9dc5;
  for (const part of parts) {
    for (const char of String(part)) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  }
  return (hash ^ (hash >>> 13)) >>> 0;
}

/**
 * Returns possible outcomes of a power loss at this moment. Any first part of each unsynced sector
 * may have reached the disk. A name that is being changed is either the old or the new one.
 *
 * Returns all outcomes if there are at most `WAYS_MAX`. Otherwise it returns every combination of
 * the values in `MARKED`, if these are few enough. Otherwise it returns everything lost, everything
 * kept, and `samples` random outcomes that depend on `seed`.
 */
export function powerLosses(disk: MemoryDisk, seed: number, samples: number): readonly PowerLoss[] {
  const pending = pendingChangesOf(disk);
  for (const choices of [BEGINNINGS, MARKED]) {
    const ways = combinations(pending, choices);
    if (ways !== null) return ways;
  }
  const sampled = Array.from({ length: samples }, (_, index): PowerLoss => {
    return ({ kind, path, sector }) => {
      const choices = kind === "name" ? NAME : BEGINNINGS;
      const drawn = keyed(seed, index, kind, path, sector);
      // One third is lost, one third is kept, and one third is torn at a random place.
      if (drawn % 3 === 0) return 0;
      return drawn % 3 === 1 ? SECTOR_BYTES : choices[(drawn >>> 8) % choices.length]!;
    };
  });
  return [() => 0, () => SECTOR_BYTES, ...sampled];
}

/**
 * For writes of whole blocks, which have too many sectors to try all combinations: each sector is in turn the only one that
 * is lost, the only one that is kept, and the one at which the write is torn.
 */
export function lossesAtEachSector(disk: MemoryDisk): readonly PowerLoss[] {
  const names = pendingChangesOf(disk).map(nameOf);
  return names.flatMap((name, place): PowerLoss[] => [
    (one) => (nameOf(one) === name ? 0 : SECTOR_BYTES),
    (one) => (nameOf(one) === name ? SECTOR_BYTES : 0),
    (one) => (SECTOR_BYTES / 2) * (1 + Math.sign(place - names.indexOf(nameOf(one)))),
  ]);
}

function pendingChangesOf(disk: MemoryDisk): readonly UnsyncedChange[] {
  const pending: UnsyncedChange[] = [];
  disk
    .copy(() => undefined)
    .crash((one) => {
      pending.push(one);
      return 0;
    });
  return pending;
}

/**
 * Returns every combination of outcomes for the pending sectors and names; `null` if there are more
 * than `WAYS_MAX`.
 */
function combinations(pending: readonly UnsyncedChange[], beginnings: readonly number[]): readonly PowerLoss[] | null {
  const choices = pending.map(({ kind }) => (kind === "name" ? NAME : beginnings));
  const count = choices.reduce((product, { length }) => product * length, 1);
  if (count > WAYS_MAX) return null;
  const places = new Map(pending.map((one, index) => [nameOf(one), index]));
  return Array.from({ length: count }, (_, way): PowerLoss => {
    const chosen: number[] = [];
    let rest = way;
    for (const { length } of choices) {
      chosen.push(rest % length);
      rest = Math.floor(rest / length);
    }
    return (one) => {
      const place = places.get(nameOf(one));
      return place === undefined ? 0 : choices[place]![chosen[place]!]!;
    };
  });
}

function nameOf({ kind, path, sector }: UnsyncedChange): string {
  return `${kind} ${path} ${sector}`;
}
