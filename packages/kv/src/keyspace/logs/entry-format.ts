/** The keys and bytes of the entries of a log (docs/internals/protocol-logs.md). */
import { crc32c } from "@quorate/base";

export { LOG_KEYSPACES } from "@quorate/ranges";

/** The lowest key above those of all entries. */
export const ENTRIES_END = "entry0";

/** How long a log remembers an idempotency key. */
export const RECEIPT_TTL_MS = 86_400_000;

/** Has the end of the last batch that has set the latch (log rule 20). Like a receipt, it lies above all entries. */
export const LATCH_KEY = "latch";
export const LATCH_TTL_MS = 60_000;

const ENTRY_KEY = /^entry\/\d{16}$/u;
const INDEX_DIGITS = 16;
const FORMAT_VERSION = 1;
const LINK_OFFSET = 1;
const TAG_LENGTH_OFFSET = 9;
const TAG_OFFSET = 10;
const CHECKSUM_OFFSET = 8;
const RECEIPT_BYTES = 12;
const NUMBER_BYTES = 8;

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

/** It lies above all entries, so it usually belongs to the group that has the end of the log. */
export function receiptKey(idempotencyKey: string): string {
  return `once/${idempotencyKey}`;
}

/** Log rule 20. The link of `entry` must still be 0. */
export function encodeReceipt(index: number, entry: Uint8Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(RECEIPT_BYTES));
  view.setFloat64(0, index);
  view.setUint32(CHECKSUM_OFFSET, crc32c(entry));
  return new Uint8Array(view.buffer);
}

/** Returns the index in a receipt, and whether that append had the value of `entry`. */
export function readReceipt(receipt: Uint8Array, entry: Uint8Array): { index: number; isSame: boolean } {
  const view = new DataView(receipt.buffer, receipt.byteOffset, receipt.length);
  return { index: view.getFloat64(0), isSame: view.getUint32(CHECKSUM_OFFSET) === crc32c(entry) >>> 0 };
}

/** Has the id of the last effect of a group that the log has taken (rule 72). It too lies above all entries. */
export function cursorKey(group: number): string {
  return `from/${group}`;
}

/** Returns the value of the latch or of a cursor. */
export function encodeMark(number: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(NUMBER_BYTES));
  view.setFloat64(0, number);
  return new Uint8Array(view.buffer);
}

/** Returns 0 if the key is absent. Any writer of the keyspace can put other bytes there, which must not fault the machine. */
export function decodeMark(bytes: Uint8Array | undefined): number {
  return bytes?.length === NUMBER_BYTES ? new DataView(bytes.buffer, bytes.byteOffset).getFloat64(0) : 0;
}

/** Returns 0 for a number that is not the id of an effect. No command could name it, so it would block all appends. */
export function decodeCursor(bytes: Uint8Array | undefined): number {
  const id = decodeMark(bytes);
  return Number.isSafeInteger(id) && id > 0 ? id : 0;
}
