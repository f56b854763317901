/** The clients of tables. A table is stored in the tenants of a keyspace, so it needs no deploy. */
import { checksNothing } from "@quorate/app";
import {
  argument,
  asWrite,
  idempotencyKeyIn,
  isRefusedAsTooLarge,
  QuorateError,
  refuseIdempotencyKey,
} from "@quorate/base";
import { isKeptUp, namePlace, NO_VALUE, type RecordCommand, type Row, type Tenants } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions, callOptionsOf } from "@quorate/machine";
import { tenantPrefix } from "@quorate/ranges";
import type { TransactionRun } from "../../transactions/transact.ts";
import { type Numbering, type Numberings, placeOf, SKIPPING } from "./numbers.ts";
import { countDirectly, readPageDirectly } from "./read-directly.ts";
import { type Counted, countRecords, type ReadPage, readPage, showPage } from "./read-selection.ts";
import { checkChanges, checkRecord, keyOf } from "./record-values.ts";
import {
  checkPageOptions,
  selectAll,
  selectByField,
  selectByName,
  selectByValues,
  type Selection,
  selectList,
} from "./selection.ts";
import { BeingCreated, demandsOf, goalOf, haveSameFields, readerOf, tableError, type Tenant } from "./tenant.ts";
import { TenantRecords } from "./tenant-records.ts";
import { buildAll, deleteTenant, dropIndexes, withPreparation } from "./tenant-upkeep.ts";
import type { LiveTableQuery, Table, TableHandle, TablePageOptions } from "./types.ts";
import { watchPage } from "./watch-page.ts";
import { checkPageTypes, explainEmpty } from "./wrong-types.ts";

type Named = Readonly<Record<string, unknown>>;
type Handle<Done> = TableHandle<Row, unknown, string, Done, Named>;
type Write = Pick<RecordCommand, "action" | "value">;

/** How a handle reaches its records: within a transaction, or outside of any. */
interface Access<Done> {
  read<T>(run: (records: TenantRecords) => Promise<T>): Promise<T>;
  page(selection: Selection, options: TablePageOptions): Promise<ReadPage>;
  count(selection: Selection): Promise<Counted>;
  /** `command` is null if the nodes cannot do it alone. */
  write(recordKey: string, command: Write | null, run: (records: TenantRecords) => void): Done;
  nextNumber(): Promise<number>;
  watch(selection: Selection, options: Parameters<LiveTableQuery<Row>["watch"]>[0] & {}): AsyncIterable<unknown>;
}

const ITERATED_PAGE = 200;
const STILL_DEFINED = "remove the index from the definition before you drop it";
const OPTIONS = { options: argument.options(CALL_OPTIONS) };
const DROP_ARGUMENTS = {
  index: argument.anyOf(argument.text(), argument.listOf(argument.text(), 1, 4)),
  ...OPTIONS,
};

export function tableClient(
  base: Omit<Tenant, "keyspace" | "options">,
  tenants: Tenants,
): Table<Row, unknown, string, Named> {
  const tenantOf = (method: string, name: string, options: CallOptions): Tenant => {
    argument.checkArguments(method, OPTIONS, [options]);
    // A read may build an index, and those writes would refuse the key.
    const limits = idempotencyKeyIn(options) === undefined ? options : callOptionsOf(options);
    return { ...base, keyspace: tenants.at(name), options: limits };
  };
  const forEachTenant = async (options: CallOptions, work: (tenant: Tenant) => Promise<void>): Promise<void> => {
    for await (const name of tenants.list(options))
      await work({ ...base, keyspace: tenants.at(name), options: callOptionsOf(options) });
  };
  return {
    at: (name, options = {}) => directHandle(tenantOf("table.at", name, options), options),
    tenants: (options) => tenants.list(options),
    async deleteTenant(name, options = {}) {
      return deleteTenant(tenantOf("table.deleteTenant", name, options));
    },
    async buildIndexes(options = {}) {
      argument.checkArguments("table.buildIndexes", asWrite(OPTIONS), [options]);
      await forEachTenant(options, buildAll);
    },
    async dropIndex(index, options = {}) {
      argument.checkArguments("table.dropIndex", DROP_ARGUMENTS, [index, options]);
      const { table } = base;
      const given = { fields: [index].flat() };
      const kept = demandsOf(table).indexes.find((each) => haveSameFields(each, given));
      const fail = (what: string): never => {
        throw new QuorateError("BAD_OPTION", "not-applied", `table "${table.name}": ${what}.`, { table: table.name });
      };
      if (kept?.kind === "plain") fail(STILL_DEFINED);
      const named = new Set<string>();
      let isKnown = false;
      await forEachTenant(options, async (tenant) => {
        // An index that has got a name, or has become unique, leaves its predecessor.
        const stored = await dropIndexes(tenant, (each) => haveSameFields(each, given) && each.kind !== kept?.kind);
        isKnown ||= stored.some((each) => haveSameFields(each, given) && each.kind !== kept?.kind);
        for (const each of stored) if (each.kind !== "plain" && isKeptUp(each)) named.add(JSON.stringify(each.fields));
      });
      if (!isKnown && kept !== undefined) fail(STILL_DEFINED);
      if (!isKnown && named.size > 0)
        fail(
          `no index has the fields ${JSON.stringify(given.fields)}. Those with names have: ${[...named].join(", ")}`,
        );
    },
  };
}

