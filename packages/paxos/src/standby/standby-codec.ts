import { NO_BYTES } from "../entry.ts";
import type { Members, StandbyMode } from "../membership/members.ts";

/** All modes. The position in this list, plus 1, is stored in logs. */
export const STANDBY_MODES: readonly StandbyMode[] = ["protection", "availability", "performance"];

/** Maximum length of `StandbyTerms.arbiter`, in ASCII characters. */
export const ARBITER_LENGTH_MAX = 1_000;

const HEAD_BYTES = 4 + 1;

/**
 * Encodes the timeline (u32), the mode (u8, 0 for none), one byte for each non-voter (1 for a standby
 * replica), and the arbiter. Returns no bytes if the members have neither a standby nor a timeline.
 */
export function encodeStandby({ nonVoters, standby, timeline = 0 }: Members): Uint8Array {
  if (standby === undefined && timeline === 0) return NO_BYTES;
  const arbiter = Array.from(standby?.arbiter ?? "", (character) => character.charCodeAt(0));
  const flags = nonVoters.map(({ isStandby }) => (isStandby === true ? 1 : 0));
  const mode = standby === undefined ? 0 : STANDBY_MODES.indexOf(standby.mode) + 1;
  const bytes = Uint8Array.of(0, 0, 0, 0, mode, ...flags, ...arbiter);
  new DataView(bytes.buffer).setUint32(0, timeline);
  return bytes;
}

/** Adds the result of `encodeStandby` to `members`. Returns `null` for any other bytes. */
export function decodeStandby(members: Members, bytes: Uint8Array): Members | null {
  const arbiterFrom = HEAD_BYTES + members.nonVoters.length;
  if (bytes.length < arbiterFrom || bytes.length > arbiterFrom + ARBITER_LENGTH_MAX) return null;
  const timeline = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  const mode = STANDBY_MODES[bytes[4]! - 1];
  const arbiter = String.fromCharCode(...bytes.subarray(arbiterFrom));
  const decoded: Members = {
    ...members,
    nonVoters: members.nonVoters.map((member, index) =>
      bytes[HEAD_BYTES + index] === 1 ? { ...member, isStandby: true } : member,
    ),
    ...(mode === undefined ? {} : { standby: { mode, arbiter } }),
    ...(timeline === 0 ? {} : { timeline }),
  };
  const again = encodeStandby(decoded);
  return again.length === bytes.length && again.every((byte, index) => byte === bytes[index]) ? decoded : null;
}

/** Returns why the standby or the timeline of `members` is invalid; `null` if both are valid. */
export function checkStandby({ voters, nonVoters, standby, timeline = 0 }: Members): string | null {
  if (!Number.isInteger(timeline) || timeline < 0 || timeline > 0xffff_ffff)
    return `timeline ${timeline} is not in 0 … 2^32 - 1`;
  const misplaced = (standby === undefined ? [...voters, ...nonVoters] : voters).find(({ isStandby }) => isStandby);
  if (misplaced !== undefined)
    return `node ${misplaced.node} cannot be a standby replica: only non-voters of a group with a standby can`;
  if (standby === undefined) return null;
  if (!STANDBY_MODES.includes(standby.mode)) return `${standby.mode} is no mode of a standby`;
  return standby.arbiter.length <= ARBITER_LENGTH_MAX && /^[!-~]*$/u.test(standby.arbiter)
    ? null
    : `the addresses of the arbiter must be at most ${ARBITER_LENGTH_MAX} ASCII characters, without spaces`;
}
