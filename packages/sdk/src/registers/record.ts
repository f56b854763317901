/**
 * The value of a register in a store: `r1 `, the version, `=` and the user's bytes, or `-` for a tombstone. The version
 * is a counter and the id of the write, in a fixed number of hexadecimal digits. So the stores can compare it as bytes.
 */
import { KV_LIMITS } from "@quorate/kv";
import { ID_LENGTH } from "../connection-parts.ts";

const TAG = "r1 ";
/** All records are below this value. */
export const RECORDS_END = "r1!";
const COUNTER_LENGTH = 14;
const HEAD = new RegExp(`^${TAG}([0-9a-f]{${COUNTER_LENGTH + ID_LENGTH}})([=-])$`);
const HEAD_BYTES = TAG.length + COUNTER_LENGTH + ID_LENGTH + 1;
/** A wrong clock must leave counters for later writes. */
const CLOCK_MICROS_MAX = 2 ** 52;
export const VALUE_BYTES_MAX: number = KV_LIMITS.valueBytesMax - HEAD_BYTES;

export interface RegisterRecord {
  readonly version: string;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
  readonly bytes: Uint8Array;
}

const encoder = new TextEncoder();

/** Returns a version above that of `newest`. The clock orders writes that have not seen each other. */
export function nextVersion(newest: RegisterRecord | null, wallMs: number, id: string): string {
  const seen = newest === null ? 0 : Number.parseInt(newest.version.slice(0, COUNTER_LENGTH), 16);
  const counter = Math.max(seen + 1, Math.min(Math.floor(wallMs * 1000), CLOCK_MICROS_MAX));
  return counter.toString(16).padStart(COUNTER_LENGTH, "0") + id;
}

export function createRecord(version: string, value: Uint8Array | null): RegisterRecord {
  const bytes = new Uint8Array(HEAD_BYTES + (value?.length ?? 0));
  encoder.encodeInto(`${TAG}${version}${value === null ? "-" : "="}`, bytes);
  if (value !== null) bytes.set(value, HEAD_BYTES);
  return { version, value, bytes };
}

/** Returns null if the bytes are no record. */
export function decodeRecord(bytes: Uint8Array): RegisterRecord | null {
  const [, version, kind] = HEAD.exec(String.fromCharCode(...bytes.subarray(0, HEAD_BYTES))) ?? [];
  return version === undefined ? null : { version, value: kind === "-" ? null : bytes.subarray(HEAD_BYTES), bytes };
}

/** Returns the value that exactly the records of this version and of higher ones exceed. */
export function lowerBoundOf({ version }: RegisterRecord): string {
  return TAG + version;
}

export function isOlder(one: RegisterRecord | null, other: RegisterRecord | null): boolean {
  return (one?.version ?? "") < (other?.version ?? "");
}

export function newestOf(records: readonly (RegisterRecord | null)[]): RegisterRecord | null {
  return records.reduce((newest, record) => (isOlder(newest, record) ? record : newest), null);
}
