/**
 * Emulates one connection to a SQLite file for the ORMs of a replica. It keeps their calls in order, and the connection's state.
 *
 * Replicas begin each command with a new connection. So this one carries `foreign_keys` and the last rowid of results from
 * call to call, and refuses the SQL that would need more. Results and errors leave it through `conversions.ts`.
 */
import { argument, QuorateError, sharedInRelease } from "@quorate/base";
import { SCHEMA_PRAGMAS } from "../commands/authorizer.ts";
import { SQL_RULE, STORED_VALUES_RULE, toStoredValues } from "../commands/command.ts";
import { pragmaIgnored } from "../commands/foreign-keys.ts";
import {
  calls,
  changesRows,
  foreignKeysSetBy,
  isQuery,
  resolvesByFail,
  splitScript,
  type Tokens,
} from "../commands/outline.ts";
import { requireValues } from "../commands/parameters.ts";
import { readRows } from "../commands/statements.ts";
import { primaryCodeOf, Refusal, RESULT } from "../driver.ts";
import { toUserError } from "../errors.ts";
import { type MigrationOptions, runMigration } from "../migrations/migration-connection.ts";
import { type Coordinator, coordinatorOf } from "../transactions/coordinator.ts";
import type { DeferredCalls } from "../transactions/deferred-calls.ts";
import type { FunctionRun } from "../transactions/function-run.ts";
import type {
  SqliteDatabase,
  SqlInput,
  SqlRows,
  SqlRunResult,
  SqlTransaction,
  SqlTransactionOptions,
} from "../types.ts";
import { CallOrder } from "./call-order.ts";
import { convertBlobs, throwAsOnFile } from "./conversions.ts";
import { oneValue, pragmaNameOf, TuningPragmas } from "./pragmas.ts";

export interface Query {
  readonly sql: string;
  /** None, unless the SQL is exactly one statement. */
  readonly tokens: Tokens;
  readonly values: readonly SqlInput[];
  readonly isRead: boolean;
  readonly wanted: "all" | "first";
}

export interface OrmTransaction {
  readonly run: FunctionRun | undefined;
  query(query: Query): Promise<SqlRunResult>;
  /** Says that the user's function has ended. What that has left running is outside the transaction. */
  endFunction(): void;
}

const ARGUMENTS = { sql: SQL_RULE, values: STORED_VALUES_RULE };
const FIND_FAIL = "SELECT sql FROM sqlite_schema WHERE sql LIKE '%fail%'";
const COUNTERS = ["last_insert_rowid", "changes", "total_changes"];
const connections = /* @__PURE__ */ sharedInRelease("sqlite.ormConnections", new WeakMap<Coordinator, OrmConnection>());

export function connectionOf(db: SqliteDatabase, caller: string): OrmConnection {
  const coordinator = coordinatorOf(db, caller);
  return connections.getOrInsertComputed(coordinator, () => new OrmConnection(db, coordinator));
}

export function parseQuery(sql: string, values: readonly SqlInput[] = [], wanted: Query["wanted"] = "all"): Query {
  argument.checkArguments("a query of the ORM", ARGUMENTS, [sql, values]);
  requireValues(sql, values);
  const [first, second] = splitScript(sql);
  const tokens = first !== undefined && second === undefined ? first.tokens : [];
  const isRead = isQuery(tokens) || SCHEMA_PRAGMAS.includes(pragmaNameOf(tokens));
  // The caller may change its values while the query waits. As on a file, NaN becomes NULL.
  const stored = (toStoredValues(values) as SqlInput[]).map((value) => (Number.isNaN(value) ? null : value));
  return { sql, tokens, values: stored, isRead, wanted };
}

export class OrmConnection {
  readonly deferred: DeferredCalls;
  foreignKeys = true;
  readonly #db: SqliteDatabase;
  readonly #coordinator: Coordinator;
  readonly #order = new CallOrder();
  readonly #tuning = new TuningPragmas();
  /** The function of the latest transaction or migration that has got the lock through `#order`. */
  #lastRun: FunctionRun | undefined;
  #lastInsertRowid: number | bigint = 0;

  constructor(db: SqliteDatabase, coordinator: Coordinator) {
    this.#db = db;
    this.#coordinator = coordinator;
    this.deferred = coordinator.deferred;
  }

  /** Runs a statement outside a transaction. */
  query(query: Query): Promise<SqlRunResult> {
    this.deferred.startAll();
    return this.#autocommit(query).catch(throwAsOnFile);
  }

