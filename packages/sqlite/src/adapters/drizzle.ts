/**
 * The adapter for Drizzle's proxy driver.
 *
 * That driver sends the statements of all transactions through one callback, without saying which is whose. So the
 * adapter gives each transaction a session of its own.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { argument, isThenable, QuorateError } from "@quorate/base";
import { coordinatorOf } from "../transactions/coordinator.ts";
import { quoteName } from "../driver.ts";
import { isQuery } from "../commands/outline.ts";
import type { SqliteDatabase, SqlInput, SqlRow, SqlRows, SqlRunResult, SqlTransaction } from "../types.ts";

/** The first argument of Drizzle's `drizzle`. */
export type DrizzleQuery = (sql: string, params: SqlInput[], method: string) => Promise<{ rows: unknown[] }>;
/** The second argument of Drizzle's `drizzle`. */
export type DrizzleBatch = (
  batch: { sql: string; params: SqlInput[]; method: string }[],
) => Promise<{ rows: unknown[] }[]>;

/** The internals of Drizzle that the adapter uses. */
interface Session {
  client: DrizzleQuery;
  transaction(work: (tx: unknown) => unknown, config?: { readonly behavior?: string }): Promise<unknown>;
  prepareQuery(...values: unknown[]): {
    client: DrizzleQuery;
    readonly fields?: unknown;
    readonly customResultMapper?: unknown;
  };
  extractRawAllValueFromBatchResult(result: object): unknown;
  extractRawGetValueFromBatchResult(result: object): unknown;
}

/** As on a file, the ORM itself and its prepared queries join the transaction from whose function they are used. */
interface Scope {
  readonly attempt: { tx: SqlTransaction | null };
  /** Statements and savepoints of one scope run in turn, or a rollback would undo the work of a sibling. */
  idle: Promise<void>;
}

/** The rows of each result, as objects. */
const objectsOf = new WeakMap<object, SqlRow[]>();
/** Drizzle's migrator puts this after the statements of each migration. */
const RECORD = /^INSERT INTO `(.+)` \("hash", "created_at"\) VALUES\('\w+', '(\d+)'\)$/u;

/**
 * Returns the Drizzle database that `create` makes, with working transactions. After a conflict, the function of a
 * transaction runs again, unless its `behavior` is `immediate` or `exclusive`.
 *
 * @example
 * import { drizzle } from "drizzle-orm/sqlite-proxy";
 * import { connect } from "quorate";
 * import { openDrizzle, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = openDrizzle(db, (query, batch) => drizzle(query, batch));
 */
export function openDrizzle<Orm extends object>(
  db: SqliteDatabase,
  create: (query: DrizzleQuery, batch: DrizzleBatch) => Orm,
): Orm {
  coordinatorOf(db, "openDrizzle");
  argument.checkArguments("openDrizzle", { create: argument.callback }, [create]);
  const scopes = new AsyncLocalStorage<Scope>();
  const query: DrizzleQuery = async (sql, params, method) => {
    const tx = scopes.getStore()?.attempt.tx;
    if (tx) return shape(await inTurn(scopes.getStore()!, () => tx.run(sql, params)), method);
    return shape(await (isQuery(sql) ? db.read(sql, params) : db.run(sql, params)), method);
  };
  const orm = create(query, async (batch) => {
    const tx = scopes.getStore()?.attempt.tx;
    const results = await (tx
      ? inSavepoint(scopes.getStore()!, () => Promise.all(batch.map(({ sql, params }) => tx.run(sql, params))))
      : db.transaction(batch.map(({ sql, params }) => [sql, params] as const)));
    return results.map((result, index) => shape(result, batch[index]!.method));
  });
  const { session } = (orm ?? {}) as { session?: Session };
  if (session?.client !== query) {
    const message =
      'openDrizzle: create must return drizzle(query, batch, …) of "drizzle-orm/sqlite-proxy", as in Drizzle 0.45.';
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  }
  returnRawRowsAsObjects(session);
  replaceTransactions(db, session, scopes);
  return orm;
}

