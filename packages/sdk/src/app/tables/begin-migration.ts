/**
 * Begins the migration of a tenant, but only if all its records can pass it (table rule 7).
 *
 * 1. The client tries all records while others go on writing. A failure here changes nothing.
 * 2. It fences the tenant: the head names a migration that no definition has, so nobody can store a record.
 * 3. It tries all records again, since any may have changed during step 1. A failure lifts the fence.
 * 4. It replaces the fence with the migration, retires the indexes, and adds guarded unique ones.
 *
 * Invariants:
 * - No record is converted and no index is retired before step 4, so anybody may lift a fence at any time.
 * - Step 4 commits only if the layout has not been written since before step 3.
 * - A client that has the migration and finds a fence continues at step 3, so the first client may die.
 */
import {
  encodeLayout,
  entriesOf,
  fencedHead,
  isKeptUp,
  type Layout,
  LAYOUT_KEY,
  MIGRATED,
  nextIdOf,
  PROGRESS,
  stopsWrites,
  type StoredIndex,
  unfencedHead,
} from "@quorate/kv";
import {
  deleteFirst,
  demandsOf,
  LAYOUT_RANGE,
  type Place,
  type Reader,
  readerOf,
  readLayout,
  tableError,
  type Tenant,
} from "./tenant.ts";
import { TenantRecords } from "./tenant-records.ts";
import { isMisfit, tryRecords, withAdvice } from "./try-records.ts";

const ADVICE =
  "The migration has not begun, and the older definition still works. Correct the record or the migration.";
const CANCELLED =
  "other clients keep cancelling the trial of its migration, probably because a record fails theirs. " +
  "Their errors name it. Delete that record, or correct it with the older definition";
/** A client with another definition, or one that does not skip `replaced`, may fail each trial and lift each fence. */
const FENCES_MAX = 3;

export interface Beginning {
  /** Whether the caller converts all records next. */
  readonly converts: boolean;
  /** The keys of records that the caller replaces next, and that need not pass the migration. */
  readonly replaced: readonly string[];
}

/** Does nothing if the migration has begun, or the tenant is new. */
export async function beginMigration(tenant: Tenant, { converts, replaced }: Beginning): Promise<void> {
  for (let fences = 0; ;) {
    const records = new TenantRecords(tenant, readerOf(tenant));
    if (!(await records.needsMigration())) return;
    const isFenced = (await records.layout())?.head?.fence !== undefined;
    const stamp = isFenced ? await readLayoutStamp(records.reader) : null;
    try {
      await tryRecords(tenant, replaced);
    } catch (error) {
      if (!isMisfit(error)) throw error;
      if (isFenced) await liftFence(tenant);
      // Another client may have begun it meanwhile, after a correction.
      if (!(await new TenantRecords(tenant, readerOf(tenant)).needsMigration())) return;
      throw withAdvice(error, ADVICE);
    }
    if (stamp === null) {
      if (fences === FENCES_MAX) throw tableError(tenant, "", CANCELLED, "NOT_ACTIVE");
      fences += 1;
      await setFence(tenant);
    } else if (await replaceFence(tenant, stamp, converts)) return;
  }
}

/** Returns false if the tenant has no fence. */
export function liftFence(tenant: Place): Promise<boolean> {
  return tenant.transact(async (tx) => {
    const store = tx.in(tenant.keyspace);
    const layout = await readLayout(tenant, store);
    if (layout?.head?.fence === undefined) return false;
    store.put(LAYOUT_KEY, encodeLayout({ ...layout, head: unfencedHead(layout.head) }));
    return true;
  }, tenant.options);
}

function setFence(tenant: Tenant): Promise<void> {
  return tenant.transact(async (tx) => {
    const store = tx.in(tenant.keyspace);
    const records = new TenantRecords(tenant, store);
    const layout = await records.layout();
    if (layout?.head?.fence !== undefined || !(await records.needsMigration())) return;
    const old = layout?.head ?? { key: tenant.table.key, migration: "", isMigrated: true };
    const head = fencedHead(old, demandsOf(tenant.table).migration);
    await records.writeLayout(store, { head, indexes: layout?.indexes ?? [] });
  }, tenant.options);
}

/** Returns false if the trial must be repeated, as when the fence may have been lifted since `stamp` was read. */
function replaceFence(tenant: Tenant, stamp: string, converts: boolean): Promise<boolean> {
  return tenant.transact(async (tx) => {
    const store = tx.in(tenant.keyspace);
    const records = new TenantRecords(tenant, store);
    const [layout, presentStamp] = await Promise.all([records.layout(), readLayoutStamp(store)]);
    if (layout?.head?.fence === undefined || presentStamp !== stamp) return false;
    const next = migratingLayout(tenant, layout);
    const guarded = next.indexes.filter(stopsWrites);
    // A raw delete of the layout leaves the entries and the progress of its ids.
    const areEmpty = await Promise.all(guarded.map((index) => deleteFirst(store, entriesOf(index))));
    if (areEmpty.includes(false)) return false;
    for (const { id } of guarded) store.delete(PROGRESS + id);
    await records.writeLayout(store, next);
    // With this key, the nodes refuse records of the old form from raw writers, too.
    if (converts) store.put(MIGRATED + demandsOf(tenant.table).migration, "");
    return true;
  }, tenant.options);
}

/** Between converted records and others, no index would be right, and a unique one would find false duplicates. */
function migratingLayout({ table }: Tenant, layout: Layout): Layout {
  const { unique, migration } = demandsOf(table);
  const retired = layout.indexes.map((index): StoredIndex =>
    isKeptUp(index) ? { ...index, state: "dropping" } : index,
  );
  const guarded = unique.map((fields, place): StoredIndex => {
    return { id: nextIdOf(layout) + place, fields, kind: "unique", state: "building", isGuarded: true };
  });
  return { head: { key: table.key, migration, isMigrated: false }, indexes: [...retired, ...guarded] };
}

/** Differs after each write of the layout, even one that restores its value. */
async function readLayoutStamp(reader: Reader): Promise<string> {
  const [entry] = (await reader.range(LAYOUT_RANGE, { limit: 1 })).entries;
  return entry === undefined ? "" : [entry.createRevision, entry.modRevision, entry.version].join();
}
