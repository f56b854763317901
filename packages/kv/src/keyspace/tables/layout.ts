/**
 * The keys and values in which a tenant of a table is stored. Replicas and clients of all releases compute them, so they
 * must never change. docs/internals/protocol-tables.md describes them.
 */
import {
  concatenate,
  countValues,
  decodeCbor,
  encodeCbor,
  isDatePrototype,
  isResourceFailure,
  UNCOUNTED_BYTES_MAX,
  VALUES_MAX,
} from "@quorate/base";

export type Row = Readonly<Record<string, unknown>>;

export const TABLE_KEYSPACES = "table.";
export const RECORDS = "record/";
/** Has the `Layout`. The first write of a tenant creates it. */
export const LAYOUT_KEY = "indexes";
/** Never stored. It lies next to the layout, and so in its group, but outside of the range by which clients read that. */
export const PROBE_KEY = "indexes/";
export const NUMBER_KEY = "number";
/** The keys that record the progress of builds and migrations begin with this. */
export const PROGRESS = "built/";
/** With the name of a migration, it has the last record that this has converted. */
export const MIGRATED = "built/migration ";
/** Stands for a field that is missing or null. It sorts before all values. */
export const NO_FIELD = "a";

export interface IndexShape {
  readonly fields: readonly string[];
  /** A `plain` index has no dates, and no records that lack its first field. It is the stored form of an index without a name. */
  readonly kind: "plain" | "named" | "unique";
}

export interface StoredIndex extends IndexShape {
  /** Never used again, so that the entries of a dropped index cannot mix with those of a new one. */
  readonly id: number;
  /** A unique index is `filled` from its last entry until a check has found no duplicates. */
  readonly state: "building" | "filled" | "built" | "dropping" | "dropped";
  /** Set on a unique index that a migration builds anew. See `stopsWrites`. */
  readonly isGuarded?: true;
}

/** What all writers of a tenant must agree on. */
export interface Head {
  /** The field that is the key. */
  readonly key: string;
  /** The last migration, which each written record must have passed; empty without any. */
  readonly migration: string;
  /** Whether all stored records have passed it. */
  readonly isMigrated: boolean;
  /** Present while a client tries the migration `next` on all records. The other fields restore the head. */
  readonly fence?: { readonly next: string; readonly migration: string; readonly isMigrated: boolean };
}

export interface Layout {
  /** Null if only clients of 0.3.0 have written to the tenant. */
  readonly head: Head | null;
  readonly indexes: readonly StoredIndex[];
}

export interface StoredRecord {
  readonly row: Row;
  /** The last migration that it has passed. */
  readonly migration: string;
}

/** A value that cannot be a key, or be in an index. */
export class BadField extends Error {
  constructor(field: string, role: "the key" | "in an index", expected: string) {
    super(`the field ${JSON.stringify(field)} is ${role}, so its value must be ${expected}`);
  }
}

const FIELDS_MAX = 4;
const TEXT_BYTES_MAX = 300;
/** A key may have 1,024 bytes. Three texts always fit. */
const ENTRY_BYTES_MAX = 1_000;
const STATE = /^(?:(named|unique) )?(building|filled|built|dropping|dropped)$/u;
const [CBOR_TEXT, CBOR_SHORT_TEXT] = [0x60, 0x78];
const utf8 = new TextEncoder();
const doubleBytes = new Uint8Array(8);
const double = new DataView(doubleBytes.buffer);

export function encodeLayout({ head, indexes }: Layout): Uint8Array {
  const listed = indexes.map(({ id, fields, kind, state, isGuarded }) => ({
    id,
    fields,
    state: kind === "plain" ? state : `${kind} ${state}`,
    ...(isGuarded && state === "building" && { isGuarded }),
  }));
  return encodeCbor(head === null ? listed : [...listed, { state: "head", ...head }]);
}

/** Returns null for bytes that no client has written. */
export function decodeLayout(bytes: Uint8Array): Layout | null {
  const items = tryToDecode(bytes);
  if (!Array.isArray(items)) return null;
  let head: Head | null = null;
  const indexes: StoredIndex[] = [];
  for (const item of items as readonly (Row | null)[]) {
    const { id, fields, state, key, migration, isMigrated, fence, isGuarded } = item ?? {};
    const [, kind = "plain", phase] = (typeof state === "string" && STATE.exec(state)) || [];
    if (state === "head" && typeof key === "string" && typeof migration === "string")
      head = { key, migration, isMigrated: isMigrated === true, ...(isFence(fence) && { fence }) };
    else if (phase !== undefined && Number.isSafeInteger(id) && isFieldList(fields))
      indexes.push({ id, fields, kind, state: phase, ...(isGuarded === true && { isGuarded }) } as StoredIndex);
    else return null;
  }
  return { head, indexes };
}

