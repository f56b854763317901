/** Builds and drops indexes, migrates records and deletes tenants, in small transactions that any client can continue. */
import { Knob, QuorateError } from "@quorate/base";
import {
  describeDuplicate,
  entriesOf,
  entryKeyOf,
  fieldOf,
  type IndexShape,
  isKeptUp,
  type KeyspaceInTransaction,
  type KvEntry,
  type Layout,
  MIGRATED,
  nextIdOf,
  oldEntryKeyOf,
  RECORDS,
  type StoredIndex,
  uniquePartOf,
} from "@quorate/kv";
import { encodeChecked, readRecord } from "./record-values.ts";
import {
  demandsOf,
  findIndex,
  type Place,
  readerOf,
  readLayout,
  tableError,
  type Tenant,
  Unprepared,
  withPlace,
} from "./tenant.ts";
import { rowOf, TenantRecords } from "./tenant-records.ts";

const STEP_RECORDS = new Knob("tables.buildRecords", 200);
const STEP_KEYS = 1_000;

/** Returns true if it was the last. It may handle `limit` records. */
type Step = (records: TenantRecords, store: KeyspaceInTransaction, limit: number) => Promise<boolean>;

/** Runs `work` again after each preparation that it asks for. */
export async function withPreparation<T>(work: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof Unprepared)) throw error;
      await prepare(error).catch((cause: unknown) => {
        // Whatever became of a step, the caller's own writes were not applied.
        if (!(cause instanceof QuorateError) || cause.outcome === "not-applied") throw cause;
        throw new QuorateError(cause.code, "not-applied", cause.message, cause.detail, null, cause);
      });
    }
  }
}

async function prepare({ tenant, index, isForQuery }: Unprepared): Promise<void> {
  await migrateRecords(tenant);
  if (index === null) return;
  await fillIndex(tenant, index);
  if (isForQuery) await checkUniqueness(tenant, index);
}

export async function buildAll(tenant: Tenant): Promise<void> {
  await migrateRecords(tenant);
  for (const index of demandsOf(tenant.table).indexes) {
    await fillIndex(tenant, index);
    await checkUniqueness(tenant, index);
  }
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
  await runSteps(tenant, async (records, store, limit) => {
    const [stored, layout] = [await records.layout(), await records.layoutForWrite()];
    if (layout.head!.isMigrated) return true;
    if (layout !== stored) return records.writeLayout(store, layout).then(() => false);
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
  await dropIndexes(tenant, () => false);
}

/** Writers keep up the index from its first step on, so each record that a later step has passed stays right. */
function fillIndex(tenant: Tenant, wanted: IndexShape): Promise<void> {
  return runSteps(tenant, async (records, store, limit) => {
    const layout = await records.layoutForWrite();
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
  const { stored, shown } = readRecord(tenant, key, value, !demandsOf(tenant.table).isBasic);
  const lacksDefault = (field: string): boolean =>
    fieldOf(stored, field) === undefined && fieldOf(shown, field) !== undefined;
  const isRewritten = index.fields.some(lacksDefault);
  if (isRewritten) records.change(key, () => encodeChecked(tenant, key, shown));
  try {
    return withPlace(tenant, key, () => entryKeyOf(index, key, isRewritten ? shown : stored));
  } catch (error) {
    const { code, outcome, message, detail } = error as QuorateError;
    throw new QuorateError(code, outcome, `${message} Correct the record, or drop the index.`, detail);
  }
}

/** A filled index lets no new duplicate in, so the scan needs no transaction. */
async function checkUniqueness(tenant: Tenant, wanted: IndexShape): Promise<void> {
  if (wanted.kind !== "unique") return;
  const found = await readLayout(tenant, readerOf(tenant));
  const index = found === null ? undefined : findIndex(found, wanted);
  if (index?.state !== "filled") return;
  for await (const [one, other] of findDuplicates(tenant, index))
    throw tableError(tenant, one, `${describeDuplicate(index, other)}. Change or delete one of them`, "REFUSED");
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

/** Returns true if no key with the prefix is left. */
async function deleteFirst(store: KeyspaceInTransaction, prefix: string): Promise<boolean> {
  const { next } = await store.range({ prefix }, { limit: STEP_KEYS, keysOnly: true });
  store.deleteRange(next === "" ? { prefix } : { from: prefix, end: `${next}\0` });
  return next === "";
}

/** Has the key of the last record that the build of an index has passed. */
function progressKeyOf({ id }: StoredIndex): string {
  return `built/${id}`;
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
