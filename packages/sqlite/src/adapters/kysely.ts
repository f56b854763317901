/**
 * The adapter for Kysely.
 *
 * A driver of Kysely cannot repeat the function of a transaction. So a transaction takes the lock first, and so does
 * every other write, in shared mode. A run of the migrator is one transaction, which includes its read of what is done.
 */
import { argument, QuorateError } from "@quorate/base";
import { OWN_TABLES } from "../commands/authorizer.ts";
import { SQL_RULE, VALUES_RULE } from "../commands/command.ts";
import { type Coordinator, coordinatorOf } from "../transactions/coordinator.ts";
import { quoteName } from "../driver.ts";
import { isQuery } from "../commands/outline.ts";
import type { TransactionPlan } from "../transactions/transaction.ts";
import type { SqliteDatabase, SqlInput, SqlRow, SqlTransaction } from "../types.ts";

interface Query {
  readonly sql: string;
  readonly parameters: readonly SqlInput[];
}

interface QueryResult {
  readonly rows: SqlRow[];
  readonly numAffectedRows?: bigint;
  readonly insertId?: bigint;
}

/** A Kysely that is bound to one connection. */
interface BoundKysely {
  getExecutor(): { provideConnection(use: (connection: KyselyConnection) => Promise<void>): Promise<void> };
}

interface BaseDialect {
  createAdapter(): object;
  createIntrospector(kysely: unknown): { getTables(options?: unknown): Promise<{ readonly name: string }[]> };
}

/** The migrator begins with this query, which shows the name of its table. */
const READ_RECORDS = /^select "name", "timestamp" from (".+")$/u;
const ROLLBACK = Symbol("rollback");

/**
 * Returns a dialect for `new Kysely`. Its `destroy()` closes `db`.
 *
 * @example
 * import { Kysely, SqliteDialect } from "kysely";
 * import { connect } from "quorate";
 * import { kyselyDialect, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = new Kysely({ dialect: kyselyDialect(db, SqliteDialect) });
 */
export function kyselyDialect<Dialect extends object>(
  db: SqliteDatabase,
  SqliteDialect: new (config: never) => Dialect,
  options: { /** The time limit of a transaction. The default is a minute. */ readonly timeoutMs?: number } = {},
): Dialect {
  const coordinator = coordinatorOf(db, "kyselyDialect");
  const rules = { SqliteDialect: argument.callback, options: argument.exactOptions({ timeoutMs: argument.duration }) };
  argument.checkArguments("kyselyDialect", rules, [SqliteDialect, options]);
  const base = new SqliteDialect({} as never) as BaseDialect;
  const onSavepoint = (verb: string) => async (connection: KyselyConnection, name: string) =>
    void (await connection.executeQuery({ sql: `${verb} ${quoteName(name)}`, parameters: [] }));
  const onConnection = (use: (connection: KyselyConnection) => Promise<void>): PropertyDescriptor => ({
    value: (kysely: BoundKysely) => kysely.getExecutor().provideConnection(use),
  });
  return Object.assign(new SqliteDialect({} as never), {
    createDriver: () => ({
      init: async () => undefined,
      acquireConnection: async () => new KyselyConnection(db, coordinator),
      beginTransaction: (connection: KyselyConnection) => connection.begin(options),
      commitTransaction: (connection: KyselyConnection) => connection.commit(),
      rollbackTransaction: (connection: KyselyConnection) => connection.rollback(),
      savepoint: onSavepoint("SAVEPOINT"),
      rollbackToSavepoint: onSavepoint("ROLLBACK TO"),
      releaseSavepoint: onSavepoint("RELEASE"),
      releaseConnection: async () => undefined,
      destroy: () => db.close(),
    }),
    createAdapter: () =>
      Object.defineProperties(base.createAdapter(), {
        supportsMultipleConnections: { value: true },
        acquireMigrationLock: onConnection((connection) => connection.beginMigration()),
        releaseMigrationLock: onConnection((connection) => connection.endMigration()),
      }),
    createIntrospector(kysely: unknown) {
      const introspector = base.createIntrospector(kysely);
      const getTables = introspector.getTables.bind(introspector);
      introspector.getTables = async (given) =>
        (await getTables(given)).filter(({ name }) => !OWN_TABLES.includes(name));
      return introspector;
    },
  });
}

