/** The keys and values in which a tenant of a table is stored. docs/internals/protocol-applications.md describes them. */
import type { TableDefinition } from "@quorate/app";
import { decodeCbor, QuorateError } from "@quorate/base";
import type { KvEntry } from "@quorate/kv";

export type AnyTable = TableDefinition<unknown, unknown, unknown>;
export type Row = Readonly<Record<string, unknown>>;

export const TABLE_KEYSPACES = "table.";
export const RECORDS = "record/";
/** Has the `StoredIndex` list. The first write of a tenant creates it. */
export const INDEXES_KEY = "indexes";
export const NUMBER_KEY = "number";

/** Writers keep up an index that is being built, but not one that is being dropped. */
export interface StoredIndex {
  /** Never used again, so that the entries of a dropped index cannot mix with those of a new one. */
  readonly id: number;
  readonly fields: readonly string[];
  readonly state: "building" | "built" | "dropping" | "dropped";
}

/** The key of an index entry has up to three texts, and a key may have 1,024 bytes. */
const TEXT_BYTES_MAX = 300;
const utf8 = new TextEncoder();
const double = new DataView(new ArrayBuffer(8));

export function indexesOf(entry: KvEntry | null): readonly StoredIndex[] | null {
  return entry && (decodeCbor(entry.value) as readonly StoredIndex[]);
}

export function isKeptUp({ state }: StoredIndex): boolean {
  return state === "building" || state === "built";
}

export function findIndex(indexes: readonly StoredIndex[], fields: readonly string[]): StoredIndex | undefined {
  return indexes.find((index) => isKeptUp(index) && JSON.stringify(index.fields) === JSON.stringify(fields));
}

export function entriesOf({ id }: StoredIndex): string {
  return `index/${id}/`;
}

/** Has the key of the last record that the build of an index has passed. */
export function progressKeyOf({ id }: StoredIndex): string {
  return `built/${id}`;
}

export function recordKeyOf(table: AnyTable, key: unknown): string {
  if (typeof key === "boolean") throw badValue(table, table.key, "a string or a number");
  return RECORDS + encodeField(table, table.key, key);
}

/** Returns the key of the entry of a record, whose value is `recordKey`; null if the record lacks the first field. */
export function entryKeyOf(table: AnyTable, index: StoredIndex, recordKey: string, row: Row | null): string | null {
  if (row === null || (row[index.fields[0]!] ?? null) === null) return null;
  const parts = index.fields.map((field) =>
    (row[field] ?? null) === null ? "a" : encodeField(table, field, row[field]),
  );
  return entriesOf(index) + parts.join("") + recordKey.slice(RECORDS.length);
}

/** The texts sort as the values do, and none is the start of another. */
export function encodeField(table: AnyTable, field: string, value: unknown): string {
  if (typeof value === "boolean") return value ? "b1" : "b0";
  if (typeof value === "number" && !Number.isNaN(value)) {
    // `+ 0` removes −0. Negative doubles sort backwards.
    double.setFloat64(0, value + 0);
    const bits = double.getBigUint64(0) ^ (value < 0 ? 0xffff_ffff_ffff_ffffn : 1n << 63n);
    return `n${bits.toString(16).padStart(16, "0")}`;
  }
  if (typeof value !== "string") throw badValue(table, field, "a string, a number or a boolean");
  const escaped = value.replaceAll("\u0001", "\u0001\u0002").replaceAll("\0", "\u0001\u0001");
  if (utf8.encode(escaped).length > TEXT_BYTES_MAX)
    throw badValue(table, field, `at most ${TEXT_BYTES_MAX} bytes long`);
  return `s${escaped}\0`;
}

function badValue(table: AnyTable, field: string, expected: string): QuorateError {
  const role = field === table.key ? "the key" : "in an index";
  return tableError(table, `the field ${JSON.stringify(field)} is ${role}, so its value must be ${expected}`);
}

export function tableError({ name }: AnyTable, what: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", `table "${name}": ${what}. Nothing was changed.`, {
    table: name,
  });
}
