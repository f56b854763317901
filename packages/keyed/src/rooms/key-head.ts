import {
  checkInt,
  checkList,
  checkText,
  checkTuple,
  decodeCbor,
  encodePreparedAsView,
  expectList,
  prepareValue,
} from "@quorate/base";
import { decodeDueMs, encodeDueMs } from "@quorate/machine";
import { KEY_LENGTH_MAX } from "./definition.ts";
import { checkClockOffset, checkEnded, NO_EXTRAS } from "./room-extras.ts";
import { type KeyFacts, NO_SESSIONS } from "./stored-key.ts";

/**
 * The record before each state in an image: the key, the version of its state, the time at which its
 * timer fires, and its sessions. From log version 3 on, its revision may follow, and then its clock
 * offset and its ended sessions.
 */
export interface KeyHead extends KeyFacts {
  readonly key: string;
}

const checkKeyHead = checkTuple(
  checkText(KEY_LENGTH_MAX),
  checkInt(1, Number.MAX_SAFE_INTEGER),
  decodeDueMs,
  checkList(checkInt(1, Number.MAX_SAFE_INTEGER), Infinity),
  checkInt(0, Number.MAX_SAFE_INTEGER),
  checkClockOffset,
  checkEnded,
);

/** First bytes of CBOR items (RFC 8949). Numbers and lengths below `SHORT_END` are added to them. */
const [TEXT, ARRAY, NULL, SHORT_END] = [0x60, 0x80, 0xf6, 24] as const;

/** Returns a view, which is valid until the next value is encoded. */
export function encodeKeyHead({ key, version, dueMs, sessions, revision, extras }: KeyHead): Uint8Array {
  // `prepareValue` is slow for arrays. Only the due time needs it, because cbor-x writes −0 as 0.
  const head = [key, version, dueMs === 0 ? prepareValue(dueMs) : encodeDueMs(dueMs), sessions];
  if (extras.clockOffsetMs !== null || extras.ended.length > 0) head.push(revision, extras.clockOffsetMs, extras.ended);
  else if (revision > 0) head.push(revision);
  return encodePreparedAsView(head);
}

export function decodeKeyHead(bytes: Uint8Array): KeyHead {
  return decodePlainHead(bytes) ?? decodeAnyHead(bytes);
}

export function decodeAnyHead(bytes: Uint8Array): KeyHead {
  const items = expectList(decodeCbor(bytes), 7);
  const [key, version, dueMs, sessions, revision, clockOffsetMs, ended] = checkKeyHead([
    ...items,
    ...[0, null, []].slice(Math.max(0, items.length - 4)),
  ]);
  const extras = clockOffsetMs === null && ended.length === 0 ? NO_EXTRAS : { clockOffsetMs, ended };
  return { key, dueMs, version, sessions: sessions.length === 0 ? NO_SESSIONS : sessions, revision, extras };
}

/**
 * Reads the most common head several times as fast: an ASCII key of at most 255 bytes, a low version, and
 * no timer, sessions or extras. Returns null for any other bytes.
 */
function decodePlainHead(bytes: Uint8Array): KeyHead | null {
  if (bytes[0] !== ARRAY + 5 || !(bytes[1]! >= TEXT && bytes[1]! <= TEXT + SHORT_END)) return null;
  const keyFrom = bytes[1] === TEXT + SHORT_END ? 3 : 2;
  const keyEnd = keyFrom + (keyFrom === 3 ? bytes[2]! : bytes[1]! - TEXT);
  const version = bytes[keyEnd]!;
  if (!(version >= 1 && version < SHORT_END) || bytes[keyEnd + 1] !== NULL || bytes[keyEnd + 2] !== ARRAY) return null;
  const first = bytes[keyEnd + 3]!;
  const revisionBytes = first < SHORT_END ? 0 : 1 << (first - SHORT_END);
  if (!(first <= SHORT_END + 2) || keyEnd + 4 + revisionBytes !== bytes.length) return null;
  let revision = revisionBytes === 0 ? first : 0;
  for (let at = keyEnd + 4; at < bytes.length; at++) revision = revision * 0x100 + bytes[at]!;
  const codes = new Array<number>(keyEnd - keyFrom);
  for (let at = keyFrom; at < keyEnd; at++) {
    if (bytes[at]! >= 0x80) return null;
    codes[at - keyFrom] = bytes[at]!;
  }
  const key = String.fromCharCode(...codes);
  return { key, dueMs: Infinity, version, sessions: NO_SESSIONS, revision, extras: NO_EXTRAS };
}
