/** Builds and drops indexes, migrates records and deletes tenants, in small transactions that any client can continue. */
import { hasCode, Knob, QuorateError } from "@quorate/base";
import {
  describeDuplicate,
  entriesOf,
  entryKeyOf,
  fieldOf,
  type IndexShape,
  isKeptUp,
  keyOfRecord,
  type KeyspaceInTransaction,
  type KvEntry,
  type Layout,
  MIGRATED,
  nextIdOf,
  oldEntryKeyOf,
  PROGRESS,
  RECORDS,
  stopsWrites,
  type StoredIndex,
  uniquePartOf,
} from "@quorate/kv";
import { beginMigration } from "./begin-migration.ts";
import { encodeChecked, readRecord } from "./record-values.ts";
import {
  BeingCreated,
  deleteFirst,
  demandsOf,
  findIndex,
  goalOf,
  type Place,
  readerOf,
  readLayout,
  tableError,
  type Tenant,
  Unprepared,
  withPlace,
} from "./tenant.ts";
import { rowOf, TenantRecords } from "./tenant-records.ts";
import { isMisfit, tryIndex, withAdvice } from "./try-records.ts";

const STEP_RECORDS = new Knob("tables.buildRecords", 200);

/** Returns true if it was the last. It may handle `limit` records. */
type Step = (records: TenantRecords, store: KeyspaceInTransaction, limit: number) => Promise<boolean>;

/** Runs `work` again after each preparation that it asks for. */
export async function withPreparation<T>(work: () => Promise<T>): Promise<T> {
  for (let hasWaited = false; ;) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof Unprepared)) throw error;
      hasWaited = await prepareOnce(error, hasWaited).catch((cause: unknown) => {
        // The tenant was deleted and filled again meanwhile.
        if (cause instanceof Unprepared) return false;
        // The next step reads the progress, so it need not know the outcome of one whose session has ended.
        if (hasCode(cause, "SESSION_ENDED")) return false;
        // Whatever became of a step, the caller's own writes were not applied.
        if (!(cause instanceof QuorateError) || cause.outcome === "not-applied") throw cause;
        throw new QuorateError(cause.code, cause.message, { outcome: "not-applied", detail: cause.detail, cause });
      });
    }
  }
}

/**
 * Prepares the tenant, or waits for another call that does. Returns whether it has seen such a call end.
 *
 * @param hasWaited - whether the running preparation began after the caller did. An earlier one may fail for a record
 *   that the caller has already corrected.
 */
async function prepareOnce(need: Unprepared, hasWaited: boolean): Promise<boolean> {
  const { tenant, index, isForQuery, written } = need;
  const { preparations, options } = tenant;
  if (need instanceof BeingCreated) {
    await preparations.wait(goalOf(tenant, "creation"), options);
    return false;
  }
  const goal = goalOf(tenant, index, isForQuery);
  if (!preparations.isRunning(goal)) {
    await preparations.share(goal, prepare(need));
    return false;
  }
  const ending = await preparations.wait(goal, options);
  const error: unknown = ending?.status === "rejected" ? ending.reason : null;
  if (hasWaited && isMisfit(error) && !written.some((key) => keyOfRecord(key) === error.detail["key"])) throw error;
  return hasWaited || ending !== null;
}

async function prepare({ tenant, index, isForQuery, written }: Unprepared): Promise<void> {
  // Without a unique index, a write does not depend on the other records.
  if (!isForQuery && demandsOf(tenant.table).unique.length === 0)
    return beginMigration(tenant, { converts: false, replaced: written });
  await migrateRecords(tenant);
  if (index === null) return;
  await fillIndex(tenant, index);
  if (isForQuery) await checkUniqueness(tenant, index);
}

export function buildAll(tenant: Tenant): Promise<void> {
  return withPreparation(async () => {
    await migrateRecords(tenant);
    for (const index of demandsOf(tenant.table).indexes) {
      await fillIndex(tenant, index);
      await checkUniqueness(tenant, index);
    }
  });
}

/** Large records or many indexes need smaller steps. */
async function runSteps(tenant: Tenant, step: Step): Promise<void> {
  const { keyspace, transact, options } = tenant;
  for (let [limit, isDone] = [STEP_RECORDS.value, false]; !isDone;) {
    try {
      isDone = await transact(
        (tx) => step(new TenantRecords(tenant, tx.in(keyspace)), tx.in(keyspace), limit),
        options,
      );
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "TOO_LARGE" || limit === 1) throw error;
      limit = Math.ceil(limit / 2);
    }
  }
}

