/**
 * A witness tells recovery which groups a lost part of the log can concern (rule 59). Without one, every group that has
 * written nothing since would have to assume that it has lost a promise there.
 */
import { CONTENT_BYTES, dataViewOf, getUint64, setUint64 } from "./format.ts";
import type { GroupSummary } from "./group-summary.ts";

/** A segment is smaller than 2 GiB. */
const SEGMENT_SECTORS_MAX = 2 ** 22;

export const WITNESS_HEAD_BYTES = 8;
export const WITNESS_LINE_BYTES = 32;

/** Numbers the sectors of all segments in log order. The result is above 0. */
export function logSectorOf(segment: number, offset: number): number {
  return segment * SEGMENT_SECTORS_MAX + Math.floor(offset / CONTENT_BYTES);
}

/** The last record of a group. */
export interface LastWrite {
  readonly group: number;
  /** Where it begins; see {@link logSectorOf}. */
  readonly sector: number;
  readonly summary: GroupSummary;
}

/** Describes the log before the write unit that contains it. */
export interface Witness {
  /** Only the listed groups have a record that begins in this sector or a later one. */
  readonly fromSector: number;
  readonly writes: readonly LastWrite[];
}

export function encodeWitness({ fromSector, writes }: Witness): Uint8Array {
  const bytes = new Uint8Array(WITNESS_HEAD_BYTES + writes.length * WITNESS_LINE_BYTES);
  const view = dataViewOf(bytes);
  setUint64(view, 0, fromSector);
  let at = WITNESS_HEAD_BYTES;
  for (const { group, sector, summary } of writes) {
    view.setUint32(at, group, true);
    view.setUint32(at + 4, summary.promisedLost ? 1 : 0, true);
    setUint64(view, at + 8, sector);
    setUint64(view, at + 16, summary.promised);
    setUint64(view, at + 24, summary.slotLast);
    at += WITNESS_LINE_BYTES;
  }
  return bytes;
}

/** Decodes the output of {@link encodeWitness}; returns `null` for bytes of another length. */
export function decodeWitness(bytes: Uint8Array): Witness | null {
  if (bytes.length % WITNESS_LINE_BYTES !== WITNESS_HEAD_BYTES) return null;
  const view = dataViewOf(bytes);
  const writes: LastWrite[] = [];
  for (let at = WITNESS_HEAD_BYTES; at < bytes.length; at += WITNESS_LINE_BYTES) {
    const summary = {
      promised: getUint64(view, at + 16),
      promisedLost: view.getUint32(at + 4, true) !== 0,
      slotLast: getUint64(view, at + 24),
    };
    writes.push({ group: view.getUint32(at, true), sector: getUint64(view, at + 8), summary });
  }
  return { fromSector: getUint64(view, 0), writes };
}
