/** What a method has done, as the log stores it (deploy rules 11 to 16). */
import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNullable,
  checkText,
  checkTuple,
  type Codec,
  commandUnion,
  crc32c,
  encodeTuple,
  messageCodec,
  nameField,
  type VersionedField,
  weightOf,
  xxh32,
} from "@quorate/base";
import { decodeChunked, decodeSealed, decodeSealedItems, encodeSealed, expand, SEALED_STATES } from "@quorate/machine";
import type { StoredRoom } from "../runtime/contract.ts";
import { applyPatch, diff } from "./patch.ts";

/**
 * A room that a run record has written. No other state of the room has the same stamp. The state may have chunks, so
 * `expand` it before it goes to a client or a query.
 */
export interface StampedRoom extends StoredRoom {
  readonly stamp?: number;
  /** The date of the firing that has set `timerMs`. Only a fast timer has it (see `fast-timers.ts`). */
  readonly firedMs?: number;
}

export type Ending = "result" | "too-large" | "refusal" | "not-ready" | "fault";

/** The steps of a patch and its values; or no steps, and the whole room; or neither, which deletes the room. */
export type Change = readonly [steps: readonly number[], values: Uint8Array];

export interface RunRecord {
  /** The name under which releases know this command. */
  readonly kind: "outcome";
  /** Whether the timer has caused it. */
  readonly isFiring: boolean;
  /** The sign of the change in the size of the room. */
  readonly growth: number;
  /** See `baseOf`. Null fits any state, and is only for a call that was stopped. */
  readonly base: number | null;
  readonly deploy: number;
  readonly dateMs: number;
  readonly ending: Ending;
  /** The encoded result, or a reason in UTF-8. */
  readonly value: Uint8Array;
  readonly change: Change | null;
  readonly effects: readonly (readonly [machine: string, key: string, bytes: Uint8Array])[];
}

/** Stands for a run record that has gone ahead in pieces. */
export interface UploadedRunRecord extends Pick<RunRecord, "isFiring" | "growth"> {
  readonly kind: "uploaded";
  readonly id: number;
  readonly checksum: number;
}

export const NO_BYTES: Uint8Array = new Uint8Array(0);

const [natural, anyBytes, anyText] = [checkInt(0, Number.MAX_SAFE_INTEGER), checkBytes(Infinity), checkText(Infinity)];
const head = { isFiring: checkBoolean, growth: checkInt(-1, 1) };

export const runRecordKinds: VersionedField<RunRecord | UploadedRunRecord, "log"> = commandUnion<
  RunRecord | UploadedRunRecord,
  "log"
>({
  outcome: {
    number: 1,
    since: { log: 6 },
    fields: {
      ...head,
      base: checkNullable(checkInt(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)),
      deploy: natural,
      dateMs: natural,
      ending: nameField<Ending>({ result: 0, "too-large": 1, refusal: 2, "not-ready": 3, fault: 4 }),
      value: anyBytes,
      change: checkNullable(checkTuple(checkList(natural, Infinity), anyBytes)),
      effects: checkList(checkTuple(anyText, anyText, anyBytes), Infinity),
    },
  },
  uploaded: { number: 2, since: { log: 6 }, fields: { ...head, id: natural, checksum: natural } },
});

export const runRecordCodec: Codec<RunRecord | UploadedRunRecord> = messageCodec(runRecordKinds);

/** Returns the command of `quorate.app` that brings an encoded run record to a room. */
export function commandOf(key: string, record: Uint8Array): Uint8Array {
  return encodeTuple([key, record]);
}

const checksums = new WeakMap<StoredRoom, number>();

/**
 * Identifies a state of a room: by its stamp, or by 0 if it is absent. An import or an entry of an old log leaves no stamp, so
 * such a room gets a negative checksum of 52 bits.
 */
export function baseOf(room: StampedRoom | null): number {
  if (room === null) return 0;
  if (room.stamp !== undefined) return room.stamp;
  if (!checksums.has(room)) {
    const bytes = encodeSealed(room);
    checksums.set(room, -1 - xxh32(bytes) - (crc32c(bytes) >>> 12) * 2 ** 32);
  }
  return checksums.get(room)!;
}

/** Only a stamped room may have chunks. Side rows have no stamp, and their readers expect plain values. */
export function decodeRoom(bytes: Uint8Array): StampedRoom | null {
  const room = bytes.length === 0 ? null : (decodeChunked(bytes) as StampedRoom | null);
  return room?.stamp === undefined ? expand(room) : room;
}

export function withoutStamp(room: StampedRoom | null): StoredRoom | null {
  if (room?.stamp === undefined) return room;
  const { state, migration, fields, timerMs } = room;
  return SEALED_STATES.keep({ state, migration, fields, timerMs });
}

/** Both rooms must be sealed. Null is one that is not stored. */
export function describeChange(
  old: StampedRoom | null,
  next: StampedRoom | null,
): Pick<RunRecord, "change" | "growth"> {
  if (next === old) return { change: null, growth: 0 };
  if (next === null) return { change: [[], NO_BYTES], growth: -1 };
  const growth = old === null ? 1 : Math.sign(weightOf(next.state) - weightOf(old.state));
  const patch = old === null ? null : diff(old, next);
  return { change: [patch?.steps ?? [], new Uint8Array(encodeSealed(patch?.values ?? next))], growth };
}

/** Returns undefined if the change deletes the room. */
export function applyChange(old: StampedRoom | null, [steps, bytes]: Change): StampedRoom | undefined {
  if (bytes.length === 0) return undefined;
  if (steps.length === 0) return decodeSealed(bytes) as StampedRoom;
  return applyPatch(old, { steps, values: decodeSealedItems(bytes) }) as StampedRoom;
}

/** The deploy and the date under which a run record is made. The date is null while the log has none. */
export interface Setting {
  readonly deploy: number;
  readonly dateMs: number | null;
}

const utf8Encoder = new TextEncoder();

/** Encodes the run record of a call that has changed nothing, because of `reason`. */
export function encodeFailure(
  base: number | null,
  { deploy, dateMs }: Setting,
  ending: Ending,
  reason: string,
): Uint8Array {
  const nothing = { isFiring: false, growth: 0, change: null, effects: [] };
  const value = utf8Encoder.encode(reason);
  return runRecordCodec.encode({ kind: "outcome", ...nothing, base, deploy, dateMs: dateMs ?? 0, ending, value });
}

/** Encodes the run record of a timer. */
export function encodeFiring(
  old: StampedRoom,
  next: StampedRoom | null,
  { deploy, dateMs }: Setting,
  effects: RunRecord["effects"],
): Uint8Array {
  const { change, growth } = describeChange(old, next);
  // No shortage of memory delays a timer.
  const firing = { isFiring: true, growth: Math.min(0, growth), ending: "result", value: NO_BYTES } as const;
  return runRecordCodec.encode({
    kind: "outcome",
    ...firing,
    base: baseOf(old),
    deploy,
    dateMs: dateMs!,
    change,
    effects,
  });
}

/** A timer that has failed must not be lost, because the next deploy may correct it. */
export function withTimerAt(room: StampedRoom, timerMs: number, stamp: number): StampedRoom {
  return SEALED_STATES.keep({ ...room, timerMs, stamp });
}

export function isDue(room: StoredRoom | null, dateMs: number | null): room is StoredRoom {
  return room !== null && room.timerMs !== null && dateMs !== null && room.timerMs <= dateMs;
}
