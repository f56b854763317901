import { checkBoolean, checkInt, checkNullable, checkTuple, tupleCodec } from "@quorate/base";
import { type Activation, encodeBatch } from "../contract/batch.ts";
import { decodeRecord } from "./composite-image.ts";

/** The activation with this name begins a timeline. No machine can have it, because of the `@`. */
export const TIMELINE_ACTIVATION = "@timeline";

/** More changes than a group that was cut off can apply in a day. */
export const REVISION_JUMP = 1_000_000_000;

/** How a log continues after a failover (standby rule 10). */
export interface TimelineStart {
  /** The time of the failover, in microseconds since 1970. The revision rises at least to this number. */
  readonly revision: number;
  /** Whether acknowledged entries may be missing. */
  readonly isLossy: boolean;
  /** For how long no lock is granted after a loss; null for the longest lifetime of a session or lease in the log. */
  readonly lockPauseMs: number | null;
  /** Whether the group may even lack entries that its leader has seen on the standby. By default, it does not. */
  readonly lacksStandby?: boolean;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const startCodec = tupleCodec(checkTuple(natural, checkBoolean, checkNullable(natural), checkBoolean));

/** Returns the batch that begins `timeline`. It leaves log time as it is, and has no effect a second time. */
export function encodeTimelineBatch(timeline: number, start: TimelineStart): Uint8Array {
  const image = startCodec.encode([start.revision, start.isLossy, start.lockPauseMs, start.lacksStandby === true]);
  return encodeBatch(0, [], [{ machine: TIMELINE_ACTIVATION, version: timeline, image }]);
}

/**
 * Decodes the activation in the result of `encodeTimelineBatch`, for a log at `lastRevision`. The old
 * primary may have used the next revisions as session ids and fencing tokens, and may still use more.
 */
export function readTimelineStart({ image }: Activation, lastRevision: number): TimelineStart {
  const [revision, isLossy, lockPauseMs, lacksStandby] = decodeRecord(startCodec, image);
  return { revision: Math.max(revision, lastRevision + REVISION_JUMP), isLossy, lockPauseMs, lacksStandby };
}
