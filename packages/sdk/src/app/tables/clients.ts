/** The clients of tables. A table is stored in the tenants of a keyspace, so it needs no deploy. */
import { checksNothing } from "@quorate/app";
import { argument, QuorateError } from "@quorate/base";
import { isKeptUp, NO_VALUE, type RecordCommand, type Row, type Tenants } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions } from "@quorate/machine";
import { tenantPrefix } from "@quorate/ranges";
import type { TransactionRun } from "../../transactions/transact.ts";
import { countRecords, findBuilt, readPage } from "./read-selection.ts";
import { checkChanges, checkRecord, keyOf } from "./record-values.ts";
import {
  checkPageOptions,
  selectAll,
  selectByField,
  selectByName,
  type Selection,
  toOtherType,
  withOtherType,
} from "./selection.ts";
import { demandsOf, haveSameFields, readerOf, tableError, type Tenant } from "./tenant.ts";
import { TenantRecords } from "./tenant-records.ts";
import { buildAll, deleteTenant, dropIndexes, withPreparation } from "./tenant-upkeep.ts";
import type { LiveTableQuery, Table, TableHandle, TablePageOptions } from "./types.ts";
import { watchPage } from "./watch-page.ts";

type Named = Readonly<Record<string, unknown>>;
type Handle<Done> = TableHandle<Row, unknown, string, Done, Named>;
type Write = Pick<RecordCommand, "action" | "value"> & { readonly recordKey: string };

/** How a handle reaches its records: within a transaction, or outside of any. */
interface Access<Done> {
  read<T>(selection: Selection | null, run: (records: TenantRecords) => Promise<T>): Promise<T>;
  /** `command` is null if the nodes cannot do it alone. */
  write(command: Write | null, run: (records: TenantRecords) => void): Done;
  nextNumber(): Promise<number>;
  watch(selection: Selection, options: Parameters<LiveTableQuery<Row>["watch"]>[0] & {}): AsyncIterable<unknown>;
}

const ITERATED_PAGE = 200;
const OPTIONS = { options: argument.options(CALL_OPTIONS) };
const DROP_ARGUMENTS = { index: argument.anyOf(argument.text(), argument.listOf(argument.text(), 1, 4)), ...OPTIONS };

export function tableClient(
  base: Omit<Tenant, "keyspace" | "options">,
  tenants: Tenants,
): Table<Row, unknown, string, Named> {
  const tenantOf = (method: string, name: string, options: CallOptions): Tenant => {
    argument.checkArguments(method, OPTIONS, [options]);
    return { ...base, keyspace: tenants.at(name), options };
  };
  const forEachTenant = async (options: CallOptions, work: (tenant: Tenant) => Promise<void>): Promise<void> => {
    for await (const name of tenants.list(options)) await work({ ...base, keyspace: tenants.at(name), options });
  };
  return {
    at: (name, options = {}) => directHandle(tenantOf("table.at", name, options)),
    tenants: (options) => tenants.list(options),
    deleteTenant: async (name, options = {}) => deleteTenant(tenantOf("table.deleteTenant", name, options)),
    async buildIndexes(options = {}) {
      argument.checkArguments("table.buildIndexes", OPTIONS, [options]);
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
      if (kept?.kind === "plain") fail("remove the index from the definition before you drop it");
      const named = new Set<string>();
      let isKnown = false;
      await forEachTenant(options, async (tenant) => {
        // An index that has got a name, or has become unique, leaves its predecessor.
        const stored = await dropIndexes(tenant, (each) => haveSameFields(each, given) && each.kind !== kept?.kind);
        isKnown ||= stored.some((each) => haveSameFields(each, given));
        for (const each of stored) if (each.kind !== "plain" && isKeptUp(each)) named.add(JSON.stringify(each.fields));
      });
      if (!isKnown && named.size > 0)
        fail(
          `no index has the fields ${JSON.stringify(given.fields)}. Those with names have: ${[...named].join(", ")}`,
        );
    },
  };
}

function directHandle(tenant: Tenant): Handle<Promise<void>> {
  const { table, keyspace, sender, transact, options } = tenant;
  const inTransaction = <T>(run: (records: TenantRecords) => T | Promise<T>): Promise<T> =>
    withPreparation(() => transact((tx) => run(bufferOf(tenant, tx)), options));
  const access: Access<Promise<void>> = {
    read: (selection, run) => readDirectly(tenant, selection, run),
    async write(write, run) {
      if (write !== null) {
        const [prefix, { unique, migration }] = [tenantPrefix(keyspace.name, keyspace.tenant), demandsOf(table)];
        const { recordKey, action, value } = write;
        const command = {
          kind: "record",
          key: prefix + recordKey,
          action,
          value,
          keyField: table.key,
          migration,
          unique,
        } as const;
        if (await sender.write(prefix, command, options)) return;
      }
      await inTransaction(run);
    },
    nextNumber: () => inTransaction((records) => records.nextNumber()),
    watch: (selection, { signal, ...page }) =>
      watchPage(
        keyspace,
        (own) => readDirectly({ ...tenant, options: own }, selection, (records) => readPage(records, selection, page)),
        options,
        signal,
      ),
  };
  const { put, insert, update, delete: remove, ...reads } = createHandle(tenant, access);
  // Bad arguments reject, too.
  return {
    ...reads,
    put: async (record) => put(record),
    insert: async (record) => insert(record),
    update: async (key, changes) => update(key, changes),
    delete: async (key) => remove(key),
  };
}