function isFence(fence: unknown): fence is NonNullable<Head["fence"]> {
  const { next, migration, isMigrated } = (fence ?? {}) as Row;
  return typeof next === "string" && typeof migration === "string" && typeof isMigrated === "boolean";
}

/** Names of migrations are ASCII, so no writer has this one. That also stops clients and nodes that know no fences. */
export function fencedHead({ key, migration, isMigrated }: Head, next: string): Head {
  return { key, migration: `${next} \u2013 on trial`, isMigrated: true, fence: { next, migration, isMigrated } };
}

export function unfencedHead(head: Head): Head {
  const { migration, isMigrated } = head.fence ?? head;
  return { key: head.key, migration, isMigrated };
}

/** Whether the index must stay unique, but cannot find duplicates yet (table rule 8). */
export function stopsWrites({ isGuarded, state }: StoredIndex): boolean {
  return isGuarded === true && state === "building";
}

function isFieldList(fields: unknown): boolean {
  return (
    Array.isArray(fields) &&
    fields.length > 0 &&
    fields.length <= FIELDS_MAX &&
    fields.every((field) => typeof field === "string")
  );
}

/** The ids of stored layouts count the head as an index. */
export function nextIdOf({ head, indexes }: Layout): number {
  return indexes.length + (head === null ? 1 : 2);
}

/** Whether writers keep up its entries. */
export function isKeptUp({ state }: StoredIndex): boolean {
  return state !== "dropping" && state !== "dropped";
}

/** The name of the migration goes first, if there is one. */
export function encodeRecord({ row, migration }: StoredRecord): Uint8Array {
  return migration === "" ? encodeCbor(row) : concatenate([encodeCbor(migration), encodeCbor(row)]);
}

/** Returns null for bytes that are no record. */
export function decodeRecord(bytes: Uint8Array): StoredRecord | null {
  const start = findRowStart(bytes);
  const migration = start === 0 ? "" : tryToDecode(bytes.subarray(0, start));
  const row = tryToDecode(start === 0 ? bytes : bytes.subarray(start));
  return typeof row === "object" && row !== null && typeof migration === "string"
    ? { row: row as Row, migration }
    : null;
}

/** Returns the values of a record if they exceed `VALUES_MAX`; otherwise 0. */
export function countExcessValues(record: Uint8Array): number {
  if (record.length <= UNCOUNTED_BYTES_MAX) return 0;
  const values = countValues(record.subarray(findRowStart(record)));
  return values > VALUES_MAX ? values : 0;
}

function findRowStart([first = 0, second = 0]: Uint8Array): number {
  if (first === CBOR_SHORT_TEXT) return 2 + second;
  return first > CBOR_TEXT && first < CBOR_SHORT_TEXT ? 1 + first - CBOR_TEXT : 0;
}

function tryToDecode(bytes: Uint8Array): unknown {
  try {
    return decodeCbor(bytes);
  } catch (error) {
    if (isResourceFailure(error) || isResourceFailure((error as Error).cause)) throw error;
    return undefined;
  }
}

/** Sets the fields of `changes`, and removes those that are undefined there. */
export function withChanges(row: Row, changes: Row): Row {
  const changed: Record<string, unknown> = { ...row, ...changes };
  for (const field of Object.keys(changes)) if (changes[field] === undefined) delete changed[field];
  return changed;
}

export function fieldOf(row: Row, field: string): unknown {
  return Object.hasOwn(row, field) ? row[field] : undefined;
}

export function entriesOf({ id }: Pick<StoredIndex, "id">): string {
  return `index/${id}/`;
}

/** @throws BadField */
export function recordKeyOf(field: string, key: unknown): string {
  if (typeof key === "string") return RECORDS + encodeText(field, "the key", key);
  if (typeof key === "number" && !Number.isNaN(key)) return `${RECORDS}n${encodeNumber(key)}`;
  throw new BadField(field, "the key", "a string or a number");
}

