import { SECTOR_BYTES } from "../disk/sector.ts";
import { zeros } from "../disk/zeros.ts";
import { type SegmentKey, segmentKey, parseSegmentName } from "./format.ts";
import type { FoundRecord } from "./record-codec.ts";
import { SegmentContent, findWrittenEnd } from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET } from "./segment.ts";
import { findUnits, readUnit, findIntactRecords } from "./unit-reader.ts";

/**
 * The records in the file of a segment. For code that reads the file without opening the log, such
 * as the checks of the simulator.
 */
export interface WrittenRecords {
  /** Records of intact write units, in order. */
  readonly intact: readonly FoundRecord[];
  /**
   * Intact records of damaged write units. The unit was damaged after its sync, or it is the last
   * unit and was not written completely.
   */
  readonly damaged: readonly FoundRecord[];
}

/**
 * Returns the key that {@link readWrittenRecords} needs to read a segment; `null` if the file does
 * not have the name of a segment.
 *
 * @param file - name or path.
 */
export function segmentKeyOf(cluster: string, file: string): SegmentKey | null {
  const number = parseSegmentName(file.slice(file.lastIndexOf("/") + 1));
  return number === 0 ? null : segmentKey(cluster, number);
}

/**
 * Returns all readable records of a segment's file. `from` and `end` select a part of the file, and
 * must be multiples of 512. By default, the whole file is read.
 *
 * If the header of a write unit is damaged, its records are returned only if `end` is the end of
 * the file.
 *
 * @param key - from {@link segmentKeyOf}.
 * @param rawFile - content of the whole file.
 */
export function readWrittenRecords(
  key: SegmentKey,
  rawFile: Uint8Array,
  from: number = 0,
  end: number = rawFile.length,
): WrittenRecords {
  const rawSectors = rawFile.subarray(from, end);
  // `SegmentContent` overwrites its input.
  const copy = zeros(rawSectors.length);
  copy.set(rawSectors);
  const segment = new SegmentContent(copy, key, from / SECTOR_BYTES);
  const isToEndOfFile = end === rawFile.length;
  const intact: FoundRecord[] = [];
  const damaged: FoundRecord[] = [];
  let cursor = Math.max(segment.from, FIRST_UNIT_OFFSET);
  for (const unit of findUnits(segment)) {
    if (isToEndOfFile && unit.offset > cursor) damaged.push(...findIntactRecords(segment, cursor, unit.offset).found);
    const { found, damage } = readUnit(segment, unit);
    (damage.length === 0 ? intact : damaged).push(...found);
    cursor = unit.end;
  }
  if (isToEndOfFile) damaged.push(...findIntactRecords(segment, cursor, findWrittenEnd(segment.sectors, cursor)).found);
  return { intact, damaged };
}