  batch(queries: readonly Query[]): Promise<SqlRunResult[]> {
    this.deferred.startAll();
    const needsState = queries.some(({ tokens }) => tokens[0] === "pragma" || countersOf(tokens).length > 0);
    if (needsState) return this.transaction((tx) => runAll(tx, queries), { retry: false });
    return this.#order.write((runEarlierReads) => this.#write(queries, runEarlierReads)).catch(throwAsOnFile);
  }

  transaction<T>(work: (tx: OrmTransaction) => Promise<T>, options: SqlTransactionOptions): Promise<T> {
    this.deferred.startAll();
    const { foreignKeys } = this;
    const start = (onLocked?: () => void): Promise<T> =>
      this.#coordinator.transact(
        (tx) => {
          onLocked?.();
          const adapted = this.#adapt(tx, []);
          return work({
            ...adapted,
            async query(query) {
              if (!foreignKeys && foreignKeysSetBy(query.tokens) === true) throw pragmaIgnored("connection");
              return adapted.query(query).catch(throwAsOnFile);
            },
          });
        },
        { ...options, foreignKeys },
      );
    // An optimistic transaction has no place in the queue of the lock, so later calls may pass it.
    const ended =
      options.retry === true
        ? this.#afterEarlierWrites(Promise.resolve(), () => null).then(() => start())
        : this.#lockInOrder(start);
    return ended.catch(throwAsOnFile);
  }

  /** Runs `work` under the write lock. Its SQL begins and ends transactions, as on a file. Wrapped work may be repeated. */
  migrate(options: MigrationOptions, work: (tx: OrmTransaction) => Promise<void>): Promise<void> {
    this.deferred.startAll();
    const { foreignKeys } = this;
    const { isWrapped } = options;
    const run = async (tx: SqlTransaction): Promise<void> => {
      if (!foreignKeys)
        await tx.exec(isWrapped ? "COMMIT; PRAGMA foreign_keys = OFF; BEGIN" : "PRAGMA foreign_keys = OFF");
      const adapted = this.#adapt(tx, COUNTERS);
      // Wrapped work catches no error, and `runMigration` needs the original to add its outcome.
      if (isWrapped) return work(adapted);
      const query: OrmTransaction["query"] = async (given) => {
        const result = await adapted.query(given).catch(throwAsOnFile);
        // Unlike its other settings, this one outlasts the migrator, or later writes would leave orphans.
        if (foreignKeysSetBy(given.tokens) === true) this.foreignKeys = true;
        return result;
      };
      return work({ ...adapted, query });
    };
    return this.#lockInOrder((onLocked) =>
      this.#coordinator.withLock({ retry: isWrapped }, (transact) => {
        onLocked?.();
        return runMigration(transact, run, options);
      }),
    ).catch(throwAsOnFile);
  }

  async #autocommit(query: Query): Promise<SqlRunResult> {
    const answer = this.#answerPragma(query);
    if (answer !== null) return this.#toResult(answer);
    requireKnownCounters(query, []);
    if (query.isRead) return this.#toResult(await this.#read(query));
    const { foreignKeys } = this;
    if (changesRows(query.tokens) && resolvesByFail(query.tokens))
      return this.#lockInOrder((onLocked) => this.#writeUntilFailure(query, foreignKeys, onLocked));
    return this.#order.write(async (runEarlierReads, isLast) => {
      try {
        return (await this.#write([query], runEarlierReads))[0]!;
      } catch (error) {
        // The failed call has changed nothing, so it may run again, unless that would put it behind a later write.
        if (!isViolation(error) || !isLast() || !this.#hasFailInSchema()) throw error;
        return this.#writeUntilFailure(query, foreignKeys);
      }
    });
  }

  /** A call that fails changes nothing. A transaction that catches the error keeps what the resolution FAIL leaves. */
  async #writeUntilFailure(query: Query, foreignKeys: boolean, onLocked?: () => void): Promise<SqlRunResult> {
    const [outcome] = await this.#coordinator.transact(
      (tx) => {
        onLocked?.();
        return Promise.allSettled([tx.run(query.sql, query.values)]);
      },
      { retry: false, foreignKeys },
    );
    if (outcome.status === "rejected") throw outcome.reason as Error;
    return this.#toResult(outcome.value);
  }

  #hasFailInSchema(): boolean {
    const { arrays } = readRows(this.#coordinator.file.reader, FIND_FAIL, []);
    return arrays.some(([sql]) => [...splitScript(String(sql))].some(({ tokens }) => resolvesByFail(tokens)));
  }

  #lockInOrder<T>(start: (onLocked?: () => void) => Promise<T>): Promise<T> {
    if (this.#coordinator.enclosingRun !== undefined) return start();
    return this.#order.write((runEarlierReads) =>
      start(() => {
        runEarlierReads?.();
        this.#lastRun = this.#coordinator.enclosingRun;
      }),
    );
  }

  /** @param restored - the counter functions, such as `changes`, that need no check here: `tx` restores their values, or refuses them. */
  #adapt(tx: SqlTransaction, restored: readonly string[]): OrmTransaction {
    const run = this.#coordinator.enclosingRun;
    const known = new Set(restored);
    return {
      run,
      query: async (query) => {
        const answer = this.#tuning.answer(query.sql, query.tokens);
        if (answer !== null) return this.#toResult(answer);
        requireKnownCounters(query, [...known]);
        const result = await tx.run(limitedSql(query), query.values);
        if (result.lastInsertRowid !== 0) known.add("last_insert_rowid");
        if (changesRows(query.tokens)) known.add("changes");
        return this.#toResult(result);
      },
      endFunction() {
        if (run !== undefined) run.isOpen = false;
      },
    };
  }

  async #write(queries: readonly Query[], beforeApply: (() => void) | undefined): Promise<SqlRunResult[]> {
    const statements = queries.map((query) => [limitedSql(query), query.values] as const);
    const results = await this.#coordinator.write(statements, { foreignKeys: this.foreignKeys }, beforeApply);
    return results.map((result) => this.#toResult(result));
  }

  #read({ sql, values, wanted }: Query): Promise<SqlRows> {
    return this.#afterEarlierWrites(this.#db.replica.barrier(), () => {
      try {
        return readRows(this.#coordinator.file.reader, sql, values, wanted);
      } catch (error) {
        throw toUserError(error);
      }
    });
  }

  #afterEarlierWrites<T>(barrier: Promise<void>, read: () => T): Promise<T> {
    // The earlier writes may wait for the function that awaits this read.
    const isWithinFunction = this.#coordinator.enclosingRun !== undefined;
    const followsOnlyFunction = this.#order.writeCount === 1 && this.#lastRun?.isOpen === true;
    return this.#order.read(barrier, !isWithinFunction && !followsOnlyFunction, read);
  }

  #answerPragma({ sql, tokens, isRead }: Query): SqlRows | null {
    const name = pragmaNameOf(tokens);
    if (name === "defer_foreign_keys" && !isRead)
      throw refusal("PRAGMA defer_foreign_keys would not reach the next statement. Run both in one transaction");
    if (name === "foreign_keys" && isRead) return oneValue(name, Number(this.foreignKeys));
    const foreignKeys = foreignKeysSetBy(tokens);
    if (foreignKeys === null) return this.#tuning.answer(sql, tokens);
    this.foreignKeys = foreignKeys;
    return { rows: [], arrays: [] };
  }

  #toResult({ rows, arrays, changes = 0, lastInsertRowid = 0 }: SqlRows & Partial<SqlRunResult>): SqlRunResult {
    if (lastInsertRowid !== 0) this.#lastInsertRowid = lastInsertRowid;
    convertBlobs({ rows, arrays });
    return { rows, arrays, changes, lastInsertRowid: this.#lastInsertRowid };
  }
}

