/** What operators need of a tenant whose definition they lack. */
import { type TableDefinition, typed } from "@quorate/app";
import {
  BadField,
  decodeLayout,
  decodeRecord,
  describeDuplicate,
  encodeLayout,
  entriesOf,
  entryKeyOf,
  isKeptUp,
  keyOfRecord,
  type Layout,
  LAYOUT_KEY,
  namePlace,
  oldEntryKeyOf,
  RECORDS,
  type Row,
  type StoredIndex,
  TABLE_KEYSPACES,
  unfencedHead,
} from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../../connection.ts";
import { liftFence } from "./begin-migration.ts";
import { checkRecord } from "./record-values.ts";
import { demandsOf, findIndex, readerOf, readLayout, type Place, type Reader } from "./tenant.ts";
import { rowOf } from "./tenant-records.ts";
import { findDuplicates } from "./tenant-upkeep.ts";
import { isMisfit, tryRecords } from "./try-records.ts";

const PAGE_KEYS = 200;

/** An entry that may be missing, or be there without a reason. */
type Suspect = readonly [index: StoredIndex, entry: string, recordKey: string];

/** What a tenant says about itself. */
export interface StoredTenant {
  /** The field that is the key; null if the tenant is empty, or only clients of 0.3.0 have written to it. */
  readonly key: string | null;
  /** Whether no client has written to it since it was deleted. */
  readonly isNew: boolean;
  /** The last migration that has begun; empty without any. */
  readonly migration: string;
  /** The migration for whose trial the tenant is fenced. */
  readonly onTrial: string | null;
  /** False while a migration is under way. A query by an index would continue it. */
  readonly isMigrated: boolean;
  readonly indexes: readonly StoredIndex[];
  /**
   * Returns a definition with the built indexes, which checks no record. The name of an index is `fields.join()`. Plain
   * ones come last and have no name, so that no query builds an index.
   */
  definition(key: string): UntypedTable;
  /** Returns what `put` of this definition would store, or throws its error. Sends nothing. */
  check(definition: UntypedTable, record: unknown): { readonly recordKey: string; readonly bytes: Uint8Array };
}

export type UntypedTable = TableDefinition<Row, string | number, string, Record<string, unknown>> & {
  /** Its indexes are the stored ones. An operator must be able to repair a record even if they were a mistake. */
  readonly isFromLayout?: true;
};

export async function readStoredTenant(
  q: Quorate,
  table: string,
  name: string,
  options: CallOptions,
): Promise<StoredTenant> {
  const tenant = tenantOf(q, table, name, options);
  const stored = await readLayout(tenant, readerOf(tenant));
  const layout = stored?.head ? { ...stored, head: unfencedHead(stored.head) } : stored;
  return {
    migration: layout?.head?.migration ?? "",
    onTrial: stored?.head?.fence?.next ?? null,
    key: layout?.head?.key ?? null,
    isNew: layout === null,
    isMigrated: layout?.head?.isMigrated ?? true,
    indexes: layout?.indexes.filter(isKeptUp) ?? [],
    definition: (key) => definitionOf(table, key, layout),
    check: (definition, record) => checkRecord({ ...tenant, table: definition }, record),
  };
}

/** Tries a definition on a tenant that it would change, and describes the first record that does not fit. Writes nothing. */
export async function findMisfit(
  q: Quorate,
  table: UntypedTable,
  name: string,
  options: CallOptions,
): Promise<{ readonly stops: "a migration" | "an index"; readonly message: string } | null> {
  const tenant = { ...tenantOf(q, table.name, name, options), table };
  const { migration, indexes } = demandsOf(table);
  const layout = (await readLayout(tenant, readerOf(tenant))) ?? { head: null, indexes: [] };
  const migrates = migration !== "" && layout.head?.migration !== migration;
  if (!migrates && indexes.every((index) => findIndex(layout, index)?.state === "built")) return null;
  try {
    await tryRecords(tenant);
    return null;
  } catch (error) {
    if (!isMisfit(error)) throw error;
    return { stops: migrates ? "a migration" : "an index", message: error.message };
  }
}

function tenantOf(q: Quorate, table: string, name: string, options: CallOptions): Place {
  const keyspace = q.tenants(TABLE_KEYSPACES + table).at(name);
  return { table: definitionOf(table, "", null), keyspace, transact: q.transact, options };
}

function definitionOf(name: string, key: string, layout: Layout | null): UntypedTable {
  const built = layout?.indexes.filter(({ state }) => state === "built") ?? [];
  const named = built.filter(({ kind }) => kind !== "plain");
  return {
    kind: "table",
    isFromLayout: true,
    name,
    record: typed<Row>(),
    key,
    indexes: [...named, ...built.filter(({ kind }) => kind === "plain")].map(({ fields }) => fields),
    named: named.map(({ fields, kind }) => ({ name: fields.join(), isUnique: kind === "unique" })),
    migrations: standInsFor(layout?.head?.migration ? [layout.head.migration] : []),
  };
}

/** Returns migrations for a definition that knows only their names. They fail if a record needs them. */
export function standInsFor(names: readonly string[]): NonNullable<UntypedTable["migrations"]> {
  const refuseToRun = (): never => {
    throw new TypeError("only the application has it. Add --app FILE, or call buildIndexes() there");
  };
  return Object.fromEntries(names.map((name) => [name, refuseToRun]));
}

