/** The keys and bytes of the entries of a log (docs/internals/protocol-logs.md). */

/** The keyspace of a log has this before the name of the log. */
export const LOG_KEYSPACES = "log.";
/** The lowest key above those of all entries. */
export const ENTRIES_END = "entry0";

const ENTRY_KEY = /^entry\/\d{16}$/u;
const INDEX_DIGITS = 16;
const FORMAT_VERSION = 1;
const LINK_OFFSET = 1;
const TAG_LENGTH_OFFSET = 9;
const TAG_OFFSET = 10;

export interface EntryContent {
  /** The revision of the previous entry; 0 if one command or transaction wrote both, or if there is none. */
  readonly link: number;
  /** ASCII text by which replicas recognize their calls and markers. */
  readonly tag: string;
  readonly value: Uint8Array;
}

export function entryKey(index: number): string {
  return `entry/${String(index).padStart(INDEX_DIGITS, "0")}`;
}

/** Returns null for a key that `entryKey` has not made. */
export function indexOfEntryKey(key: string): number | null {
  return ENTRY_KEY.test(key) ? Number(key.slice(-INDEX_DIGITS)) : null;
}

/** The link is 0. */
export function encodeEntry(tag: string, value: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(TAG_OFFSET + tag.length + value.length);
  bytes[0] = FORMAT_VERSION;
  bytes[TAG_LENGTH_OFFSET] = tag.length;
  for (let index = 0; index < tag.length; index++) bytes[TAG_OFFSET + index] = tag.charCodeAt(index);
  bytes.set(value, TAG_OFFSET + tag.length);
  return bytes;
}

export function isEntry(bytes: Uint8Array): boolean {
  return bytes[0] === FORMAT_VERSION && bytes.length > TAG_OFFSET + (bytes[TAG_LENGTH_OFFSET] ?? 0);
}

/** Returns a copy of an entry with another link. */
export function withLink(entry: Uint8Array, link: number): Uint8Array {
  const copy = new Uint8Array(entry);
  new DataView(copy.buffer).setFloat64(LINK_OFFSET, link);
  return copy;
}

export function decodeEntry(bytes: Uint8Array): EntryContent {
  if (!isEntry(bytes)) throw new TypeError(`expected an entry of format ${FORMAT_VERSION}`);
  const valueOffset = TAG_OFFSET + bytes[TAG_LENGTH_OFFSET]!;
  return {
    link: new DataView(bytes.buffer, bytes.byteOffset).getFloat64(LINK_OFFSET),
    tag: String.fromCharCode(...bytes.subarray(TAG_OFFSET, valueOffset)),
    value: bytes.subarray(valueOffset),
  };
}
