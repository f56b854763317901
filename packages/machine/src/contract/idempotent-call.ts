/**
 * The form in which a command travels with its idempotency key, and what a log stores for it (rule 70).
 *
 * The address ends in `k`, as in `bank@1k`, and the bytes are the tuple `[key, checksum, command]`. A log that takes no
 * keys finds no valid version in this address. So it refuses the call with `NOT_ACTIVE`, and never applies it without the key.
 */
import { crc32c, IDEMPOTENCY_KEY_LENGTH_MAX, plainBytes, xxh32 } from "@quorate/base";
import type { At } from "./shape.ts";

/** How long a log remembers an idempotency key, in log time. Replays depend on it. */
export const KEYS_KEPT_MS = 86_400_000;

const SEPARATOR = "@";
const KEY_MARK = "k";
const CHECKSUM_LENGTH_MAX = 64;
const DIGITS = "0123456789abcdefghijklmnopqrstuvwxyz";
const DOT = 0x2e;

/** The first bytes of CBOR items (RFC 8949, section 3). A length below 24 is added to `TEXT` or `BYTES`. */
const TUPLE_OF_THREE = 0x83;
const TEXT = 0x60;
const BYTES = 0x40;
const LENGTH_IN_ONE_BYTE = 24;
const LENGTH_IN_FOUR_BYTES = 26;
/** The smallest length that takes so many bytes after the first one. No length takes three. */
const LEAST_LENGTHS = [0, 24, 0x100, 0, 0x10000] as const;
/** A code unit takes at most this many bytes. */
const UTF8_BYTES_MAX = 3;
/** Stands for a position in bytes of another form. */
const INVALID = -1;

const utf8Decoder = /* @__PURE__ */ new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * A view of a command with its key, which is valid as long as `bytes` is. It says where the UTF-8 of the key and of the
 * checksum is, because a log stores these bytes as they are. Strings would cost more than the lookup.
 */
export class IdempotentCall {
  readonly bytes: Uint8Array;
  readonly keyFrom: number;
  readonly keyEnd: number;
  readonly checksumFrom: number;
  readonly checksumEnd: number;
  readonly command: Uint8Array;
  #key: string | null = null;

  constructor(
    bytes: Uint8Array,
    keyFrom: number,
    keyEnd: number,
    checksumFrom: number,
    checksumEnd: number,
    command: Uint8Array,
  ) {
    this.bytes = bytes;
    this.keyFrom = keyFrom;
    this.keyEnd = keyEnd;
    this.checksumFrom = checksumFrom;
    this.checksumEnd = checksumEnd;
    this.command = command;
  }

