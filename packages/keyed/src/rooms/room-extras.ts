import { type Check, checkBoolean, checkInt, checkList, checkNullable, checkNumber, checkTuple } from "@quorate/base";
import { type At, isDate } from "@quorate/machine";

/** A session as the room has seen it, and whether a move has ended it. */
export type EndedSession = readonly [session: number, isMove: boolean];

/** What only rooms have that have moved or were reserved. */
export interface RoomExtras {
  /** The room's clock minus log time; null if the room has never moved. */
  readonly clockOffsetMs: number | null;
  /** The sessions for which `sessionEnded` must still be called. */
  readonly ended: readonly EndedSession[];
}

export const NO_EXTRAS: RoomExtras = { clockOffsetMs: null, ended: [] };

export const checkClockOffset: Check<number | null> = checkNullable(checkNumber(-Number.MAX_VALUE, Number.MAX_VALUE));
export const checkEnded: Check<readonly EndedSession[]> = checkList(
  checkTuple(checkInt(1, Number.MAX_SAFE_INTEGER), checkBoolean),
  Infinity,
);

/** Returns the log time at which a room needs a clock step. `dueMs` is a time of the room's clock, or a date, which stays one. */
export function logDueMs({ dueMs, extras }: { readonly dueMs: number; readonly extras: RoomExtras }): number {
  if (extras === NO_EXTRAS) return dueMs;
  if (extras.ended.length > 0) return 0;
  return isDate(dueMs) ? dueMs : dueMs - (extras.clockOffsetMs ?? 0);
}

/**
 * Returns the number by which a room knows a session of `group` (rule 42). Groups use the same ids, and a
 * room may have stored those of its first group. Ids are revisions, which stay below 2^52.
 */
export function sessionInRoom(session: number, group: number, { clockOffsetMs }: RoomExtras): number {
  return clockOffsetMs === null || session === 0 ? session : 2 ** 52 + (session % 2 ** 41) * 2_048 + group;
}

/** Returns a step as the room sees it. */
export function atInRoom(at: At, group: number, extras: RoomExtras): At {
  if (extras.clockOffsetMs === null) return at;
  return { ...at, logTimeMs: at.logTimeMs + extras.clockOffsetMs, session: sessionInRoom(at.session, group, extras) };
}