function readDirectly<T>(
  tenant: Tenant,
  selection: Selection | null,
  run: (records: TenantRecords) => Promise<T>,
): Promise<T> {
  const reader = readerOf(tenant);
  if (selection === null || selection.index === null) return run(new TenantRecords(tenant, reader));
  return withPreparation(async () => {
    for (;;) {
      const records = new TenantRecords(tenant, reader);
      const result = await run(records);
      // Somebody may have begun to drop the index during the read.
      const [used, present] = [
        await findBuilt(records, selection),
        await findBuilt(new TenantRecords(tenant, reader), selection),
      ];
      if (JSON.stringify(used) === JSON.stringify(present)) return result;
    }
  });
}

export function deferredTable(tenant: Tenant, run: TransactionRun): Handle<void> {
  const records = bufferOf(tenant, run);
  const use = (): TenantRecords => (run.noteUse(), records);
  return createHandle(tenant, {
    read: (_, work) => work(use()),
    write: (_, work) => work(use()),
    nextNumber: async () => use().nextNumber(),
    watch() {
      throw tableError(tenant, "", "a transaction cannot watch");
    },
  });
}

function bufferOf(tenant: Tenant, run: TransactionRun): TenantRecords {
  const { keyspace, table } = tenant;
  const records = run.buffer(
    `${keyspace.name}/${keyspace.tenant}`,
    () => new TenantRecords(tenant, run.in(keyspace)),
    (buffered, last) => buffered.flush(last.in(keyspace)),
  );
  if (records.tenant.table !== table)
    throw tableError(tenant, "", "the transaction uses two definitions with this name");
  return records;
}

function createHandle<Done>(tenant: Tenant, access: Access<Done>): Handle<Done> {
  const page = async (method: string, selection: Selection, options: TablePageOptions = {}) => {
    checkPageOptions(tenant, selection, method, options);
    return (await access.read(selection, (records) => readPage(records, selection, options))).page;
  };
  const count = (selection: Selection): Promise<number> =>
    access.read(selection, (records) => countRecords(records, selection));
  /** Call it if nothing was found for these fixed values. A text from a URL finds no number. */
  const requireRightType = async (selection: Selection, values: readonly unknown[]): Promise<void> => {
    for (const [place, value] of values.entries()) {
      const other = withOtherType(selection, place, value);
      if (other === null || (await page("find", other, { limit: 1 })).records.length === 0) continue;
      const field = JSON.stringify(selection.index!.fields[place]);
      const what = `no record has ${JSON.stringify(value)} in ${field}, but some have the ${typeof toOtherType(value)}`;
      throw tableError(tenant, "", `${what} ${JSON.stringify(toOtherType(value))}`);
    }
  };
  const queryOf = (selection: Selection, values: readonly unknown[] = []): LiveTableQuery<Row> => ({
    async page(options) {
      const found = await page("page", selection, options);
      if (found.records.length === 0 && !options?.after) await requireRightType(selection, values);
      return found;
    },
    count: async () => (await count(selection)) || requireRightType(selection, values).then(() => 0),
    async *[Symbol.asyncIterator]() {
      for (let after: string | undefined; after !== "";) {
        const { records, next } = await queryOf(selection, values).page({ after, limit: ITERATED_PAGE });
        yield* records;
        after = next;
      }
    },
    watch(options = {}) {
      checkPageOptions(tenant, selection, "watch", options);
      return access.watch(selection, options) as never;
    },
  });
  const write = (action: "put" | "insert", record: Row): Done => {
    const checked = checkRecord(tenant, record);
    const needsOld = action === "put" && checked.given !== null;
    const command = needsOld ? null : { action, recordKey: checked.recordKey, value: checked.bytes };
    return access.write(command, (records) => records[action](checked));
  };
  return {
    get: async (key) => access.read(null, (records) => records.get(key)),
    async getMany(keys) {
      if (!Array.isArray(keys)) throw tableError(tenant, "", "getMany needs an array of keys");
      return access.read(null, (records) => Promise.all(keys.map((key) => records.get(key))));
    },
    query(name, where) {
      const selection = selectByName(tenant, name, where);
      const values = selection.fixed.map((_, place) => (where as Row)[selection.index!.fields[place]!]);
      return queryOf(selection, values) as never;
    },
    all: (bounds) => queryOf(selectAll(tenant, bounds)) as never,
    list: (options) => page("list", selectAll(tenant), options),
    find: async (field, value, options) => queryOf(selectByField(tenant, field, value), [value]).page(options),
    count: async (field, value) => queryOf(selectByField(tenant, field, value), [value]).count(),
    insert: (record) => write("insert", record),
    put: (record) => write("put", record),
    update(key, changes) {
      const recordKey = keyOf(tenant, key);
      const value = checkChanges(tenant, recordKey, changes);
      const command = checksNothing(tenant.table.record) ? ({ action: "update", recordKey, value } as const) : null;
      return access.write(command, (records) => records.update(recordKey, value));
    },
    delete(key) {
      const recordKey = keyOf(tenant, key);
      return access.write({ action: "delete", recordKey, value: NO_VALUE }, (records) =>
        records.change(recordKey, () => null),
      );
    },
    nextNumber: () => access.nextNumber(),
  };
}