  get key(): string {
    return (this.#key ??= decodeText(this.bytes, this.keyFrom, this.keyEnd));
  }

  get checksum(): string {
    return decodeText(this.bytes, this.checksumFrom, this.checksumEnd);
  }
}

/** What a log remembers of the first call with a key. */
export type FirstCall = readonly [checksum: string, outcome: Uint8Array];

/** Keeps the first calls of one machine for `KEYS_KEPT_MS`. `room` is empty for a machine without rooms. */
export interface FirstCalls {
  find(room: string, call: IdempotentCall, logTimeMs: number): FirstCall | undefined;
  /** Only for a call that `find` has not found. It keeps no view of the call's bytes. */
  add(room: string, call: IdempotentCall, outcome: Uint8Array, at: At): void;
  /** Requests the rows that `find` and `add` will read. */
  prefetch?(room: string, key: string): void;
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

/**
 * Returns null for bytes of another form, which the log refuses. It accepts exactly what `encodeTuple` makes of a key, a
 * checksum and a command, but copies nothing.
 */
export function decodeIdempotentCall(given: Uint8Array): IdempotentCall | null {
  const bytes = plainBytes(given);
  if (bytes[0] !== TUPLE_OF_THREE) return null;
  const keyFrom = findContent(bytes, 1, TEXT);
  const keyEnd = findEnd(bytes, 1, keyFrom);
  if (!isText(bytes, keyFrom, keyEnd, IDEMPOTENCY_KEY_LENGTH_MAX)) return null;
  const checksumFrom = findContent(bytes, keyEnd, TEXT);
  const checksumEnd = findEnd(bytes, keyEnd, checksumFrom);
  if (!isText(bytes, checksumFrom, checksumEnd, CHECKSUM_LENGTH_MAX)) return null;
  const commandFrom = findContent(bytes, checksumEnd, BYTES);
  if (findEnd(bytes, checksumEnd, commandFrom) !== bytes.length) return null;
  return new IdempotentCall(bytes, keyFrom, keyEnd, checksumFrom, checksumEnd, bytes.subarray(commandFrom));
}

/** Returns where the content of the CBOR item at `at` begins; `INVALID` if the item is not of this type, or its head is cut. */
function findContent(bytes: Uint8Array, at: number, type: number): number {
  if (at >= bytes.length) return INVALID;
  const argument = bytes[at]! - type;
  if (argument < 0 || argument > LENGTH_IN_FOUR_BYTES) return INVALID;
  const from = at + 1 + (argument < LENGTH_IN_ONE_BYTE ? 0 : 1 << (argument - LENGTH_IN_ONE_BYTE));
  return from <= bytes.length ? from : INVALID;
}

/** Returns where that item ends; `INVALID` if `from` is, if the item is cut, or if its length is not in the shortest form. */
function findEnd(bytes: Uint8Array, at: number, from: number): number {
  if (from === INVALID) return INVALID;
  const lengthBytes = from - at - 1;
  let length = lengthBytes === 0 ? bytes[at]! & 0x1f : 0;
  for (let index = at + 1; index < from; index++) length = length * 0x100 + bytes[index]!;
  return length >= LEAST_LENGTHS[lengthBytes]! && from + length <= bytes.length ? from + length : INVALID;
}

/** Whether `bytes[from … end)` is the UTF-8 of a string of 1 to `lengthMax` code units. */
function isText(bytes: Uint8Array, from: number, end: number, lengthMax: number): boolean {
  if (end <= from || end - from > UTF8_BYTES_MAX * lengthMax) return false;
  let bits = 0;
  for (let at = from; at < end; at++) bits |= bytes[at]!;
  try {
    return (bits < 0x80 ? end - from : decodeText(bytes, from, end).length) <= lengthMax;
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
}

/** @throws TypeError if `bytes[from … end)` is not UTF-8. */
export function decodeText(bytes: Uint8Array, from: number, end: number): string {
  return utf8Decoder.decode(bytes.subarray(from, end));
}

/** Returns the bytes that the machine at `address` decodes, with or without a key. */
export function plainCommandOf(address: string, bytes: Uint8Array): Uint8Array {
  return isIdempotentAddress(address) ? (decodeIdempotentCall(bytes)?.command ?? bytes) : bytes;
}

/** Returns 64 bits as a short text: two numbers in base 36, with a dot between them. Stored rows depend on the result. */
export function checksumOf(bytes: Uint8Array): string {
  const codes: number[] = [];
  pushDigits(codes, crc32c(bytes));
  codes.push(DOT);
  pushDigits(codes, xxh32(bytes));
  return String.fromCharCode(...codes.reverse());
}

/** Adds the digits from the last one on. `toString(36)` takes several times as long as both checksums of a small command. */
function pushDigits(codes: number[], value: number): void {
  let rest = value >>> 0;
  do {
    codes.push(DIGITS.charCodeAt(rest % DIGITS.length));
    rest = (rest / DIGITS.length) >>> 0;
  } while (rest > 0);
}

/** A repeated request may have its fields in another order. Returns `value` itself if all are in order. */
export function withSortedFields(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return withSortedItems(value);
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const fields = value as Readonly<Record<string, unknown>>;
  const names = Object.keys(fields);
  /** Null as long as `value` can stay as it is. */
  let entries: (readonly [name: string, part: unknown])[] | null = null;
  for (let index = 0; index < names.length; index++) {
    const name = names[index]!;
    const field = fields[name];
    const part = withSortedFields(field);
    const isSame = Object.is(part, field) && (index === 0 || names[index - 1]! < name);
    if (!isSame) entries ??= Object.entries(fields).slice(0, index);
    entries?.push([name, part]);
  }
  return entries === null ? value : Object.fromEntries(entries.sort((one, other) => (one[0] < other[0] ? -1 : 1)));
}

function withSortedItems(items: readonly unknown[]): readonly unknown[] {
  let copy: unknown[] | null = null;
  for (let index = 0; index < items.length; index++) {
    const part = withSortedFields(items[index]);
    if (!Object.is(part, items[index])) (copy ??= items.slice())[index] = part;
  }
  return copy ?? items;
}