class KyselyConnection {
  readonly #db: SqliteDatabase;
  readonly #coordinator: Coordinator;
  #open: { readonly tx: SqlTransaction; commit(): void; fail(reason: unknown): void } | null = null;
  #ended: Promise<void> = Promise.resolve();
  /** The transactions of a migration are savepoints. */
  #nestedCount = 0;
  /** Set while the migrator runs. */
  #migration: { table: string | undefined } | null = null;

  constructor(db: SqliteDatabase, coordinator: Coordinator) {
    this.#db = db;
    this.#coordinator = coordinator;
  }

  async executeQuery(query: Query): Promise<QueryResult> {
    const result = await this.#execute(query);
    if (this.#migration === null) return result;
    const table = (this.#migration.table ??= READ_RECORDS.exec(query.sql)?.[1]);
    const isRecord = ["insert into", "delete from"].some((verb) => query.sql.startsWith(`${verb} ${table} `));
    if (isRecord && this.#nestedCount === 0)
      await this.#open!.tx.exec("RELEASE quorate_recorded; SAVEPOINT quorate_recorded");
    return result;
  }

  async #execute({ sql, parameters }: Query): Promise<QueryResult> {
    const tx = this.#open?.tx;
    if (isQuery(sql)) return { rows: withBuffers((await (tx ?? this.#db).read(sql, parameters)).rows) };
    argument.checkArguments("a query of Kysely", { sql: SQL_RULE, values: VALUES_RULE }, [sql, parameters]);
    const { rows, changes, lastInsertRowid } =
      tx === undefined ? (await this.#coordinator.write([[sql, parameters]]))[0]! : await tx.run(sql, parameters);
    return { rows: withBuffers(rows), numAffectedRows: BigInt(changes), insertId: BigInt(lastInsertRowid) };
  }

  async *streamQuery(query: Query): AsyncGenerator<QueryResult> {
    yield await this.executeQuery(query);
  }

  async begin(plan: TransactionPlan): Promise<void> {
    if (this.#open !== null) {
      await this.#open.tx.run("SAVEPOINT quorate_nested");
      this.#nestedCount += 1;
      return;
    }
    await new Promise<void>((begun, reject) => {
      const hold = (tx: SqlTransaction): Promise<void> =>
        new Promise((commit, fail) => {
          this.#open = { tx, commit, fail };
          begun();
        });
      this.#ended = this.#coordinator.transact(hold, { ...plan, retry: false });
      // After the beginning, the next statement or the commit reports the error.
      this.#ended.catch(reject);
    });
  }

  async commit(): Promise<void> {
    if (this.#nestedCount > 0) {
      await this.#open!.tx.run("RELEASE quorate_nested");
      this.#nestedCount -= 1;
      return;
    }
    this.#open?.commit();
    this.#open = null;
    await this.#ended;
  }

  /** Kysely also calls this after a failed commit, and would report an error here in place of the first one. */
  async rollback(): Promise<void> {
    if (this.#nestedCount > 0) {
      this.#nestedCount -= 1;
      return this.#open!.tx.exec("ROLLBACK TO quorate_nested; RELEASE quorate_nested");
    }
    this.#open?.fail(ROLLBACK);
    this.#open = null;
    await Promise.allSettled([this.#ended]);
  }

  async beginMigration(): Promise<void> {
    await this.begin({ isMigration: true });
    this.#migration = { table: undefined };
    await this.#open!.tx.run("SAVEPOINT quorate_recorded");
  }

  /** Kysely does not say whether a migration has failed. If one has, its statements are those after the last record. */
  async endMigration(): Promise<void> {
    const [knowsRecords, isNested] = [this.#migration?.table !== undefined, this.#nestedCount > 0];
    this.#migration = null;
    this.#nestedCount = 0;
    try {
      if (isNested)
        throw new QuorateError(
          "REFUSED",
          "not-applied",
          "A migration has left a transaction open. Commit it, or roll it back.",
        );
      if (knowsRecords) await this.#open!.tx.run("ROLLBACK TO quorate_recorded");
    } catch (error) {
      await this.rollback();
      throw error;
    }
    await this.commit();
  }
}

/** Kysely's driver for files returns blobs as buffers. */
function withBuffers(rows: SqlRow[]): SqlRow[] {
  for (const row of rows)
    for (const [name, value] of Object.entries(row))
      if (value instanceof Uint8Array) row[name] = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return rows;
}
