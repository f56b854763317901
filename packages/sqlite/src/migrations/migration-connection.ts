/**
 * Runs a migration as on one connection to a file, where the SQL itself begins and ends transactions.
 *
 * 1. Scripts are split into statements, which run in order.
 * 2. Those that control transactions are interpreted here. All others run in a `TransactionChain`.
 * 3. The chain commits where SQLite would. While temporary objects exist, that commit is deferred, and the transactions
 *    of the SQL become savepoints. Otherwise each statement would copy those objects.
 *
 * Invariants:
 * - The replicas get a prefix of the transactions that a file would have committed.
 * - If one that has returned is lost, or an outcome is unknown, all further statements and the migration fail.
 */
import { argument, QuorateError } from "@quorate/base";
import { MIGRATION_FLAGS } from "../commands/authorizer.ts";
import { toStoredValues, toWellFormed } from "../commands/command.ts";
import type { Step } from "../commands/draft.ts";
import { pragmaIgnored } from "../commands/foreign-keys.ts";
import { controlOf, foreignKeysSetBy, pragmaSetBy, splitScript, type Tokens } from "../commands/outline.ts";
import { requireValues } from "../commands/parameters.ts";
import { quoteName, Refusal, RESULT } from "../driver.ts";
import { toUserError } from "../errors.ts";
import { TX_ARGUMENTS } from "../transactions/attempt.ts";
import type { SqlRunResult, SqlTransaction, SqlValues } from "../types.ts";
import { type ReadRecords, type Transact, TransactionChain } from "./transaction-chain.ts";

export interface MigrationOptions {
  /**
   * Whether the migration begins within a transaction, which commits at its end. Unlike on a file, it may then nest a pair of
   * BEGIN and COMMIT, which has no effect, and turn foreign keys off for the whole of an open transaction.
   */
  readonly isWrapped: boolean;
  /** Runs last, unless the migration has failed. */
  readonly record?: Step;
  /** Stops the migration once another process has recorded one. */
  readonly readRecords?: ReadRecords;
}

/** A transaction that the SQL has begun. */
interface Scope {
  readonly openedBy: "begin" | "savepoint";
  readonly savepoints: string[];
  hasNestedBegin: boolean;
  /** Its commit has failed, and only ROLLBACK may follow. */
  failure: unknown;
}

const OWN_SAVEPOINT = "quorate_begin";

/** For `readRecords`, if the migrator adds a row to `table` for each migration. */
export function countRows(table: string): ReadRecords {
  return async (tx) => {
    const { rows } = await tx.read(`PRAGMA table_info(${quoteName(table)})`);
    return rows.length === 0 ? 0 : (await tx.read(`SELECT count(*) FROM ${quoteName(table)}`)).arrays[0]![0];
  };
}

/** An error of Quorate has the outcome `unknown` if earlier transactions of the migration have committed. */
export function runMigration<T>(
  transact: Transact,
  work: (connection: SqlTransaction) => T | PromiseLike<T>,
  options: MigrationOptions,
): Promise<T> {
  return new MigrationConnection(transact, options).run(work);
}

class MigrationConnection {
  readonly #chain: TransactionChain;
  readonly #isWrapped: boolean;
  readonly #record: Step | undefined;
  #scope: Scope | null = null;
  #hasDeferredCommit = false;
  #failure: unknown = null;
  #hasEnded = false;
  #idle: Promise<void> = Promise.resolve();

  constructor(transact: Transact, { isWrapped, readRecords, record }: MigrationOptions) {
    this.#chain = new TransactionChain(transact, readRecords);
    this.#isWrapped = isWrapped;
    this.#record = record;
  }