function sendWrite(tenant: Tenant, recordKey: string, { action, value }: Write): ReturnType<Tenant["sender"]["write"]> {
  const { table, keyspace, sender, options } = tenant;
  const { unique, migration } = demandsOf(table);
  const prefix = tenantPrefix(keyspace.name, keyspace.tenant);
  const key = prefix + recordKey;
  return sender.write(prefix, { kind: "record", key, action, value, keyField: table.key, migration, unique }, options);
}

function directHandle(tenant: Tenant, atOptions: unknown): Handle<Promise<void>> {
  const { table, keyspace, preparations, transact, options } = tenant;
  // Nothing tells what becomes of a number that leaves its transaction, so it may become a key.
  const inTransaction = <T>(run: (records: TenantRecords) => T | Promise<T>): Promise<T> =>
    withPreparation(() => transact((tx) => run(bufferOf(tenant, tx, SKIPPING)), options));
  const access: Access<Promise<void>> = {
    read: (run) => withPreparation(() => run(new TenantRecords(tenant, readerOf(tenant)))),
    page: (selection, paging) => readPageDirectly(tenant, selection, paging),
    count: (selection) => countDirectly(tenant, selection),
    async write(recordKey, write, run) {
      const writeSlowly = (): Promise<void> =>
        inTransaction(run).catch((error: unknown) => {
          if (error instanceof QuorateError && (error.code === "TOO_LARGE" || isRefusedAsTooLarge(error)))
            error.message = `${namePlace(table.name, keyspace.tenant, recordKey)}: ${error.message}`;
          throw error;
        });
      if (write === null) return writeSlowly();
      const outcome = await sendWrite(tenant, recordKey, write);
      if (outcome === "written") return;
      if (outcome === "declined") return writeSlowly();
      // One write prepares the tenant, after which each of the others is a single command.
      const goal = goalOf(tenant, "first write");
      if (!preparations.isRunning(goal)) return preparations.share(goal, writeSlowly());
      await preparations.wait(goal, options);
      if ((await sendWrite(tenant, recordKey, write)) !== "written") await writeSlowly();
    },
    nextNumber: () => inTransaction((records) => records.nextNumber()),
    watch: (selection, { signal, ...page }) => watchPage(tenant, selection, page, signal),
  };
  const handle = createHandle(tenant, access, atOptions);
  const { put, insert, update, delete: remove } = handle;
  // Bad arguments reject, too. Each call of `at` comes here, and a copy of the handle would cost a fifth of a write.
  return Object.assign(handle, {
    put: async (...given: Parameters<typeof put>) => put(...given),
    insert: async (...given: Parameters<typeof insert>) => insert(...given),
    update: async (...given: Parameters<typeof update>) => update(...given),
    delete: async (...given: Parameters<typeof remove>) => remove(...given),
  });
}

export function deferredTable(
  tenant: Tenant,
  run: TransactionRun,
  numberings: Numberings,
  atOptions: unknown,
): Handle<void> {
  const records = bufferOf(tenant, run, numberings.get(placeOf(tenant)));
  const use = (): TenantRecords => (run.noteUse(), records);
  const access: Access<void> = {
    read: (work) => work(use()),
    page: (selection, paging) => readPage(records, selection, paging),
    count: (selection) => countRecords(records, selection),
    write: (_key, _command, work) => work(use()),
    nextNumber: async () => use().nextNumber(),
    watch() {
      throw tableError(tenant, "", "a transaction cannot watch");
    },
  };
  return createHandle(tenant, access, atOptions);
}

function bufferOf(tenant: Tenant, run: TransactionRun, numbering: Numbering | undefined): TenantRecords {
  const { keyspace, table } = tenant;
  const beforeCreation = (): void => {
    if (!tenant.preparations.admit(goalOf(tenant, "creation"), run.ended)) throw new BeingCreated(tenant);
  };
  const records = run.buffer(
    placeOf(tenant),
    () => new TenantRecords(tenant, run.in(keyspace), numbering),
    (buffered, last) => buffered.flush(last.in(keyspace), undefined, beforeCreation),
  );
  if (records.tenant.table !== table)
    throw tableError(tenant, "", "the transaction uses two definitions with this name");
  return records;
}

