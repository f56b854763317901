/**
 * The adapter for Drizzle's proxy driver.
 *
 * That driver sends the statements of all transactions through one callback, without saying which is whose. So the
 * adapter gives each transaction a session of its own.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { argument, isThenable, QuorateError } from "@quorate/base";
import type { SqliteDatabase, SqlInput, SqlRow, SqlRunResult, SqlTransactionOptions } from "../types.ts";
import { connectionOf, type OrmConnection, type OrmTransaction, parseQuery, type Query, runAll } from "./connection.ts";
import { SqliteError } from "./conversions.ts";
import { RawQueries } from "./drizzle-raw.ts";

/** The first argument of Drizzle's `drizzle`. */
export type DrizzleQuery = (sql: string, params: SqlInput[], method: string) => Promise<{ rows: unknown[] }>;
/** The second argument of Drizzle's `drizzle`. */
export type DrizzleBatch = (
  batch: { sql: string; params: SqlInput[]; method: string }[],
) => Promise<{ rows: unknown[] }[]>;

/** The internals of Drizzle that the adapter uses. */
interface Session {
  client: DrizzleQuery;
  run(query: unknown): Promise<unknown>;
  batch(items: readonly object[]): Promise<unknown>;
  transaction(work: (tx: unknown) => unknown, config?: { readonly behavior?: string }): Promise<unknown>;
  prepareQuery(...values: unknown[]): {
    client: DrizzleQuery;
    queryWithCache(...values: unknown[]): Promise<unknown>;
    readonly fields?: unknown;
    readonly customResultMapper?: unknown;
  };
  extractRawAllValueFromBatchResult(result: object): unknown;
  extractRawGetValueFromBatchResult(result: object): unknown;
}

/** As on a file, the ORM itself and its prepared queries join the transaction from whose function they are used. */
interface Scope {
  readonly tx: OrmTransaction;
  readonly outer: Scope | undefined;
  /** Whether its function still runs. Work that outlives the function belongs to the outer scope, or to none. */
  isOpen: boolean;
  /** Statements and savepoints of one scope run in turn, or a rollback would undo the work of a sibling. */
  idle: Promise<void>;
  /** The raw queries that nobody has awaited. As on a file, their errors fail the transaction. */
  readonly unawaited: Set<Promise<unknown>>;
}

const ARGUMENTS = {
  db: argument.anything,
  create: argument.callback,
  options: argument.options({ timeoutMs: argument.duration, retry: argument.flag }),
};
/** The rows of each result, as objects. */
const objectsOf = new WeakMap<object, SqlRow[]>();

/**
 * Returns the Drizzle database that `create` makes, with working transactions. Each takes the write lock, and runs its
 * function once.
 *
 * @example
 * ```ts
 * import { drizzle } from "drizzle-orm/sqlite-proxy";
 * import { connect } from "quorate";
 * import { openDrizzle, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = openDrizzle(db, (query, batch) => drizzle(query, batch));
 * ```
 */
