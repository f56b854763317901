/** Reads and counts the records of a selection, with the writes of their transaction. */
import {
  entriesOf,
  findServingIndex,
  LAYOUT_KEY,
  NO_FIELD,
  oldEntryKeyOf,
  RECORDS,
  type Row,
  type SelectedRecord,
  type StoredIndex,
} from "@quorate/kv";
import type { Selection } from "./selection.ts";
import { demandsOf, Unprepared } from "./tenant.ts";
import { rowOf, type TenantRecords } from "./tenant-records.ts";
import type { TablePage, TablePageOptions } from "./types.ts";

export const LIMIT_DEFAULT = 100;

export interface Counted {
  readonly count: number;
  /** See `SelectAnswer`. Null if they were not read. */
  readonly neighbors: readonly string[] | null;
}

export interface ReadPage extends Pick<Counted, "neighbors"> {
  readonly stored: readonly SelectedRecord[];
  readonly next: string;
  /** Whether a record has left the page between the read of its entry and its own. */
  readonly isTorn: boolean;
  /** Whether a change of this key of the tenant may change the page. */
  concerns(key: string): boolean;
}

/** Where the keys of a selection are stored. */
interface Source {
  /** Of all entries of the index, or of all records. */
  readonly start: string;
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
  const serving = findServingIndex(layout, index, fixed[0] ?? NO_FIELD);
  if (serving === undefined) throw new Unprepared(records.tenant, index, true);
  return serving;
}

export async function findSource(records: TenantRecords, selection: Selection): Promise<Source> {
  const index = await findBuilt(records, selection);
  const start = index === null ? RECORDS : entriesOf(index);
  const prefix = start + selection.fixed.join("");
  const [from, end] = [prefix + selection.from, prefix + selection.end];
  const placeOf = (recordKey: string, bytes: Uint8Array | null): string | null => {
    const place = bytes && (index === null ? recordKey : oldEntryKeyOf(index, recordKey, rowOf(bytes)));
    return place !== null && place >= from && place < end ? place : null;
  };
  return { start, prefix, range: { from, end }, placeOf };
}

export async function countRecords(records: TenantRecords, selection: Selection): Promise<Counted> {
  const written = records.writtenKeys.map(async (key) => {
    const [before, after] = await Promise.all([records.storedBytesOf(key), records.bytesOf(key)]);
    return [before, after, key] as const;
  });
  const [source, ...changes] = await Promise.all([findSource(records, selection), ...written]);
  const countOf = (key: string, bytes: Uint8Array | null): number => Number(source.placeOf(key, bytes) !== null);
  const { count } = await records.reader.count(source.range);
  const added = changes.reduce((sum, [before, after, key]) => sum + countOf(key, after) - countOf(key, before), 0);
  return { count: count + added, neighbors: null };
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
  const compare = (one: string, other: string): number => (follows(one, other, descending) ? 1 : -1);
  if (selection.index === null) records.noteStored(page.entries);
  const found = page.entries.map((entry) => ({
    place: entry.key,
    key: selection.index === null ? entry.key : entry.text,
  }));
  const own = [...written].flatMap(([key, bytes]) => {
    const place = placeOf(key, bytes);
    return place !== null && isInPage(source, options, page.next, place) ? { place, key } : [];
  });
  const all = [...found.filter(({ key }) => !written.has(key)), ...own];
  const first = all.sort((one, other) => compare(one.place, other.place)).slice(0, limit);
  const read = await Promise.all(
    first.map(async (each) => ({
      ...each,
      bytes: written.has(each.key) ? written.get(each.key)! : await records.storedBytesOf(each.key),
    })),
  );
  const last = all.length > limit ? first.at(-1)!.place : page.next;
  // Outside of a transaction, a record may have changed since its entry was read, and may have been met twice.
  const kept = new Map<string, SelectedRecord>();
  for (const { key, place, bytes } of read) {
    if (bytes === null) continue;
    // A value that is not a record stays, so that the caller gets its error.
    const present = placeOf(key, bytes) ?? (rowOf(bytes) ? null : place);
    if (present !== null && isInPage(source, options, last, present)) kept.set(key, [present, key, bytes]);
  }
  const stored = [...kept.values()].sort(([one], [other]) => compare(one, other));
  return { ...toPage(source, options, stored, last, null), isTorn: stored.length < read.length };
}

/** @param last - the place at which the page ends; empty if no other follows. */
export function toPage(
  source: Source,
  options: TablePageOptions,
  stored: readonly SelectedRecord[],
  last: string,
  neighbors: ReadPage["neighbors"],
): ReadPage {
  // The first entry of an index shows whether the query has the right types.
  const isIndexEmpty = stored.length === 0 && neighbors?.length === 0 && source.range.from < source.range.end;
  const keys = new Set(stored.map(([, key]) => key));
  return {
    stored,
    next: last.slice(source.prefix.length),
    isTorn: false,
    neighbors,
    concerns: (key) =>
      key === LAYOUT_KEY ||
      keys.has(key) ||
      (isIndexEmpty ? key.startsWith(source.start) : isInPage(source, options, last, key)),
  };
}

/** Each call decodes the records anew, so the caller may change them. */
export function showPage(records: TenantRecords, { stored, next }: ReadPage): TablePage<Row> {
  return { records: stored.map(([, key, bytes]) => records.show(key, bytes)), next };
}

function isInPage(
  { prefix, range }: Source,
  { after, descending = false }: TablePageOptions,
  last: string,
  place: string,
): boolean {
  if (place < range.from || place >= range.end) return false;
  return (!after || follows(place, prefix + after, descending)) && (last === "" || !follows(place, last, descending));
}

function follows(one: string, other: string, descending: boolean): boolean {
  return descending ? one < other : one > other;
}