/**
 * Compares the indexes of a tenant with its records, beside other writers. Yields a sentence for each difference.
 *
 * @param mends - whether it corrects the entries, lifts a fence, and removes an unreadable layout. Records stay.
 */
export async function* checkStoredTenant(
  q: Quorate,
  table: string,
  name: string,
  mends: boolean,
  options: CallOptions,
): AsyncGenerator<string, void, undefined> {
  const tenant = tenantOf(q, table, name, options);
  const { keyspace } = tenant;
  const say = (recordKey: string, what: string): string => `${namePlace(table, name, recordKey)}: ${what}`;
  const stored = await keyspace.get(LAYOUT_KEY, options);
  const layout = stored && decodeLayout(stored.value);
  if (stored !== null && layout === null) {
    if (mends) await forgetIndexes(tenant);
    yield say("", `its list of indexes cannot be read${mends ? ", and was removed. Clients build them again" : ""}`);
  }
  if (mends && layout?.head?.fence !== undefined && (await liftFence(tenant)))
    yield say("", `the trial of the migration "${layout.head.fence.next}" was cancelled`);
  const indexes = layout?.indexes.filter((index) => isKeptUp(index) && index.state !== "building") ?? [];
  const reader = readerOf(tenant);
  const confirm = async function* (suspects: readonly Suspect[]): AsyncGenerator<string> {
    const faults = await Promise.all(suspects.map((suspect) => findFault(reader, suspect)));
    for (const suspect of suspects.filter((_, place) => faults[place] !== null)) {
      const fault = await confirmFault(tenant, suspect, mends);
      const what = `the index of ${suspect[0].fields.join(", ")} ${fault}${mends ? ", which was mended" : ""}`;
      if (fault !== null) yield say(suspect[2] === RECORDS ? "" : suspect[2], what);
    }
  };
  for await (const entries of readPages(reader, RECORDS)) {
    const suspects: Suspect[] = [];
    for (const { key, value } of entries) {
      const row = decodeRecord(value)?.row ?? null;
      if (row === null) yield say(key, "the value is no record. Replace it by put, or delete it");
      else if (layout?.head && row[layout.head.key] !== keyOfRecord(key))
        yield say(key, `its field ${JSON.stringify(layout.head.key)} is not its key. Replace it by put, or delete it`);
      for (const index of indexes) {
        try {
          const entry = entryKeyOf(index, key, row);
          if (entry !== null) suspects.push([index, entry, key]);
        } catch (error) {
          if (!(error instanceof BadField)) throw error;
          // The index may have been dropped meanwhile.
          if (await isStillKept(tenant, reader, index)) yield say(key, error.message);
        }
      }
    }
    const found = await Promise.all(suspects.map(([, entry]) => reader.get(entry)));
    yield* confirm(suspects.filter(([, , recordKey], place) => found[place]?.text !== recordKey));
  }
  for (const index of indexes) {
    for await (const entries of readPages(reader, entriesOf(index)))
      yield* confirm(entries.map(({ key, text }) => [index, key, text.startsWith(RECORDS) ? text : RECORDS]));
    if (index.kind !== "unique") continue;
    for await (const [one, other] of findDuplicates(tenant, index)) yield say(one, describeDuplicate(index, other));
  }
}

async function* readPages(
  reader: Reader,
  prefix: string,
): AsyncGenerator<Awaited<ReturnType<Reader["range"]>>["entries"]> {
  for (let after: string | undefined; after !== "";) {
    const { entries, next } = await reader.range({ prefix }, { after: after ?? "", limit: PAGE_KEYS });
    yield entries;
    after = next;
  }
}

async function findFault(
  reader: Reader,
  [index, entry, recordKey]: Suspect,
): Promise<"lacks it" | "has a wrong entry" | null> {
  const [found, record] = await Promise.all([reader.get(entry), reader.get(recordKey)]);
  const isDue = oldEntryKeyOf(index, recordKey, rowOf(record?.value ?? null)) === entry;
  if (isDue) return found?.text === recordKey ? null : "lacks it";
  return found === null || (found.text !== recordKey && recordKey !== RECORDS) ? null : "has a wrong entry";
}

/** Writers may have been between the reads, so a transaction looks again. */
function confirmFault(tenant: Place, suspect: Suspect, mends: boolean): ReturnType<typeof findFault> {
  const [index, entry, recordKey] = suspect;
  return tenant.transact(async (tx) => {
    const store = tx.in(tenant.keyspace);
    const fault = (await isStillKept(tenant, store, index)) ? await findFault(store, suspect) : null;
    if (mends && fault === "lacks it") store.put(entry, recordKey);
    if (mends && fault === "has a wrong entry") store.delete(entry);
    return fault;
  }, tenant.options);
}

async function isStillKept(tenant: Place, reader: Reader, index: StoredIndex): Promise<boolean> {
  const present = (await readLayout(tenant, reader))?.indexes.find(({ id }) => id === index.id);
  return JSON.stringify(present) === JSON.stringify(index);
}

/** No client writes while the layout cannot be read. */
async function forgetIndexes({ keyspace, options }: Place): Promise<void> {
  for (const prefix of ["built/", "index/"])
    for (let more = true; more;) ({ more } = await keyspace.deleteRange({ prefix }, { ...options, limit: 1_000 }));
  await keyspace.put(LAYOUT_KEY, encodeLayout({ head: null, indexes: [] }), options);
}
