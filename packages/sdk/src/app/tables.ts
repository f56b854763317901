/** The clients of tables. A table is client code on the tenants of a keyspace, so it needs no deploy. */
import { argument, QuorateError } from "@quorate/base";
import type { Keyspace, Tenants } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions } from "@quorate/machine";
import type { Transact, TransactionRun } from "../transactions/transact.ts";
import { buildIndex, dropIndex, type Tenant } from "./table-indexes.ts";
import { type AnyTable, type Row, tableError } from "./table-layout.ts";
import type { Table, TableHandle } from "./table-types.ts";
import { type Reader, TenantRecords } from "./tenant-records.ts";

type Handle<Done> = TableHandle<Row, unknown, string, Done>;

const OPTIONS = { options: argument.options(CALL_OPTIONS) };
const DROP_ARGUMENTS = { index: argument.anyOf(argument.text(), argument.listOf(argument.text(), 2, 2)), ...OPTIONS };

export function tableClient(table: AnyTable, tenants: Tenants, transact: Transact): Table<Row, unknown, string> {
  const forEachTenant = async (options: CallOptions, work: (tenant: Tenant) => Promise<unknown>): Promise<void> => {
    for await (const name of tenants.list(options))
      await work({ table, keyspace: tenants.at(name), transact, options });
  };
  return {
    at(tenant, options = {}) {
      argument.checkArguments("table.at", OPTIONS, [options]);
      return tenantClient({ table, keyspace: tenants.at(tenant), transact, options });
    },
    tenants: (options) => tenants.list(options),
    async buildIndexes(options = {}) {
      argument.checkArguments("table.buildIndexes", OPTIONS, [options]);
      await forEachTenant(options, async (tenant) => {
        for (const fields of table.indexes) await buildIndex(tenant, fields);
      });
    },
    async dropIndex(index, options = {}) {
      argument.checkArguments("table.dropIndex", DROP_ARGUMENTS, [index, options]);
      const fields = [index].flat();
      if (table.indexes.some((each) => JSON.stringify(each) === JSON.stringify(fields)))
        throw tableError(table, "remove the index from the definition before you drop it");
      await forEachTenant(options, (tenant) => dropIndex(tenant, fields));
    },
  };
}

function tenantClient(tenant: Tenant): Handle<Promise<void>> {
  const { table, keyspace, transact, options } = tenant;
  const reader: Reader = {
    get: (key) => keyspace.get(key, options),
    range: (range, pageOptions) => keyspace.range(range, { ...options, ...pageOptions }),
    count: (range) => keyspace.count(range, options),
  };
  const records = (): TenantRecords => new TenantRecords(table, reader);
  const write = <T>(run: (own: Handle<void>) => T | Promise<T>): Promise<T> =>
    transact((tx) => run(deferredTable(table, keyspace, tx)), options);
  const readIndex = async <T>(field: string, read: (from: TenantRecords) => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        const from = records();
        const result = await read(from);
        // Somebody may have begun to drop the index during the read.
        if ((await from.findBuilt(field))?.id === (await records().findBuilt(field))?.id) return result;
      } catch (error) {
        if (!(error instanceof QuorateError) || error.detail["unbuilt"] === undefined) throw error;
        await buildIndex(
          tenant,
          table.indexes.find(([first]) => first === field)!,
        );
      }
    }
  };
  return {
    get: (key) => records().get(key),
    getMany: (keys) => records().getMany(keys),
    list: (pageOptions) => records().list(pageOptions),
    find: (field, value, pageOptions) => readIndex(field, (from) => from.find(field, value, pageOptions)),
    count: (field, value) => readIndex(field, (from) => from.count(field, value)),
    put: (record) => write((own) => own.put(record)),
    delete: (key) => write((own) => own.delete(key)),
    nextNumber: () => write((own) => own.nextNumber()),
  };
}

export function deferredTable(table: AnyTable, keyspace: Keyspace, run: TransactionRun): Handle<void> {
  const records = run.buffer(
    `${keyspace.name}/${keyspace.tenant}`,
    () => new TenantRecords(table, run.in(keyspace)),
    (buffered, last) => buffered.flush(last.in(keyspace)),
  );
  if (records.table !== table) throw tableError(table, "the transaction uses two definitions with this name");
  const use = (): TenantRecords => (run.noteUse(), records);
  return {
    get: async (key) => use().get(key),
    getMany: async (keys) => use().getMany(keys),
    list: async (options) => use().list(options),
    find: async (field, value, options) => use().find(field, value, options),
    count: async (field, value) => use().count(field, value),
    put: (record) => use().put(record),
    delete: (key) => use().delete(key),
    nextNumber: async () => use().nextNumber(),
  };
}