export function openDrizzle<Orm extends object>(
  db: SqliteDatabase,
  create: (query: DrizzleQuery, batch: DrizzleBatch) => Orm,
  options: {
    /** The time limit of a transaction. The default is a minute. */
    readonly timeoutMs?: number;
    /** With true, transactions are optimistic, and their functions may run again, unless they are `immediate` or `exclusive`. */
    readonly retry?: boolean;
  } = {},
): Orm {
  const connection = connectionOf(db, "openDrizzle");
  argument.checkArguments("openDrizzle", ARGUMENTS, arguments);
  const scopes = new AsyncLocalStorage<Scope>();
  const query: DrizzleQuery = async (sql, params, method) => {
    connection.deferred.startAll();
    const scope = openScope(scopes.getStore());
    const parsed = toQuery(sql, params, method);
    return shape(await (scope ? enqueue(scope, () => scope.tx.query(parsed)) : connection.query(parsed)), method);
  };
  const orm = create(query, async (batch) => {
    connection.deferred.startAll();
    const scope = openScope(scopes.getStore());
    const queries = batch.map(({ sql, params, method }) => toQuery(sql, params, method));
    const results = await (scope ? inSavepoint(scope, () => runAll(scope.tx, queries)) : connection.batch(queries));
    return results.map((result, index) => shape(result, batch[index]!.method));
  });
  const { session } = (orm ?? {}) as { session?: Session };
  if (session?.client !== query) {
    const message =
      'openDrizzle: create must return drizzle(query, batch, …) of "drizzle-orm/sqlite-proxy", as in Drizzle 0.45.';
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  returnRawRowsAsObjects(session);
  wrapErrorsAsOnFile(session);
  replaceTransactions(connection, session, scopes, options);
  const raws = new RawQueries(connection.deferred, () => openScope(scopes.getStore())?.unawaited);
  const batch = session.batch;
  session.batch = async function (this: Session, items) {
    raws.takeForBatch(items);
    return batch.call(this, items);
  };
  return raws.adopt(orm);
}

function replaceTransactions(
  connection: OrmConnection,
  session: Session,
  scopes: AsyncLocalStorage<Scope>,
  options: SqlTransactionOptions,
): void {
  const { transaction } = session;
  function runOn(tx: OrmTransaction, outer: Scope | undefined, work: (tx: unknown) => unknown): Promise<unknown> {
    const scope: Scope = { tx, outer, isOpen: true, idle: Promise.resolve(), unawaited: new Set() };
    const own = Object.create(session) as Session;
    // Drizzle's own BEGIN, COMMIT and ROLLBACK go nowhere. Those of the function are refused.
    let isWorking = false;
    own.client = async (sql, params, method) => {
      if (!isWorking && ["begin", "commit", "rollback"].includes(sql)) return { rows: [] };
      connection.deferred.startAll();
      const current = openScope(scopes.getStore());
      const innermost = current?.tx === tx ? current : openScope(scope);
      if (innermost === undefined) {
        const message =
          "The transaction has ended. Await each query of tx within its function, or use the database itself.";
        throw new QuorateError("CLOSED", message, { outcome: "not-applied" });
      }
      const parsed = toQuery(sql, params, method);
      return shape(await enqueue(innermost, () => tx.query(parsed)), method);
    };
    return transaction.call(own, async (handle) => {
      isWorking = true;
      let value: unknown;
      try {
        // A query that the function returns runs only when it is awaited, which must be within the scope.
        value = await scopes.run(scope, async () => await callAsyncWork(connection, scope, () => work(handle)));
      } finally {
        scope.isOpen = false;
        if (outer === undefined) tx.endFunction();
        await scope.idle;
        isWorking = false;
      }
      await Promise.all(scope.unawaited);
      return value;
    });
  }
  session.transaction = async (work, { behavior = "deferred" } = {}) => {
    connection.deferred.startAll();
    const outer = openScope(scopes.getStore());
    if (outer !== undefined) return inSavepoint(outer, () => runOn(outer.tx, outer, work));
    const retry = options.retry === true && behavior === "deferred";
    return connection.transaction((tx) => runOn(tx, undefined, work), { ...options, retry });
  };
}

function openScope(scope: Scope | undefined): Scope | undefined {
  return scope === undefined || scope.isOpen ? scope : openScope(scope.outer);
}

function toQuery(sql: string, params: SqlInput[], method: string): Query {
  return parseQuery(sql, params, method === "get" ? "first" : "all");
}

/** A function written for `better-sqlite3` sees neither the rows nor the errors of its queries, so it must not commit. */
function callAsyncWork(connection: OrmConnection, scope: Scope, work: () => unknown): unknown {
  const idleBefore = scope.idle;
  const result = work();
  connection.deferred.startAll();
  const hasQueried = scope.idle !== idleBefore;
  if (!hasQueried || isThenable(result)) return result;
  const message =
    "The transaction was rolled back, because its function returned without waiting for its queries. Make the function async, and await each query.";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function enqueue<T>(scope: Scope, work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    scope.idle = scope.idle.then(work).then(resolve, reject);
  });
}

function inSavepoint<T>(scope: Scope, work: () => Promise<T>): Promise<T> {
  const { tx } = scope;
  return enqueue(scope, async () => {
    await tx.query(parseQuery("SAVEPOINT quorate_nested"));
    try {
      return await work();
    } catch (error) {
      await tx.query(parseQuery("ROLLBACK TO quorate_nested"));
      throw error;
    } finally {
      await tx.query(parseQuery("RELEASE quorate_nested"));
    }
  });
}

/** For SQL without a schema, Drizzle's drivers for files return objects, and its proxy driver would return arrays. */
function returnRawRowsAsObjects(session: Session): void {
  const { prepareQuery } = session;
  session.extractRawAllValueFromBatchResult = (result) => objectsOf.get(result);
  session.extractRawGetValueFromBatchResult = (result) => objectsOf.get(result)![0];
  session.prepareQuery = function (this: Session, ...values) {
    const prepared = prepareQuery.apply(this, values);
    const { client, fields, customResultMapper } = prepared;
    if (fields !== undefined || customResultMapper !== undefined) return prepared;
    prepared.client = async (sql, params, method) => {
      const result = await client(sql, params, method);
      return method === "all" || method === "get" ? { rows: pick(objectsOf.get(result)!, method) } : result;
    };
    return prepared;
  };
}

/** The proxy driver wraps each error in one of Drizzle's own. The drivers for files wrap only that of a raw `run`. */
function wrapErrorsAsOnFile(session: Session): void {
  const { prepareQuery, run } = session;
  session.prepareQuery = function (this: Session, ...values) {
    const prepared = prepareQuery.apply(this, values);
    const queryWithCache = prepared.queryWithCache.bind(prepared);
    prepared.queryWithCache = (...given) =>
      queryWithCache(...given).catch((error: Error) => {
        throw error.cause instanceof SqliteError ? error.cause : error;
      });
    return prepared;
  };
  session.run = function (this: Session, query) {
    return run.call(this, query).catch((error: unknown) => {
      if (!(error instanceof SqliteError)) throw error;
      // Drizzle wraps only what is thrown synchronously.
      const failing = Object.create(this) as Session;
      failing.prepareQuery = () => {
        throw error;
      };
      return run.call(failing, query);
    });
  };
}

function shape({ rows, arrays, changes, lastInsertRowid }: SqlRunResult, method: string): { rows: unknown[] } {
  const result = { rows: pick(arrays, method), changes, rowsAffected: changes, lastInsertRowid };
  objectsOf.set(result, rows);
  return result;
}

function pick(rows: unknown[], method: string): unknown[] {
  return method === "get" ? (rows[0] as unknown[]) : rows;
}