/** The progress has a key of its own, because each change of the layout makes all writers start again. */
async function readNext(
  records: TenantRecords,
  progressKey: string,
  limit: number,
): Promise<{ readonly entries: readonly KvEntry[]; readonly next: string }> {
  const after = (await records.reader.get(progressKey))?.text ?? "";
  const page = await records.reader.range({ prefix: RECORDS }, { after, limit });
  records.noteStored(page.entries);
  return page;
}

/** From the first step on, writers without the migration are refused, so each record that a step has passed stays right. */
async function migrateRecords(tenant: Tenant): Promise<void> {
  const { migration } = demandsOf(tenant.table);
  if (migration === "") return;
  const progressKey = MIGRATED + migration;
  await beginMigration(tenant, { converts: true, replaced: [] });
  await runSteps(tenant, async (records, store, limit) => {
    const layout = await records.layoutForWrite();
    if (layout.head!.isMigrated) return true;
    const { entries, next } = await readNext(records, progressKey, limit);
    for (const { key, value } of entries) {
      const { shown, isMigrated } = readRecord(tenant, key, value);
      if (!isMigrated) records.change(key, () => encodeChecked(tenant, key, shown));
    }
    await records.flush(store, layout);
    if (next !== "") store.put(progressKey, next);
    else {
      store.deleteRange({ prefix: MIGRATED });
      await records.writeLayout(store, { ...layout, head: { ...layout.head!, isMigrated: true } });
    }
    return next === "";
  });
  const guarded = (await readLayout(tenant, readerOf(tenant)))?.indexes.filter(stopsWrites) ?? [];
  const unique = guarded.map(({ fields, kind }) => ({ fields, kind }));
  // Writers wait for these, so they come first.
  for (const index of unique) await fillIndex(tenant, index);
  for (const index of unique) await checkUniqueness(tenant, index);
  await dropIndexes(tenant, () => false);
}

/** Writers keep up the index from its first step on, so each record that a later step has passed stays right. */
async function fillIndex(tenant: Tenant, wanted: IndexShape): Promise<void> {
  const found = await new TenantRecords(tenant, readerOf(tenant)).layout();
  // A build that cannot end would leave an index that refuses such values from older definitions.
  if (found === null || findIndex(found, wanted) === undefined)
    await tryIndex(tenant, wanted).catch((error: unknown) => {
      throw withAdvice(error, "The index was not added. Correct the record or the definition.");
    });
  await runSteps(tenant, async (records, store, limit) => {
    const layout = await records.layoutForWrite();
    if (!layout.head!.isMigrated) throw new Unprepared(tenant, null, true);
    const index = findIndex(layout, wanted);
    const stored = await records.layout();
    if (stored === null && layout.indexes.length > 0) return true;
    if (index === undefined) {
      const added = { ...wanted, id: nextIdOf(layout), state: "building" } as const;
      // A raw delete of the layout leaves the entries of its ids.
      if (!(await deleteFirst(store, entriesOf(added)))) return false;
      store.delete(progressKeyOf(added));
      return records.writeLayout(store, { ...layout, indexes: [...layout.indexes, added] }).then(() => false);
    }
    if (layout !== stored) return records.writeLayout(store, layout).then(() => false);
    if (index.state !== "building") return true;
    const { entries, next } = await readNext(records, progressKeyOf(index), limit);
    const keys = entries.map((entry) => storeDefaults(records, index, entry));
    await records.flush(store, layout);
    for (const [place, key] of keys.entries()) if (key !== null) store.put(key, entries[place]!.key);
    if (next !== "") store.put(progressKeyOf(index), next);
    else await setState(records, store, layout, index, index.kind === "unique" ? "filled" : "built");
    return next === "";
  });
}

/** An index shows what is stored, so a record gets the default of an indexed field now. Returns its entry. */
function storeDefaults(records: TenantRecords, index: StoredIndex, { key, value }: KvEntry): string | null {
  const { tenant } = records;
  const { stored, shown } = readRecord(tenant, key, value);
  const lacksDefault = (field: string): boolean =>
    fieldOf(stored, field) === undefined && fieldOf(shown, field) !== undefined;
  const isRewritten = index.fields.some(lacksDefault);
  if (isRewritten) records.change(key, () => encodeChecked(tenant, key, shown));
  try {
    return withPlace(tenant, key, () => entryKeyOf(index, key, isRewritten ? shown : stored));
  } catch (error) {
    const { code, outcome, message, detail } = error as QuorateError;
    throw new QuorateError(code, `${message} Correct the record, or drop the index.`, {
      outcome,
      detail,
      cause: error,
    });
  }
}

