/** Adds indexes to a tenant and removes them, in small transactions that any client can continue. */
import { encodeCbor, Knob, QuorateError } from "@quorate/base";
import type { Keyspace, KeyspaceInTransaction } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Transact } from "../transactions/transact.ts";
import {
  type AnyTable,
  entriesOf,
  entryKeyOf,
  findIndex,
  INDEXES_KEY,
  indexesOf,
  progressKeyOf,
  RECORDS,
  type Row,
  type StoredIndex,
} from "./table-layout.ts";
import { rowOf } from "./tenant-records.ts";

const BUILD_RECORDS = new Knob("tables.buildRecords", 200);
const DROP_ENTRIES = 1_000;

export interface Tenant {
  readonly table: AnyTable;
  readonly keyspace: Keyspace;
  readonly transact: Transact;
  readonly options: CallOptions;
}

export async function buildIndex(
  { table, keyspace, transact, options }: Tenant,
  fields: readonly string[],
): Promise<void> {
  for (let isBuilt = false; !isBuilt;)
    isBuilt = await transact((tx) => buildStep(table, tx.in(keyspace), fields), options);
}

/** Writers keep up the index from its first step on, so each record that a later step has passed stays right. */
async function buildStep(table: AnyTable, store: KeyspaceInTransaction, fields: readonly string[]): Promise<boolean> {
  const indexes = indexesOf(await store.get(INDEXES_KEY));
  if (indexes === null) return true;
  const index = findIndex(indexes, fields);
  if (index === undefined) {
    store.put(INDEXES_KEY, encodeCbor([...indexes, { id: indexes.length + 1, fields, state: "building" }]));
    return false;
  }
  if (index.state === "built") return true;
  // The progress has a key of its own, because each change of the list makes all writers start again.
  const after = (await store.get(progressKeyOf(index)))?.text ?? "";
  const { entries, next } = await store.range({ prefix: RECORDS }, { after, limit: BUILD_RECORDS.value });
  for (const { key, value } of entries) {
    const entry = entryOfStored(table, index, key, rowOf(value)!);
    if (entry !== null) store.put(entry, key);
  }
  if (next === "") setState(store, indexes, index, "built");
  else store.put(progressKeyOf(index), next);
  return next === "";
}

function entryOfStored(table: AnyTable, index: StoredIndex, key: string, row: Row): string | null {
  try {
    return entryKeyOf(table, index, key, row);
  } catch (error) {
    const { code, outcome, message, detail } = error as QuorateError;
    const record = JSON.stringify(row[table.key]);
    throw new QuorateError(code, outcome, `Correct the record ${record}, or drop the index. ${message}`, detail);
  }
}

export async function dropIndex({ keyspace, transact, options }: Tenant, fields: readonly string[]): Promise<void> {
  const change = (state: StoredIndex["state"], find: (all: readonly StoredIndex[]) => StoredIndex | undefined) =>
    transact(async (tx) => {
      const indexes = indexesOf(await tx.in(keyspace).get(INDEXES_KEY)) ?? [];
      const index = find(indexes);
      if (index !== undefined) setState(tx.in(keyspace), indexes, index, state);
      return indexes.filter((each) => each === index || each.state === "dropping");
    }, options);
  // These include any that an interrupted call has left.
  for (const index of await change("dropping", (all) => findIndex(all, fields))) {
    const range = { prefix: entriesOf(index) };
    for (let more = true; more;) ({ more } = await keyspace.deleteRange(range, { ...options, limit: DROP_ENTRIES }));
    await change("dropped", (all) => all.find(({ id }) => id === index.id));
  }
}

function setState(
  store: KeyspaceInTransaction,
  indexes: readonly StoredIndex[],
  index: StoredIndex,
  state: StoredIndex["state"],
): void {
  store.put(INDEXES_KEY, encodeCbor(indexes.map((each) => (each === index ? { ...each, state } : each))));
  store.delete(progressKeyOf(index));
}
