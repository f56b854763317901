/** The clients of tables. A table is stored in the tenants of a keyspace, so it needs no deploy. */
import { checksNothing } from "@quorate/app";
import { argument, QuorateError, refuseIdempotencyKey } from "@quorate/base";
import { isKeptUp, namePlace, NO_VALUE, type RecordCommand, type Row, type Tenants } from "@quorate/kv";
import { CALL_OPTIONS, type CallOptions } from "@quorate/machine";
import { tenantPrefix } from "@quorate/ranges";
import type { TransactionRun } from "../../transactions/transact.ts";
import { type Numbering, type Numberings, placeOf, SKIPPING } from "./numbers.ts";
import { countDirectly, readPageDirectly } from "./read-directly.ts";
import { type Counted, countRecords, type ReadPage, readPage, showPage } from "./read-selection.ts";
import { checkChanges, checkRecord, keyOf } from "./record-values.ts";
import {
  checkCursorForm,
  selectAll,
  selectByField,
  selectByKeys,
  selectByName,
  selectFirst,
  type Selection,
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
const OPTIONS = argument.options(CALL_OPTIONS);
const PAGE_RULES = { after: argument.text(), limit: argument.wholeNumber(1, 1_000), descending: argument.flag };
const PAGE_OPTIONS = argument.options(PAGE_RULES);
/** The methods check these values themselves, so that their errors name the table and the tenant. */
const VALUE = argument.anything;
const SIGNATURES = {
  at: { tenant: VALUE, options: OPTIONS },
  tenants: { options: OPTIONS },
  deleteTenant: { tenant: VALUE, options: OPTIONS },
  buildIndexes: { options: OPTIONS },
  dropIndex: { index: argument.anyOf(argument.text(), argument.listOf(argument.text(), 1, 4)), options: OPTIONS },
  get: { key: VALUE },
  getMany: { keys: VALUE },
  first: { index: VALUE, values: VALUE },
  query: { index: VALUE, where: VALUE },
  all: { keys: VALUE },
  list: { options: PAGE_OPTIONS },
  find: { field: VALUE, value: VALUE, options: PAGE_OPTIONS },
  count: { field: VALUE, value: VALUE },
  insert: { record: VALUE },
  put: { record: VALUE },
  update: { key: VALUE, changes: VALUE },
  delete: { key: VALUE },
  nextNumber: {},
  "query.page": { options: PAGE_OPTIONS },
  "query.count": {},
  "query.watch": { options: argument.options({ ...PAGE_RULES, signal: argument.abortSignal }) },
};

function check(method: keyof typeof SIGNATURES, values: ArrayLike<unknown>): void {
  argument.checkArguments(`table.${method}`, SIGNATURES[method], values);
}

/** @param options - where a caller would put an idempotency key, which gets an error with its own advice. */
function checkWrite(method: keyof typeof SIGNATURES, values: ArrayLike<unknown>, options: unknown): void {
  if (options !== undefined) refuseIdempotencyKey(`table.${method}`, options);
  check(method, values);
}

export function tableClient(
  base: Omit<Tenant, "keyspace" | "options">,
  tenants: Tenants,
): Table<Row, unknown, string, Named> {
  const tenantOf = (name: string, options: CallOptions): Tenant => ({ ...base, keyspace: tenants.at(name), options });
  const forEachTenant = async (options: CallOptions, work: (tenant: Tenant) => Promise<void>): Promise<void> => {
    for await (const name of tenants.list(options)) await work(tenantOf(name, options));
  };
  return {
    at(name, options = {}) {
      checkWrite("at", arguments, options);
      return directHandle(tenantOf(name, options));
    },
    tenants(options) {
      check("tenants", arguments);
      return tenants.list(options);
    },
    async deleteTenant(name, options = {}) {
      checkWrite("deleteTenant", arguments, options);
      return deleteTenant(tenantOf(name, options));
    },
    async buildIndexes(options = {}) {
      checkWrite("buildIndexes", arguments, options);
      await forEachTenant(options, buildAll);
    },
    async dropIndex(index, options = {}) {
      checkWrite("dropIndex", arguments, options);
      const { table } = base;
      const given = { fields: [index].flat() };
      const kept = demandsOf(table).indexes.find((each) => haveSameFields(each, given));
      const fail = (what: string): never => {
        throw new QuorateError("BAD_OPTION", `table "${table.name}": ${what}.`, {
          outcome: "not-applied",
          detail: { table: table.name },
        });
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

function directHandle(tenant: Tenant): Handle<Promise<void>> {
  const { table, keyspace, preparations, transact, options } = tenant;
  // A number that is taken outside of a transaction may get lost, so it may have gaps anyway. It may become a key.
  const inTransaction = <T>(run: (records: TenantRecords) => T | Promise<T>): Promise<T> =>
    withPreparation(() => transact((tx) => run(bufferOf(tenant, tx, SKIPPING)), options));
  const access: Access<Promise<void>> = {
    read: (run) => withPreparation(() => run(new TenantRecords(tenant, readerOf(tenant)))),
    page: (selection, paging) => readPageDirectly(tenant, selection, paging),
    count: (selection) => countDirectly(tenant, selection),
    async write(recordKey, write, run) {
      const writeSlowly = (): Promise<void> =>
        inTransaction(run).catch((error: unknown) => {
          if (error instanceof QuorateError && (error.code === "TOO_LARGE" || error.innerReason === "part-too-large"))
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
      await preparations.outlast(goal, options);
      if ((await sendWrite(tenant, recordKey, write)) !== "written") await writeSlowly();
    },
    nextNumber: () => inTransaction((records) => records.nextNumber()),
    watch: (selection, { signal, ...page }) => watchPage(tenant, selection, page, signal),
  };
  const handle = createHandle(tenant, access);
  const { put, insert, update, delete: remove } = handle;
  // Bad arguments reject, too. Each call of `at` comes here, and a copy of the handle would cost a fifth of a write.
  return Object.assign(handle, {
    put: async (...given: Parameters<typeof put>) => put(...given),
    insert: async (...given: Parameters<typeof insert>) => insert(...given),
    update: async (...given: Parameters<typeof update>) => update(...given),
    delete: async (...given: Parameters<typeof remove>) => remove(...given),
  });
}

export function deferredTable(tenant: Tenant, run: TransactionRun, numberings: Numberings): Handle<void> {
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
  return createHandle(tenant, access);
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
      check("query.page", arguments);
      checkCursorForm(tenant, selection, options.after);
      return access.read(async (records) => {
        const page = await access.page(selection, options);
        await checkPageTypes(tenant, selection, options.after, page);
        return showPage(records, page);
      });
    },
    async count() {
      check("query.count", arguments);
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
      check("query.watch", arguments);
      checkCursorForm(tenant, selection, options.after);
      return access.watch(selection, options) as never;
    },
  };
  return query;
}

async function readFirst(query: LiveTableQuery<Row>): Promise<Row | null> {
  for (let after: string | undefined; after !== "";) {
    const { records, next } = await query.page({ after, limit: 1 });
    if (records.length > 0) return records[0]!;
    after = next;
  }
  return null;
}

function createHandle<Done>(tenant: Tenant, access: Access<Done>): Handle<Done> {
  const queryOf = (selection: Selection): LiveTableQuery<Row> => createQuery(tenant, access, selection);
  const write = (action: "put" | "insert", values: readonly unknown[]): Done => {
    checkWrite(action, values, values[1]);
    const checked = checkRecord(tenant, values[0]);
    const needsOld = action === "put" && checked.given !== null;
    const command = needsOld ? null : { action, value: checked.bytes };
    return access.write(checked.recordKey, command, (records) => records[action](checked));
  };
  return {
    async get(key) {
      check("get", arguments);
      return access.read((records) => records.get(key));
    },
    async getMany(keys) {
      check("getMany", arguments);
      if (!Array.isArray(keys)) throw tableError(tenant, "", "getMany needs an array of keys");
      return access.read((records) => Promise.all(keys.map((key) => records.get(key))));
    },
    async first(name, values) {
      check("first", arguments);
      return readFirst(queryOf(selectFirst(tenant, name, values)));
    },
    query(name, where) {
      check("query", arguments);
      // Only a condition that is left out selects all records. One that is undefined is refused.
      return queryOf(selectByName(tenant, name, arguments.length < 2 ? {} : where)) as never;
    },
    all(keys) {
      check("all", arguments);
      return queryOf(arguments.length === 0 ? selectAll() : selectByKeys(tenant, keys)) as never;
    },
    async list(options) {
      check("list", arguments);
      return queryOf(selectAll()).page(options);
    },
    async find(field, value, options) {
      check("find", arguments);
      return queryOf(selectByField(tenant, field, value)).page(options);
    },
    async count(field, value) {
      check("count", arguments);
      return queryOf(selectByField(tenant, field, value)).count();
    },
    insert: (...values) => write("insert", values),
    put: (...values) => write("put", values),
    update(key, changes) {
      checkWrite("update", arguments, arguments[2]);
      const recordKey = keyOf(tenant, key);
      const value = checkChanges(tenant, recordKey, changes);
      // A schema and `requireTopLevel` need the whole record.
      const needsOld = !checksNothing(tenant.table.record) || demandsOf(tenant.table).dotted.length > 0;
      const command = needsOld ? null : ({ action: "update", value } as const);
      return access.write(recordKey, command, (records) => records.update(recordKey, value));
    },
    delete(key) {
      checkWrite("delete", arguments, arguments[1]);
      const recordKey = keyOf(tenant, key);
      return access.write(recordKey, { action: "delete", value: NO_VALUE }, (records) => records.delete(recordKey));
    },
    async nextNumber() {
      checkWrite("nextNumber", arguments, arguments[0]);
      return access.nextNumber();
    },
  };
}
