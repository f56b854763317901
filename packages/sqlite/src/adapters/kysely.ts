/**
 * The adapter for Kysely.
 *
 * Kysely acquires a connection for each query or transaction. All of them stand for the one connection of the replica,
 * and the write lock takes the place of Kysely's mutex. The migrator holds that lock for its whole run.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { argument } from "@quorate/base";
import { OWN_TABLES } from "../commands/authorizer.ts";
import { foreignKeysSetBy } from "../commands/outline.ts";
import { quoteName } from "../driver.ts";
import { type Mark, markCaller } from "../transactions/function-run.ts";
import { REQUESTS_TABLE } from "../transactions/requests.ts";
import type {
  SqliteDatabase,
  SqlInput,
  SqlRow,
  SqlRunResult,
  SqlTransaction,
  SqlTransactionOptions,
} from "../types.ts";
import { connectionOf, type OrmConnection, type OrmTransaction, parseQuery, type Query } from "./connection.ts";

interface CompiledQuery {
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

/** What the connections of one dialect share. */
interface Pool {
  readonly connection: OrmConnection;
  /** A connection that has set `foreign_keys` keeps the others waiting until its release, as on a file. */
  owner: KyselyConnection | null;
  readonly waiting: (() => void)[];
}

/** A transaction, or a run of the migrator. */
interface Hold {
  readonly kind: "transaction" | "migrator";
  readonly tx: OrmTransaction;
  readonly mark: Mark;
  end(verdict: "commit" | "rollback"): Promise<void>;
}

const END_SAVEPOINT = {
  commit: ["RELEASE quorate_nested"],
  rollback: ["ROLLBACK TO quorate_nested", "RELEASE quorate_nested"],
};
/** The migrator begins with this query, which shows the name of its table. */
const READ_RECORDS = /^select "name", "timestamp" from (".+")$/u;
const ROLLBACK = Symbol("rollback");

/**
 * Returns a dialect for `new Kysely`. Its `destroy()` closes `db`.
 *
 * @example
 * ```ts
 * import { Kysely, SqliteDialect } from "kysely";
 * import { connect } from "quorate";
 * import { kyselyDialect, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = new Kysely({ dialect: kyselyDialect(db, SqliteDialect) });
 * ```
 */
export function kyselyDialect<Dialect extends object>(
  db: SqliteDatabase,
  SqliteDialect: new (config: never) => Dialect,
  options: {
    /** The time limit of a transaction. The default is a minute. */
    readonly timeoutMs?: number;
  } = {},
): Dialect {
  const pool: Pool = { connection: connectionOf(db, "kyselyDialect"), owner: null, waiting: [] };
  const rules = {
    db: argument.anything,
    SqliteDialect: argument.callback,
    options: argument.options({ timeoutMs: argument.duration }),
  };
  argument.checkArguments("kyselyDialect", rules, arguments);
  const base = new SqliteDialect({} as never) as BaseDialect;
  const onSavepoint = (verb: string) => async (connection: KyselyConnection, name: string) => {
    await connection.executeQuery({ sql: `${verb} ${quoteName(name)}`, parameters: [] });
  };
  return Object.assign(new SqliteDialect({} as never), {
    createDriver: () => ({
      init: async () => undefined,
      acquireConnection: async () => new KyselyConnection(pool),
      beginTransaction: (connection: KyselyConnection) => connection.begin(options, markCaller()),
      commitTransaction: (connection: KyselyConnection) => connection.endTransaction("commit"),
      rollbackTransaction: (connection: KyselyConnection) => connection.endTransaction("rollback"),
      savepoint: onSavepoint("SAVEPOINT"),
      rollbackToSavepoint: onSavepoint("ROLLBACK TO"),
      releaseSavepoint: onSavepoint("RELEASE"),
      releaseConnection: async (connection: KyselyConnection) => connection.release(),
      destroy: () => db.close(),
    }),
    createAdapter: () =>
      Object.defineProperties(base.createAdapter(), {
        supportsMultipleConnections: { value: true },
        acquireMigrationLock: {
          value(kysely: BoundKysely) {
            const mark = markCaller();
            return kysely.getExecutor().provideConnection((connection) => connection.beginMigration(mark));
          },
        },
        releaseMigrationLock: {
          value: (kysely: BoundKysely) =>
            kysely.getExecutor().provideConnection((connection) => connection.end("commit")),
        },
      }),
    createIntrospector(kysely: unknown) {
      const introspector = base.createIntrospector(kysely);
      const getTables = introspector.getTables.bind(introspector);
      introspector.getTables = async (given) =>
        (await getTables(given)).filter(({ name }) => !OWN_TABLES.includes(name) && name !== REQUESTS_TABLE);
      return introspector;
    },
  });
}

