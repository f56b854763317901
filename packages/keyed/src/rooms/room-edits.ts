import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNullable,
  checkNumber,
  checkText,
  checkTuple,
} from "@quorate/base";
import type { At, TimedStates } from "@quorate/machine";
import { KEY_LENGTH_MAX } from "./definition.ts";
import { NO_EXTRAS, sessionInRoom } from "./room-extras.ts";
import { type KeyFacts, type KeyState, NO_SESSIONS } from "./stored-key.ts";

/** A room outside of its cluster. Null stands for the version in force, and for the clock of the new group. */
export type RoomRecord = readonly [
  state: Uint8Array,
  version: number | null,
  clockMs: number | null,
  sessions: readonly number[],
];

/** An operator's command, which bypasses the reducer. It is sent with the empty key. */
export interface RoomEdit {
  readonly replaceRoom: string;
  /** Null deletes the room. */
  readonly record: RoomRecord | null;
  readonly overwrites: boolean;
}

export type RoomEditResult = "done" | "absent" | "exists" | "other-version";

const checkPositive = checkInt(1, Number.MAX_SAFE_INTEGER);
const checkRecord = checkNullable(
  checkTuple(
    checkBytes(Infinity),
    checkNullable(checkPositive),
    checkNullable(checkNumber(0, 2 ** 48)),
    checkList(checkPositive, Infinity),
  ),
);

export function isRoomEdit(command: unknown): command is RoomEdit {
  return typeof command === "object" && command !== null && "replaceRoom" in command;
}

export function isRoomDeletion(command: unknown): boolean {
  return isRoomEdit(command) && command.record === null;
}

export function checkRoomEdit({ replaceRoom, record, overwrites }: RoomEdit): RoomEdit {
  if (replaceRoom === "") throw new TypeError("expected a key, not an empty text");
  return {
    replaceRoom: checkText(KEY_LENGTH_MAX)(replaceRoom),
    record: checkRecord(record),
    overwrites: checkBoolean(overwrites),
  };
}

/** @param state - encoded, in the version in force. */
export function recordOfRoom(state: Uint8Array, { sessions, extras }: KeyFacts, group: number, at: At): RoomRecord {
  const known = [
    ...extras.ended.map(([session]) => session),
    ...sessions.map((session) => sessionInRoom(session, group, extras)),
  ];
  return [state, at.version, Math.max(0, Math.ceil(at.logTimeMs + (extras.clockOffsetMs ?? 0))), known];
}

/** As after a move, the clock of the room continues where it stopped, and its sessions end. */
export function roomOfRecord<State>(
  [bytes, , clockMs, sessions]: RoomRecord,
  states: TimedStates<State>,
  { version, revision, logTimeMs }: At,
): KeyState<State> {
  const { state, dueMs } = states.timed(states.decodeImported(bytes), version);
  if (state === undefined) throw new TypeError("a room cannot have the state undefined");
  // `|| 0` removes −0.
  const clockOffsetMs = clockMs === null ? 0 : Math.ceil(clockMs - logTimeMs) || 0;
  const ended = sessions.map((session) => [session, true] as const);
  const extras = clockMs === null && ended.length === 0 ? NO_EXTRAS : { clockOffsetMs, ended };
  return { state, dueMs, version, sessions: NO_SESSIONS, revision, extras };
}

/** Returns the rooms that a command names. It need not have been checked. */
export function roomsOfCommand(message: unknown): readonly string[] {
  const [key, command] = message as readonly [unknown, Readonly<Record<string, unknown>>];
  const rooms =
    key === ""
      ? [command["replaceRoom"], command["uploadRoom"], command["convert"], command["restartTimers"]].flat()
      : [key];
  return rooms.filter((room) => typeof room === "string");
}
