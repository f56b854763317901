/**
 * The form in which a command travels with its idempotency key, and what a log stores for it (rule 70).
 *
 * The address ends in `k`, as in `bank@1k`, and the bytes are the tuple `[key, checksum, command]`. A log that takes no
 * keys finds no valid version in this address. So it refuses the call with `NOT_ACTIVE`, and never applies it without the key.
 */
import {
  checkBytes,
  checkText,
  checkTuple,
  crc32c,
  IDEMPOTENCY_KEY_LENGTH_MAX,
  tupleCodec,
  xxh32,
} from "@quorate/base";
import type { At } from "./shape.ts";

/** How long a log remembers an idempotency key, in log time. Replays depend on it. */
export const KEYS_KEPT_MS = 86_400_000;

const SEPARATOR = "@";
const KEY_MARK = "k";
const CHECKSUM_LENGTH_MAX = 64;

export type IdempotentCall = readonly [key: string, checksum: string, command: Uint8Array];

/** What a log remembers of the first call with a key. */
export type FirstCall = readonly [checksum: string, outcome: Uint8Array];

/** Keeps the first calls of one machine for `KEYS_KEPT_MS`. `room` is empty for a machine without rooms. */
export interface FirstCalls {
  find(room: string, key: string, logTimeMs: number): FirstCall | undefined;
  add(room: string, key: string, first: FirstCall, at: At): void;
  /** Requests the rows that `find` and `add` will read. */
  prefetch?(room: string, key: string): void;
}

const callCodec = /* @__PURE__ */ createCallCodec();

/** A function, so that bundlers can drop the checks from clients. */
function createCallCodec(): ReturnType<typeof tupleCodec<IdempotentCall>> {
  const checkKey = checkText(IDEMPOTENCY_KEY_LENGTH_MAX);
  return tupleCodec(checkTuple(checkKey, checkText(CHECKSUM_LENGTH_MAX), checkBytes(Infinity)));
}

/** Returns the address for a call with a key. */
export function idempotentAddress(address: string): string {
  return address.includes(SEPARATOR) ? address + KEY_MARK : `${address}${SEPARATOR}1${KEY_MARK}`;
}

export function isIdempotentAddress(address: string): boolean {
  return address.endsWith(KEY_MARK) && address.includes(SEPARATOR);
}

/** Returns an address without its mark. */
export function plainAddressOf(address: string): string {
  return address.slice(0, -KEY_MARK.length);
}

/** Returns null for bytes of another form, which the log refuses. */
export function decodeIdempotentCall(bytes: Uint8Array): IdempotentCall | null {
  try {
    const call = callCodec.decode(bytes);
    return call[0] === "" || call[1] === "" ? null : call;
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** Returns the bytes that the machine at `address` decodes, with or without a key. */
export function plainCommandOf(address: string, bytes: Uint8Array): Uint8Array {
  return isIdempotentAddress(address) ? (decodeIdempotentCall(bytes)?.[2] ?? bytes) : bytes;
}

/** Returns 64 bits as a short text. Stored rows depend on the result. */
export function checksumOf(bytes: Uint8Array): string {
  return `${(xxh32(bytes) >>> 0).toString(36)}.${(crc32c(bytes) >>> 0).toString(36)}`;
}

/** A repeated request may have its fields in another order. Returns `value` itself if all are in order. */
export function withSortedFields(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map(withSortedFields);
    return items.every((item, index) => item === value[index]) ? value : items;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const fields = value as Readonly<Record<string, unknown>>;
  const names = Object.keys(fields);
  const parts = names.map((name) => withSortedFields(fields[name]));
  const isSame = (name: string, index: number): boolean =>
    parts[index] === fields[name] && (index === 0 || names[index - 1]! < name);
  if (names.every(isSame)) return value;
  const entries = names.map((name, index) => [name, parts[index]] as const);
  return Object.fromEntries(entries.sort(([one], [other]) => (one < other ? -1 : 1)));
}
