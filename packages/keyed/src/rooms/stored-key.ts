import { type ArenaView, type ByteArena, NO_HANDLE } from "./byte-arena.ts";
import { NO_EXTRAS, type RoomExtras } from "./room-extras.ts";

export const NO_SESSIONS: readonly number[] = [];

/** What a key has besides its state. */
export interface KeyFacts {
  /** Time of the room's clock at which the timer fires; Infinity if the timer does not run. */
  dueMs: number;
  /** The version of the machine in whose format the state is stored. */
  version: number;
  /**
   * The living sessions that have sent commands to this key, in ascending order. Sessions are only
   * recorded while a version that has `sessionEnded` is in force.
   */
  sessions: readonly number[];
  /** The revision of the last change of the state; 0 if that was before log version 3. */
  revision: number;
  extras: RoomExtras;
}

/** The content of a key. */
export interface KeyState<State> extends Readonly<KeyFacts> {
  readonly state: State;
}

/**
 * A key and its state: encoded, decoded, or both. It is valid until the key is next written. An idle key
 * is only a record in the arena, from which each lookup makes a new object.
 */
export interface StoredKey<State> extends KeyFacts {
  readonly key: string;
  /** The handle of the record; `NO_HANDLE` if the state has changed since it was last encoded. */
  handle: number;
  decoded: { readonly state: State } | null;
  usedSecond: number;
  /** Whether the map of all keys has this very object. */
  isListed: boolean;
  /** How often that map had been frozen when it got this object. Only later frozen copies share it. */
  generation: number;
}

/** The offsets in a record: five doubles, then the encoded state. A clock offset of NaN means null. */
const USED_SECOND_AT = 0;
const DUE_AT = 8;
const VERSION_AT = 16;
const REVISION_AT = 24;
const CLOCK_OFFSET_AT = 32;
const STATE_AT = 40;

/** The `usedSecond` of a key that has not been used. */
export const NEVER_USED = -1_000_000;

export function createStoredKey<State>(
  key: string,
  { dueMs, version, sessions, revision, extras }: KeyFacts,
  handle: number = NO_HANDLE,
  usedSecond: number = NEVER_USED,
): StoredKey<State> {
  return {
    key,
    dueMs,
    version,
    sessions,
    revision,
    extras,
    handle,
    decoded: null,
    usedSecond,
    isListed: false,
    generation: 0,
  };
}

/** Whether the record of a key says all about it. */
export function isIdle<State>({ decoded, sessions, extras }: StoredKey<State>): boolean {
  return decoded === null && sessions.length === 0 && extras.ended.length === 0;
}

/** @param entry - a listed key, or the handle of an idle one. */
export function loadKey<State>(arena: ArenaView, key: string, entry: StoredKey<State> | number): StoredKey<State> {
  if (typeof entry !== "number") return entry;
  const { view } = arena.segmentOf(entry);
  const at = arena.offsetOf(entry);
  const clockOffsetMs = view.getFloat64(at + CLOCK_OFFSET_AT, true);
  // `Math.trunc` returns small integers, which V8 need not box.
  const facts = {
    dueMs: view.getFloat64(at + DUE_AT, true),
    version: Math.trunc(view.getFloat64(at + VERSION_AT, true)),
    sessions: NO_SESSIONS,
    revision: Math.trunc(view.getFloat64(at + REVISION_AT, true)),
    extras: Number.isNaN(clockOffsetMs) ? NO_EXTRAS : { clockOffsetMs, ended: NO_EXTRAS.ended },
  };
  return createStoredKey(key, facts, entry, Math.trunc(view.getFloat64(at + USED_SECOND_AT, true)));
}

/** Returns a view, which is valid until the arena next changes. */
export function viewState(arena: ArenaView, handle: number): Uint8Array {
  const at = arena.offsetOf(handle);
  return arena.segmentOf(handle).bytes.subarray(at + STATE_AT, at + arena.lengthOf(handle));
}

export function stateLengthOf(arena: ArenaView, handle: number): number {
  return arena.lengthOf(handle) - STATE_AT;
}

/** Creates or replaces the record of a key. If this throws, nothing has changed. */
export function writeRecord<State>(
  arena: ByteArena,
  stored: StoredKey<State>,
  facts: KeyFacts,
  state: Uint8Array,
): void {
  const handle = arena.allocate(stored.handle, STATE_AT + state.length);
  stored.handle = handle;
  const { bytes, view } = arena.segmentOf(handle);
  const at = arena.offsetOf(handle);
  view.setFloat64(at + USED_SECOND_AT, stored.usedSecond, true);
  setFacts(view, at, facts);
  bytes.set(state, at + STATE_AT);
}

/** Replaces the facts in the record of a key. If this throws, nothing has changed. */
export function writeFacts<State>(arena: ByteArena, stored: StoredKey<State>, facts: KeyFacts): void {
  const { key, handle } = stored;
  const { dueMs, version, revision, extras } = loadKey(arena, key, handle);
  const isSame =
    Object.is(dueMs, facts.dueMs) &&
    version === facts.version &&
    revision === facts.revision &&
    Object.is(extras.clockOffsetMs, facts.extras.clockOffsetMs);
  if (isSame) return;
  arena.unshare(handle);
  setFacts(arena.segmentOf(handle).view, arena.offsetOf(handle), facts);
}

/** No image has this field, so it may change while the arena is frozen. */
export function writeUsedSecond<State>(arena: ByteArena, { handle, usedSecond }: StoredKey<State>): void {
  arena.segmentOf(handle).view.setFloat64(arena.offsetOf(handle) + USED_SECOND_AT, usedSecond, true);
}

function setFacts(view: DataView, at: number, { dueMs, version, revision, extras }: KeyFacts): void {
  view.setFloat64(at + DUE_AT, dueMs, true);
  view.setFloat64(at + VERSION_AT, version, true);
  view.setFloat64(at + REVISION_AT, revision, true);
  view.setFloat64(at + CLOCK_OFFSET_AT, extras.clockOffsetMs ?? NaN, true);
}