/** Returns the key for which `recordKeyOf` gives this one; any other text as it is. */
export function keyOfRecord(recordKey: string): string | number {
  const [, text, digits] = /^record\/(?:s([^\0]*)\0|n([\da-f]{16}))$/u.exec(recordKey) ?? [];
  if (digits === undefined) return text === undefined ? recordKey : unescapeText(text);
  const bits = BigInt(`0x${digits}`);
  double.setBigUint64(0, bits >> 63n === 1n ? bits ^ (1n << 63n) : ~bits);
  return double.getFloat64(0);
}

/**
 * Returns the key of the entry of a record, whose value is `recordKey`; null if it has none.
 *
 * @throws BadField
 */
export function entryKeyOf(index: StoredIndex, recordKey: string, row: Row | null): string | null {
  if (row === null || (index.kind === "plain" && (fieldOf(row, index.fields[0]!) ?? null) === null)) return null;
  const parts = [entriesOf(index)];
  for (const field of index.fields) parts.push(encodeField(index, field, fieldOf(row, field)));
  parts.push(recordKey.slice(RECORDS.length));
  const entry = parts.join("");
  if (isLonger(entry, ENTRY_BYTES_MAX))
    throw new BadField(index.fields.join(", "), "in an index", "shorter: with the key, these may have 950 bytes");
  return entry;
}

/** Like `entryKeyOf`, for a stored record. It may have a value that stops the build of an index, until it is corrected. */
export function oldEntryKeyOf(index: StoredIndex, recordKey: string, row: Row | null): string | null {
  try {
    return entryKeyOf(index, recordKey, row);
  } catch (error) {
    if (error instanceof BadField) return null;
    throw error;
  }
}

/** Returns the start of `entry` that no other entry may have; null unless the index is unique and filled, and no value is missing. */
export function uniquePartOf(index: StoredIndex, entry: string, recordKey: string): string | null {
  if (index.kind !== "unique" || index.state === "building") return null;
  const part = entry.slice(0, entry.length - recordKey.length + RECORDS.length);
  return splitFields(part.slice(entriesOf(index).length))?.includes(NO_FIELD) === false ? part : null;
}

/** Returns the results of `encodeField` that `text` consists of; null if it has anything else. */
export function splitFields(text: string): readonly string[] | null {
  const parts = text.match(/a|b[01]|[dn][\da-f]{16}|s[^\0]*\0/guy) ?? [];
  return parts.join("") === text ? parts : null;
}

/**
 * The texts sort as the values do, and none is the start of another. The first letter stands for the type.
 *
 * @throws BadField
 */
export function encodeField({ kind }: Pick<IndexShape, "kind">, field: string, value: unknown): string {
  if (value === null || value === undefined) return NO_FIELD;
  if (typeof value === "string") return encodeText(field, "in an index", value);
  if (typeof value === "number" && !Number.isNaN(value)) return `n${encodeNumber(value)}`;
  if (typeof value === "boolean") return value ? "b1" : "b0";
  const isDate = isDatePrototype(Object.getPrototypeOf(value)) && !Number.isNaN(Number(value));
  if (isDate && kind !== "plain") return `d${encodeNumber(Number(value))}`;
  if (kind !== "plain") throw new BadField(field, "in an index", "a string, a number, a boolean or a valid Date");
  const hint = isDate ? ". Only an index with a name takes a Date" : "";
  throw new BadField(field, "in an index", `a string, a number or a boolean${hint}`);
}

function encodeNumber(value: number): string {
  // `+ 0` removes −0. Negative doubles sort backwards.
  double.setFloat64(0, value + 0);
  for (let at = 0; at < 8; at++) doubleBytes[at]! ^= value < 0 ? 0xff : at === 0 ? 0x80 : 0;
  return doubleBytes.toHex();
}

function encodeText(field: string, role: "the key" | "in an index", text: string): string {
  const escaped = text
    .slice(0, TEXT_BYTES_MAX + 1)
    .replaceAll("\u0001", "\u0001\u0002")
    .replaceAll("\0", "\u0001\u0001");
  if (isLonger(escaped, TEXT_BYTES_MAX)) throw new BadField(field, role, `at most ${TEXT_BYTES_MAX} bytes long`);
  return `s${escaped}\0`;
}

function unescapeText(escaped: string): string {
  // oxlint-disable-next-line no-control-regex
  return escaped.replace(/\u0001[^]/gu, (pair) => (pair[1] === "\u0001" ? "\0" : "\u0001"));
}

function isLonger(text: string, bytesMax: number): boolean {
  return 3 * text.length > bytesMax && utf8.encode(text).length > bytesMax;
}