function createQuery(tenant: Tenant, access: Access<unknown>, selection: Selection): LiveTableQuery<Row> {
  const query: LiveTableQuery<Row> = {
    async page(options = {}) {
      checkPageOptions(tenant, selection, "page", options);
      return access.read(async (records) => {
        const page = await access.page(selection, options);
        await checkPageTypes(tenant, selection, options.after, page);
        return showPage(records, selection, page);
      });
    },
    async count(surplus?: unknown) {
      warnOfOptions("count", surplus);
      return access.read(async () => {
        const { count, neighbors } = await access.count(selection);
        if (count === 0) await explainEmpty(tenant, selection, neighbors);
        return count;
      });
    },
    async *[Symbol.asyncIterator]() {
      for (let after: string | undefined; after !== "";) {
        const { records, next } = await query.page({ after, limit: ITERATED_PAGE });
        yield* records;
        after = next;
      }
    },
    watch(options = {}) {
      checkPageOptions(tenant, selection, "watch", options);
      return access.watch(selection, options) as never;
    },
  };
  return query;
}

/** For a method that takes no options. `surplus` is the argument after its last one. */
export function warnOfOptions(method: string, surplus: unknown): void {
  if (surplus !== undefined) argument.checkArguments(`table.${method}`, {}, [surplus]);
}

async function readFirst(query: LiveTableQuery<Row>): Promise<Row | null> {
  for (let after: string | undefined; after !== "";) {
    const { records, next } = await query.page({ after, limit: 1 });
    if (records.length > 0) return records[0]!;
    after = next;
  }
  return null;
}

/** @param atOptions - the second argument of `at`. */
function createHandle<Done>(tenant: Tenant, access: Access<Done>, atOptions: unknown): Handle<Done> {
  const checkWriteOptions = (method: string, surplus: unknown): void => {
    refuseIdempotencyKey("table.at", atOptions);
    if (surplus !== undefined) refuseIdempotencyKey(`table.${method}`, surplus);
    warnOfOptions(method, surplus);
  };
  const queryOf = (selection: Selection): LiveTableQuery<Row> => createQuery(tenant, access, selection);
  const write = (action: "put" | "insert", record: Row, surplus: unknown): Done => {
    checkWriteOptions(action, surplus);
    const checked = checkRecord(tenant, record);
    const needsOld = action === "put" && checked.given !== null && !demandsOf(tenant.table).isBasic;
    const command = needsOld ? null : { action, value: checked.bytes };
    return access.write(checked.recordKey, command, (records) => records[action](checked));
  };
  return {
    async get(key, surplus?: unknown) {
      warnOfOptions("get", surplus);
      return access.read((records) => records.get(key));
    },
    async getMany(keys, surplus?: unknown) {
      warnOfOptions("getMany", surplus);
      if (!Array.isArray(keys)) throw tableError(tenant, "", "getMany needs an array of keys");
      return access.read((records) => Promise.all(keys.map((key) => records.get(key))));
    },
    async first(name, values, surplus?: unknown) {
      warnOfOptions("first", surplus);
      return readFirst(queryOf(selectByValues(tenant, name, values)));
    },
    query(name, where, surplus?: unknown) {
      warnOfOptions("query", surplus);
      return queryOf(selectByName(tenant, name, where)) as never;
    },
    all(bounds, surplus?: unknown) {
      warnOfOptions("all", surplus);
      return queryOf(selectAll(tenant, bounds)) as never;
    },
    list: (options) => queryOf(selectList(tenant)).page(options),
    find: async (field, value, options) => queryOf(selectByField(tenant, field, value)).page(options),
    async count(field, value, surplus?: unknown) {
      warnOfOptions("count", surplus);
      return queryOf(selectByField(tenant, field, value)).count();
    },
    insert: (record, surplus?: unknown) => write("insert", record, surplus),
    put: (record, surplus?: unknown) => write("put", record, surplus),
    update(key, changes, surplus?: unknown) {
      checkWriteOptions("update", surplus);
      const recordKey = keyOf(tenant, key);
      const value = checkChanges(tenant, recordKey, changes);
      const command = checksNothing(tenant.table.record) ? ({ action: "update", value } as const) : null;
      return access.write(recordKey, command, (records) => records.update(recordKey, value));
    },
    delete(key, surplus?: unknown) {
      if (idempotencyKeyIn(atOptions) !== undefined) argument.checkArguments("table.at", OPTIONS, [atOptions]);
      warnOfOptions("delete", surplus);
      const recordKey = keyOf(tenant, key);
      return access.write(recordKey, { action: "delete", value: NO_VALUE }, (records) => records.delete(recordKey));
    },
    async nextNumber(surplus?: unknown) {
      checkWriteOptions("nextNumber", surplus);
      return access.nextNumber();
    },
  };
}