  async run<T>(work: (connection: SqlTransaction) => T | PromiseLike<T>): Promise<T> {
    try {
      if (this.#isWrapped) await this.#begin("begin");
      return await this.#runToEnd(work);
    } catch (error) {
      if (!(error instanceof QuorateError) || !this.#chain.hasCommitted) throw error;
      const message = `${error.message} (What the migration had committed before stays.)`;
      throw new QuorateError(error.code, message, { outcome: "unknown", detail: error.detail, cause: error });
    } finally {
      await this.#chain.end("rollback");
    }
  }

  async #runToEnd<T>(work: (connection: SqlTransaction) => T | PromiseLike<T>): Promise<T> {
    try {
      const value = await this.#call(work);
      this.#requireUsable();
      if (this.#scope !== null && (!this.#isWrapped || this.#scope.hasNestedBegin))
        throw refusal("the migration has left a transaction open, which is rolled back. End it with COMMIT");
      if (this.#record !== undefined) await this.#runStep(this.#record);
      this.#scope = null;
      return value;
    } finally {
      if (this.#failure === null) {
        if (this.#scope !== null) await this.#rollBack();
        await this.#chain.end("commit");
      }
    }
  }

  async #call<T>(work: (connection: SqlTransaction) => T | PromiseLike<T>): Promise<T> {
    const run = <Row>(sql: string, values: SqlValues = []): Promise<SqlRunResult<Row>> =>
      this.#enqueue([toWellFormed(sql), toStoredValues(values)]) as Promise<SqlRunResult<Row>>;
    const exec = async (script: string): Promise<void> => {
      await this.#enqueue([toWellFormed(script), null]);
    };
    try {
      return await work(argument.withCheckedArguments("tx", { run, read: run, exec }, TX_ARGUMENTS));
    } finally {
      this.#hasEnded = true;
      await this.#idle;
    }
  }

  #enqueue(step: Step): Promise<SqlRunResult> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded)
        throw new QuorateError("CLOSED", "The migration has ended. Await each of its statements.", {
          outcome: "not-applied",
        });
      const onFailure = (error: Error): void => {
        // The error fails the whole migration if its function has returned, or after a nested BEGIN: no ROLLBACK can undo the rest.
        if (this.#hasEnded || this.#scope?.hasNestedBegin === true) this.#failure ??= error;
        reject(error);
      };
      this.#idle = this.#idle.then(() => this.#runStep(step)).then(resolve, onFailure);
    });
  }

  async #runStep([sql, values]: Step): Promise<SqlRunResult> {
    // A script must not commit its first statements before a later one is refused.
    requireValues(sql, values);
    const none: SqlRunResult = { rows: [], arrays: [], changes: 0, lastInsertRowid: 0 };
    if (values === null) {
      for (const { text, tokens } of splitScript(sql)) await this.#runStatement([text, null], tokens);
      return none;
    }
    const [first, second] = splitScript(sql);
    // The executor refuses anything but one statement.
    const tokens = first !== undefined && second === undefined ? first.tokens : [];
    return (await this.#runStatement([sql, values], tokens)) ?? none;
  }

  async #runStatement(step: Step, tokens: Tokens): Promise<SqlRunResult | void> {
    const control = controlOf(tokens);
    if (control?.verb === "rollback" && this.#failure === null) return this.#rollBack();
    this.#requireUsable();
    if (control?.verb === "begin") return this.#begin("begin");
    if (control?.verb === "commit") return this.#commit();
    if (control !== null) return this.#runSavepoint(step, control.verb, control.name);
    const foreignKeys = foreignKeysSetBy(tokens);
    if (this.#scope !== null) {
      if (foreignKeys === null || this.#isWrapped) return this.#runInChain(step, tokens);
      // SQLite ignores this pragma within a transaction.
      if (foreignKeys && !this.#chain.foreignKeys) throw pragmaIgnored("connection");
      return undefined;
    }
    if (foreignKeys !== null) return this.#setForeignKeys(foreignKeys);
    // It would only shrink the file.
    if (["vacuum", "vacuum main"].includes(tokens.join(" "))) return undefined;
    try {
      return await this.#runInChain(step, tokens);
    } finally {
      // A statement with OR FAIL keeps some of its changes.
      await this.#commitChain("may-defer");
    }
  }

  async #runInChain(step: Step, tokens: Tokens): Promise<SqlRunResult | void> {
    const result = await this.#chain.run(step, tokens);
    const name = pragmaSetBy(tokens)?.name ?? "";
    if (MIGRATION_FLAGS.includes(name)) this.#chain.flags.set(name, step[0]);
    // Foreign keys stay off, so the next transactions must also refuse the statements that rely on them.
    if (name === "foreign_keys" && !this.#chain.foreignKeys) this.#chain.flags.set(name, step[0]);
    return result;
  }

  async #setForeignKeys(areOn: boolean): Promise<void> {
    if (areOn !== this.#chain.foreignKeys) await this.#commitChain("now");
    this.#chain.foreignKeys = areOn;
    this.#chain.flags.delete("foreign_keys");
  }

  async #begin(openedBy: Scope["openedBy"]): Promise<void> {
    if (this.#scope !== null) {
      if (!this.#isWrapped || this.#scope.hasNestedBegin)
        throw refusal("cannot start a transaction within a transaction");
      this.#scope.hasNestedBegin = true;
      return;
    }
    // If this transaction turns foreign keys off, that must not reach back into earlier ones.
    if (this.#isWrapped) await this.#commitChain("now");
    if (this.#hasDeferredCommit) await this.#chain.run([`SAVEPOINT ${OWN_SAVEPOINT}`, null]);
    this.#scope = { openedBy, savepoints: [], hasNestedBegin: false, failure: null };
  }

  async #commit(): Promise<void> {
    const scope = this.#scope;
    if (scope === null) throw refusal("cannot commit - no transaction is active");
    if (scope.hasNestedBegin) {
      scope.hasNestedBegin = false;
      return;
    }
    try {
      if (this.#hasDeferredCommit) await this.#chain.run([`RELEASE ${OWN_SAVEPOINT}`, null]);
      await this.#commitChain(this.#isWrapped || scope.savepoints.length > 0 ? "now" : "may-defer");
    } catch (error) {
      scope.failure = error;
      throw error;
    }
    this.#scope = null;
  }

  async #rollBack(): Promise<void> {
    if (this.#scope === null) throw refusal("cannot rollback - no transaction is active");
    this.#scope = null;
    if (!this.#hasDeferredCommit) return this.#chain.rollBack();
    try {
      await this.#chain.run([`ROLLBACK TO ${OWN_SAVEPOINT}; RELEASE ${OWN_SAVEPOINT}`, null]);
    } catch (error) {
      this.#failure = error;
      throw error;
    }
    return this.#commitChain("may-defer");
  }

  async #runSavepoint(step: Step, verb: string, name: string): Promise<void> {
    if (this.#scope === null && verb === "savepoint") await this.#begin("savepoint");
    if (this.#scope === null) throw refusal(`no such savepoint: ${name}`);
    const { savepoints, openedBy } = this.#scope;
    await this.#chain.run(step);
    if (verb === "savepoint") savepoints.push(name);
    else savepoints.length = savepoints.lastIndexOf(name) + (verb === "release" ? 0 : 1);
    if (openedBy === "savepoint" && savepoints.length === 0) await this.#commit();
  }

  async #commitChain(when: "now" | "may-defer"): Promise<void> {
    try {
      const isDeferred = when === "may-defer" && (await this.#chain.shouldDefer());
      if (!isDeferred) await this.#chain.commit();
      this.#hasDeferredCommit = isDeferred;
    } catch (error) {
      if (this.#hasDeferredCommit || !isFaultOfSql(error)) this.#failure = error;
      await this.#chain.end("rollback");
      throw error;
    }
  }

  #requireUsable(): void {
    const failure = this.#failure ?? this.#scope?.failure ?? null;
    if (failure !== null) throw failure as Error;
  }
}

/** A migration may catch such an error, and go on. */
function isFaultOfSql(error: unknown): boolean {
  const sqliteCode = error instanceof QuorateError ? error.detail["sqliteCode"] : undefined;
  return sqliteCode !== undefined && sqliteCode !== RESULT.busySnapshot && sqliteCode !== RESULT.busy;
}

function refusal(message: string): QuorateError {
  return toUserError(new Refusal(message));
}