export async function runAll(tx: OrmTransaction, queries: readonly Query[]): Promise<SqlRunResult[]> {
  const results: SqlRunResult[] = [];
  for (const query of queries) results.push(await tx.query(query));
  return results;
}

function isViolation(error: unknown): boolean {
  return error instanceof QuorateError && primaryCodeOf({ errcode: error.detail["sqliteCode"] }) === RESULT.constraint;
}

function countersOf(tokens: Tokens): string[] {
  const isDefinition =
    tokens[0] === "create" && tokens.slice(1, 3).some((word) => word === "trigger" || word === "view");
  return isDefinition ? [] : COUNTERS.filter((name) => calls(tokens, name));
}

function requireKnownCounters({ tokens }: Query, known: readonly string[]): void {
  const name = countersOf(tokens).find((counter) => !known.includes(counter));
  if (name === undefined) return;
  throw refusal(
    `${name}() does not know the writes of earlier transactions. Use the result of the write, or RETURNING`,
  );
}

/** Replicas read all rows of a statement, so a select of which only the first row is wanted gets a limit. */
function limitedSql({ sql, tokens, isRead, wanted }: Query): string {
  if (wanted === "all" || !isRead || (tokens[0] !== "select" && tokens[0] !== "with")) return sql;
  let depth = 0;
  for (const token of tokens) {
    if (token === "(") depth += 1;
    if (token === ")") depth -= 1;
    if (depth === 0 && (token === "limit" || token === "values")) return sql;
  }
  const [statement] = splitScript(sql);
  return `${statement!.text.replace(/;$/u, "")}\nLIMIT 1`;
}

function refusal(message: string): QuorateError {
  return toUserError(new Refusal(message, RESULT.auth));
}
