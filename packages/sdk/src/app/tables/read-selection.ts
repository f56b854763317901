/** Reads and counts the records of a selection, with the writes of their transaction. */
import { entriesOf, LAYOUT_KEY, MISSING, oldEntryKeyOf, RECORDS, type Row, type StoredIndex } from "@quorate/kv";
import type { Selection } from "./selection.ts";
import { demandsOf, findIndex, haveSameFields, Unprepared } from "./tenant.ts";
import { rowOf, type TenantRecords } from "./tenant-records.ts";
import type { TablePage, TablePageOptions } from "./types.ts";

const LIMIT_DEFAULT = 100;

export interface ReadPage {
  readonly page: TablePage<Row>;
  /** The bytes of its records. */
  readonly stored: readonly Uint8Array[];
  /** Whether a record has changed between the read of its entry and its own. */
  readonly isTorn: boolean;
  /** Whether a change of this key of the tenant may change the page. */
  concerns(key: string): boolean;
}

/** Where the keys of a selection are stored. */
interface Source {
  /** Cursors follow it. */
  readonly prefix: string;
  readonly range: { readonly from: string; readonly end: string };
  /** Returns where a record sorts; null if it is not selected. */
  placeOf(recordKey: string, bytes: Uint8Array | null): string | null;
}

/**
 * Returns the stored index that serves a selection; null if it needs none.
 *
 * @throws Unprepared
 */
export async function findBuilt(records: TenantRecords, { index, fixed }: Selection): Promise<StoredIndex | null> {
  if (index === null) return null;
  const layout = (await records.layout()) ?? (await records.layoutForWrite());
  const { migration = "", isMigrated = true } = layout.head ?? {};
  // Entries show what is stored.
  if (!isMigrated || migration !== demandsOf(records.tenant.table).migration)
    throw new Unprepared(records.tenant, null, true);
  const exact = findIndex(layout, index);
  if (exact?.state === "built") return exact;
  // So an index that has got a name, or has become unique, serves while its successor is built.
  const mayBePlain = (fixed[0] ?? MISSING) !== MISSING;
  const serving = layout.indexes.find(
    (each) => each.state === "built" && haveSameFields(each, index) && (each.kind !== "plain" || mayBePlain),
  );
  if (serving === undefined) throw new Unprepared(records.tenant, index, true);
  return serving;
}

async function findSource(records: TenantRecords, selection: Selection): Promise<Source> {
  const index = await findBuilt(records, selection);
  const prefix = index === null ? RECORDS : entriesOf(index) + selection.fixed.join("");
  const [from, end] = [prefix + selection.from, prefix + selection.end];
  const placeOf = (recordKey: string, bytes: Uint8Array | null): string | null => {
    const place = bytes && (index === null ? recordKey : oldEntryKeyOf(index, recordKey, rowOf(bytes)));
    return place !== null && place >= from && place < end ? place : null;
  };
  return { prefix, range: { from, end }, placeOf };
}

export async function countRecords(records: TenantRecords, selection: Selection): Promise<number> {
  const written = records.writtenKeys.map(async (key) => {
    const [before, after] = await Promise.all([records.storedBytesOf(key), records.bytesOf(key)]);
    return [before, after, key] as const;
  });
  const [source, ...changes] = await Promise.all([findSource(records, selection), ...written]);
  const countOf = (key: string, bytes: Uint8Array | null): number => Number(source.placeOf(key, bytes) !== null);
  const { count } = await records.reader.count(source.range);
  return changes.reduce((sum, [before, after, key]) => sum + countOf(key, after) - countOf(key, before), count);
}

export async function readPage(
  records: TenantRecords,
  selection: Selection,
  options: TablePageOptions,
): Promise<ReadPage> {
  const { limit = LIMIT_DEFAULT, descending = false } = options;
  const writes = records.writtenKeys.map(async (key) => [key, await records.bytesOf(key)] as const);
  const [source, ...pairs] = await Promise.all([findSource(records, selection), ...writes]);
  const { prefix, range, placeOf } = source;
  const written = new Map(pairs);
  const after = options.after === undefined || options.after === "" ? "" : prefix + options.after;
  // Each write may remove one of the stored records.
  const page = await records.reader.range(range, { after, descending, limit: limit + written.size });
  const follows = (one: string, other: string): boolean => (descending ? one < other : one > other);
  const isWithin = (place: string, last: string): boolean =>
    (after === "" || follows(place, after)) && (last === "" || !follows(place, last));
  if (selection.index === null) records.noteStored(page.entries);
  const found = page.entries.map((entry) => ({
    place: entry.key,
    key: selection.index === null ? entry.key : entry.text,
  }));
  const own = [...written].flatMap(([key, bytes]) => {
    const place = placeOf(key, bytes);
    return place !== null && isWithin(place, page.next) ? { place, key } : [];
  });
  const all = [...found.filter(({ key }) => !written.has(key)), ...own];
  const first = all.sort((one, other) => (follows(one.place, other.place) ? 1 : -1)).slice(0, limit);
  const read = await Promise.all(
    first.map(async (each) => ({
      ...each,
      bytes: written.has(each.key) ? written.get(each.key)! : await records.storedBytesOf(each.key),
    })),
  );
  // Outside of a transaction, a record may have changed since its entry was read. One that is none gets its error.
  const kept = read.filter(
    ({ key, place, bytes }) => bytes !== null && (placeOf(key, bytes) === place || !rowOf(bytes)),
  );
  const last = all.length > limit ? first.at(-1)!.place : page.next;
  const keys = new Set(first.map(({ key }) => key));
  return {
    page: {
      records: kept.map(({ key, bytes }) => records.show(key, bytes!, selection.isBasic)),
      next: last.slice(prefix.length),
    },
    stored: kept.map(({ bytes }) => bytes!),
    isTorn: kept.length < read.length,
    concerns: (key) =>
      key === LAYOUT_KEY || keys.has(key) || (key >= range.from && key < range.end && isWithin(key, last)),
  };
}