function replaceTransactions(db: SqliteDatabase, session: Session, scopes: AsyncLocalStorage<Scope>): void {
  const { transaction } = session;
  function runOn(attempt: Scope["attempt"], work: (tx: unknown) => unknown): Promise<unknown> {
    const tx = attempt.tx!;
    const scope: Scope = { attempt, idle: Promise.resolve() };
    const innermost = (): Scope => (scopes.getStore()?.attempt === attempt ? scopes.getStore()! : scope);
    const own = Object.create(session) as Session;
    // Drizzle's own BEGIN, COMMIT and ROLLBACK go nowhere. Those of the function are refused.
    let isWorking = false;
    own.client = async (sql, params, method) =>
      !isWorking && ["begin", "commit", "rollback"].includes(sql)
        ? { rows: [] }
        : shape(await inTurn(innermost(), () => tx.run(sql, params)), method);
    return transaction.call(own, async (handle) => {
      isWorking = true;
      try {
        // A query that the function returns runs only when it is awaited, which must be within the scope.
        return await scopes.run(scope, async () => await callAsyncWork(scope, () => work(handle)));
      } finally {
        await scope.idle;
        isWorking = false;
      }
    });
  }
  session.transaction = async (work, { behavior = "deferred" } = {}) => {
    const outer = scopes.getStore();
    if (outer?.attempt.tx) return inSavepoint(outer, () => runOn(outer.attempt, work));
    let settled = null as Scope["attempt"] | null;
    const attempt = (tx: SqlTransaction): Promise<unknown> => {
      const current = { tx };
      settled = null;
      return runOn(current, work).finally(() => (settled = current));
    };
    try {
      return await db.transaction(attempt, { retry: behavior === "deferred" });
    } finally {
      // Work that the function has left behind may use the ORM again, unless its attempt was repeated or abandoned.
      if (settled !== null) settled.tx = null;
    }
  };
}

/** A function written for `better-sqlite3` sees neither the rows nor the errors of its queries, so it must not commit. */
function callAsyncWork(scope: Scope, work: () => unknown): unknown {
  const idleBefore = scope.idle;
  const result = work();
  const hasQueried = scope.idle !== idleBefore;
  if (!hasQueried || isThenable(result)) return result;
  const message =
    "The transaction was rolled back, because its function returned without waiting for its queries. Make the function async, and await each query.";
  throw new QuorateError("BAD_OPTION", "not-applied", message);
}

function inTurn<T>(scope: Scope, work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    scope.idle = scope.idle.then(work).then(resolve, reject);
  });
}

function inSavepoint<T>(scope: Scope, work: () => Promise<T>): Promise<T> {
  const tx = scope.attempt.tx!;
  return inTurn(scope, async () => {
    await tx.run("SAVEPOINT quorate_nested");
    try {
      return await work();
    } catch (error) {
      await tx.run("ROLLBACK TO quorate_nested");
      throw error;
    } finally {
      await tx.run("RELEASE quorate_nested");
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

function shape(given: SqlRows & Partial<SqlRunResult>, method: string): { rows: unknown[] } {
  const { rows, arrays, changes = 0, lastInsertRowid = 0 } = given;
  const result = { rows: pick(arrays, method), changes, rowsAffected: changes, lastInsertRowid };
  objectsOf.set(result, rows);
  return result;
}

function pick(rows: unknown[], method: string): unknown[] {
  return method === "get" ? (rows[0] as unknown[]) : rows;
}

/**
 * Returns the callback for Drizzle's `migrate`. It runs each migration once, also if several processes start together.
 *
 * @example
 * import { drizzle } from "drizzle-orm/sqlite-proxy";
 * import { migrate } from "drizzle-orm/sqlite-proxy/migrator";
 * import { connect } from "quorate";
 * import { drizzleMigrator, openDrizzle, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = openDrizzle(db, (query, batch) => drizzle(query, batch));
 * await migrate(orm, drizzleMigrator(db), { migrationsFolder: "drizzle" });
 */
export function drizzleMigrator(db: SqliteDatabase): (queries: readonly string[]) => Promise<void> {
  const coordinator = coordinatorOf(db, "drizzleMigrator");
  return async (queries) => {
    if (queries.length > 0 && !RECORD.test(queries.at(-1)!)) {
      const message =
        "drizzleMigrator: the statements do not end with the record of a migration. Pass this callback to migrate of Drizzle 0.45.";
      throw new QuorateError("BAD_OPTION", "not-applied", message);
    }
    const scripts: string[] = [];
    const dates: string[] = [];
    for (const query of queries) {
      scripts.push(query);
      const [, table, date] = RECORD.exec(query) ?? [];
      if (table === undefined || date === undefined) continue;
      const migration = scripts.splice(0);
      dates.push(date);
      const runIfDue = async (tx: SqlTransaction): Promise<void> => {
        const { rows } = await tx.read(`SELECT 1 FROM ${quoteName(table)} WHERE created_at = ?`, [date]);
        // Drizzle knows a migration by its date, which several may share.
        if (rows.length >= dates.filter((other) => other === date).length) return;
        for (const script of migration) await tx.exec(script);
      };
      await coordinator.transact(runIfDue, { isMigration: true });
    }
  };
}