class KyselyConnection {
  readonly #pool: Pool;
  #hold: Hold | null = null;
  /** How many transactions are open within the hold. */
  #depth = 0;
  /** The name of the table in which the migrator records its migrations, with its quotes. */
  #recordsTable: string | undefined;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  async executeQuery({ sql, parameters }: CompiledQuery): Promise<QueryResult> {
    const query = parseQuery(sql, parameters);
    if (this.#hold?.kind === "migrator") this.#recordsTable ??= READ_RECORDS.exec(sql)?.[1] ?? "";
    const result = await (this.#hold?.tx.query(query) ?? this.#whenFree(() => this.#autocommit(query)));
    const { rows } = result;
    if (query.isRead) return { rows };
    return { rows, numAffectedRows: BigInt(result.changes), insertId: BigInt(result.lastInsertRowid) };
  }

  async *streamQuery(query: CompiledQuery): AsyncGenerator<QueryResult> {
    yield await this.executeQuery(query);
  }

  async begin(options: SqlTransactionOptions, mark: Mark): Promise<void> {
    if (this.#hold === null)
      return this.#open("transaction", mark, (work) =>
        this.#pool.connection.transaction(work, { ...options, retry: false }),
      );
    const isSavepoint = this.#hold.kind === "transaction" || this.#depth > 0;
    await this.#hold.tx.query(parseQuery(isSavepoint ? "SAVEPOINT quorate_nested" : "BEGIN"));
    this.#depth += 1;
  }

  async endTransaction(verdict: "commit" | "rollback"): Promise<void> {
    if (this.#hold === null || this.#depth === 0) return this.end(verdict);
    const isSavepoint = this.#hold.kind === "transaction" || this.#depth > 1;
    const statements = isSavepoint ? END_SAVEPOINT[verdict] : [verdict];
    // A failed commit leaves the transaction open, for Kysely's rollback.
    if (verdict === "rollback") this.#depth -= 1;
    for (const sql of statements) await this.#hold.tx.query(parseQuery(sql));
    if (verdict === "commit") this.#depth -= 1;
  }

  beginMigration(mark: Mark): Promise<void> {
    const readRecords = async (tx: SqlTransaction): Promise<unknown> =>
      this.#recordsTable && (await tx.read(`SELECT count(*) FROM ${this.#recordsTable}`)).arrays;
    this.#recordsTable = undefined;
    return this.#open("migrator", mark, (work) =>
      this.#pool.connection.migrate({ isWrapped: false, readRecords }, work),
    );
  }

  /** Kysely also calls this after a failed beginning or commit. */
  async end(verdict: "commit" | "rollback"): Promise<void> {
    const hold = this.#hold;
    if (hold === null) return;
    this.#hold = null;
    this.#depth = 0;
    hold.mark.run = undefined;
    return hold.end(verdict);
  }

  release(): void {
    if (this.#pool.owner !== this) return;
    this.#pool.owner = null;
    for (const resume of this.#pool.waiting.splice(0)) resume();
  }

  #autocommit(query: Query): Promise<SqlRunResult> {
    const { connection } = this.#pool;
    if (foreignKeysSetBy(query.tokens) === !connection.foreignKeys) this.#pool.owner = this;
    return connection.query(query);
  }

  #whenFree<T>(call: () => Promise<T>): Promise<T> {
    const { owner, waiting } = this.#pool;
    if (owner === null || owner === this) return call();
    return new Promise((resolve) => waiting.push(AsyncLocalStorage.bind(() => resolve(this.#whenFree(call)))));
  }

  #open(
    kind: Hold["kind"],
    mark: Mark,
    start: (work: (tx: OrmTransaction) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    return new Promise((begun, reject) => {
      const work = (tx: OrmTransaction): Promise<void> =>
        new Promise((commit, rollBack) => {
          async function end(verdict: "commit" | "rollback"): Promise<void> {
            if (verdict === "commit") {
              commit();
              return ended;
            }
            rollBack(ROLLBACK);
            // Kysely would report an error of the rollback in place of its cause.
            await Promise.allSettled([ended]);
          }
          this.#hold = { kind, tx, mark, end };
          mark.run = tx.run;
          begun();
        });
      const ended = this.#whenFree(() => start(work));
      // After the beginning, the next statement or the commit reports the error.
      ended.catch(reject);
    });
  }
}