/** A filled index lets no new duplicate in, so the scan needs no transaction. */
async function checkUniqueness(tenant: Tenant, wanted: IndexShape): Promise<void> {
  if (wanted.kind !== "unique") return;
  const found = await readLayout(tenant, readerOf(tenant));
  const index = found === null ? undefined : findIndex(found, wanted);
  if (index?.state !== "filled") return;
  for await (const [one, other] of findDuplicates(tenant, index))
    throw tableError(
      tenant,
      one,
      `${describeDuplicate(index, other)}. Change or delete one of them`,
      "REFUSED",
      "not-unique",
    );
  await runSteps(tenant, async (records, store) => {
    const layout = await records.layout();
    const present = layout?.indexes.find(({ id }) => id === index.id);
    if (present?.state === "filled") await setState(records, store, layout!, present, "built");
    return true;
  });
}

/** Yields the keys of two records that have the same values at one moment. */
export async function* findDuplicates(tenant: Place, index: StoredIndex): AsyncGenerator<readonly [string, string]> {
  const { keyspace, transact, options } = tenant;
  let last: string | null = null;
  for await (const { key, text } of keyspace.scan({ prefix: entriesOf(index) }, options)) {
    const prefix = uniquePartOf(index, key, text);
    if (prefix !== null && prefix === last) {
      const { entries } = await transact((tx) => tx.in(keyspace).range({ prefix }, { limit: 2 }), options);
      if (entries.length === 2) yield [entries[1]!.text, entries[0]!.text];
    }
    last = prefix;
  }
}

/** Returns the indexes that the tenant has or had. */
export async function dropIndexes(
  tenant: Tenant,
  isDropped: (index: StoredIndex) => boolean,
): Promise<readonly StoredIndex[]> {
  const change = async (state: StoredIndex["state"], select: (index: StoredIndex) => boolean) => {
    let all: readonly StoredIndex[] = [];
    await runSteps(tenant, async (records, store) => {
      const layout = await records.layout();
      const selected = layout?.indexes.filter(select) ?? [];
      all = layout?.indexes.map((index) => (selected.includes(index) ? { ...index, state } : index)) ?? [];
      for (const index of selected) store.delete(progressKeyOf(index));
      if (selected.length > 0) await records.writeLayout(store, { ...layout!, indexes: all });
      return true;
    });
    return all;
  };
  // These include any that an interrupted call has left.
  const indexes = await change("dropping", (index) => isKeptUp(index) && isDropped(index));
  for (const { id } of indexes.filter(({ state }) => state === "dropping")) {
    const isDropping = (index: StoredIndex): boolean => index.id === id && index.state === "dropping";
    // A new tenant of this name counts its indexes anew, so each step reads the layout.
    await runSteps(tenant, async (records, store) => {
      const isNeeded = (await records.layout())?.indexes.some(isDropping) === true;
      return !isNeeded || deleteFirst(store, entriesOf({ id }));
    });
    await change("dropped", isDropping);
  }
  return indexes;
}

/** It needs no definition that fits, because that may be the reason to begin anew. */
export function deleteTenant(tenant: Tenant): Promise<void> {
  return runSteps(tenant, async (_, store, limit) => {
    const { entries } = await store.range({ prefix: RECORDS }, { limit });
    if (entries.length === 0) return deleteFirst(store, "");
    const indexes = (await readLayout(tenant, store))?.indexes.filter(isKeptUp) ?? [];
    for (const { key, value } of entries) {
      for (const entry of indexes.flatMap((index) => oldEntryKeyOf(index, key, rowOf(value)) ?? []))
        store.delete(entry);
      store.delete(key);
    }
    return false;
  });
}

/** Has the key of the last record that the build of an index has passed. */
function progressKeyOf({ id }: StoredIndex): string {
  return PROGRESS + id;
}

function setState(
  records: TenantRecords,
  store: KeyspaceInTransaction,
  layout: Layout,
  index: StoredIndex,
  state: StoredIndex["state"],
): Promise<void> {
  store.delete(progressKeyOf(index));
  const indexes = layout.indexes.map((each) => (each === index ? { ...each, state } : each));
  return records.writeLayout(store, { ...layout, indexes });
}
