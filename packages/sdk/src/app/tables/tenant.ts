/** One tenant as a definition sees it, and the errors about it. */
import type { TableDefinition } from "@quorate/app";
import { type Code, Knob, QuorateError, type Reason } from "@quorate/base";
import {
  BadField,
  decodeLayout,
  type IndexShape,
  isKeptUp,
  keyOfRecord,
  type Keyspace,
  type KeyspaceInTransaction,
  type Layout,
  LAYOUT_KEY,
  namePlace,
  PROBE_KEY,
  type RecordSender,
  type StoredIndex,
} from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Transact, TransactionRun } from "../../transactions/transact.ts";
import type { Preparations } from "./preparations.ts";

export type AnyTable = TableDefinition<unknown, unknown, unknown>;
export type Reader = Pick<KeyspaceInTransaction, "get" | "range" | "count">;

/** Enough to read a tenant, and to name it. */
export interface Place {
  readonly table: AnyTable;
  readonly keyspace: Keyspace;
  readonly transact: <T>(run: (tx: Pick<TransactionRun, "in">) => Promise<T>, options: CallOptions) => Promise<T>;
  readonly options: CallOptions;
}

export interface Tenant extends Place {
  readonly transact: Transact;
  readonly sender: RecordSender;
  readonly preparations: Preparations;
}

/** What a definition asks of its tenants. */
export interface Demands {
  readonly indexes: readonly IndexShape[];
  readonly unique: readonly (readonly string[])[];
  /** The indexed fields whose names may be meant as paths. See `requireTopLevel`. */
  readonly dotted: readonly string[];
  readonly migrations: readonly string[];
  /** The last of them, or an empty text. */
  readonly migration: string;
}

/** Clients read the layout as a range, because replicas may block a commit that has read it as one key (table rule 4). */
export const LAYOUT_RANGE: { readonly from: string; readonly end: string } = { from: LAYOUT_KEY, end: PROBE_KEY };
const STEP_KEYS = new Knob("tables.stepKeys", 1_000);
const demands = new WeakMap<AnyTable, Demands>();

export function demandsOf(table: AnyTable): Demands {
  if (!demands.has(table)) {
    const indexes = table.indexes.map((fields, place): IndexShape => {
      const named = table.named?.[place];
      return { fields, kind: named === undefined ? "plain" : named.isUnique ? "unique" : "named" };
    });
    const unique = indexes.filter(({ kind }) => kind === "unique").map(({ fields }) => fields);
    const migrations = Object.keys(table.migrations ?? {});
    const dotted = ("isFromLayout" in table ? [] : table.indexes.flat()).filter((field) => field.includes("."));
    demands.set(table, { indexes, unique, dotted, migrations, migration: migrations.at(-1) ?? "" });
  }
  return demands.get(table)!;
}

/** Names a preparation, which the calls of equal definitions share. */
export function goalOf({ table, keyspace }: Place, ...work: readonly unknown[]): string {
  return JSON.stringify([table.name, keyspace.tenant, table.key, demandsOf(table), ...work]);
}

export function haveSameFields(one: Pick<IndexShape, "fields">, other: Pick<IndexShape, "fields">): boolean {
  return JSON.stringify(one.fields) === JSON.stringify(other.fields);
}

export function findIndex({ indexes }: Layout, wanted: IndexShape): StoredIndex | undefined {
  return indexes.find((index) => isKeptUp(index) && index.kind === wanted.kind && haveSameFields(index, wanted));
}

export function readerOf({ keyspace, options }: Place): Reader {
  return {
    get: (key) => keyspace.get(key, options),
    range: (range, pageOptions) => keyspace.range(range, { ...options, ...pageOptions }),
    count: (range) => keyspace.count(range, options),
  };
}

/** Returns null for a tenant without records. */
export async function readLayout(tenant: Place, reader: Reader): Promise<Layout | null> {
  const entry = (await reader.range(LAYOUT_RANGE)).entries.find(({ key }) => key === LAYOUT_KEY);
  const layout = entry === undefined ? null : decodeLayout(entry.value);
  if (entry === undefined || layout !== null) return layout;
  const what = "what is stored cannot be read: its list of indexes was overwritten. Run: quorate table repair";
  throw tableError(tenant, "", what, "REFUSED", "bad-record");
}

/** Returns true if no key with the prefix is left. */
export async function deleteFirst(store: KeyspaceInTransaction, prefix: string): Promise<boolean> {
  const { next } = await store.range({ prefix }, { limit: STEP_KEYS.value, keysOnly: true });
  store.deleteRange(next === "" ? { prefix } : { from: prefix, end: `${next}\0` });
  return next === "";
}

/** @param recordKey - empty unless it is about one record. */
export function tableError(
  { table, keyspace: { tenant } }: Place,
  recordKey: string,
  what: string,
  code: Code = "BAD_OPTION",
  reason: Reason | null = null,
): QuorateError {
  const detail = { table: table.name, tenant, ...(recordKey === "" ? {} : { key: keyOfRecord(recordKey) }) };
  const message = `${namePlace(table.name, tenant, recordKey)}: ${what}.`;
  return new QuorateError(code, message, { outcome: "not-applied", detail, reason });
}

/** Runs `encode`, and gives a `BadField` its place. */
export function withPlace<T>(tenant: Place, recordKey: string, encode: () => T): T {
  try {
    return encode();
  } catch (error) {
    throw error instanceof BadField ? tableError(tenant, recordKey, error.message) : error;
  }
}

/** Says that a tenant needs work that is too long for the present transaction. */
export class Unprepared extends QuorateError {
  readonly tenant: Tenant;
  /** Null if the records must be migrated. */
  readonly index: IndexShape | null;
  /** Whether the index must also be free of duplicates. */
  readonly isForQuery: boolean;
  /** The keys of the records that the caller wants to write. */
  readonly written: readonly string[];

  constructor(tenant: Tenant, index: IndexShape | null, isForQuery: boolean, written: readonly string[] = []) {
    const what =
      index === null ? "its records are not migrated" : `the index of "${index.fields.join(", ")}" is not built`;
    const { message, detail } = tableError(
      tenant,
      "",
      `${what} yet. Let this error end the function of the transaction`,
    );
    super("NOT_ACTIVE", message, { outcome: "not-applied", detail: { ...detail, unbuilt: index?.fields[0] ?? "" } });
    Object.defineProperty(this, "tenant", { enumerable: false });
    this.tenant = tenant;
    this.index = index;
    this.isForQuery = isForQuery;
    this.written = written;
  }
}

/** Ends a run of a transaction while another one of this connection creates the tenant. No caller sees it. */
export class BeingCreated extends Unprepared {
  constructor(tenant: Tenant) {
    super(tenant, null, false);
  }
}
