/**
 * `quorate/sqlite`: a SQLite file as a replicated store (docs/guide/sqlite.md).
 *
 * - `database.ts` is the API, and `command.ts` turns its calls into entries of the log.
 * - `store.ts` implements the store on `file.ts`, which owns the connections and the lock.
 * - `executor.ts` applies commands, and its header lists what makes them deterministic.
 * - `transaction.ts` runs interactive transactions. `migrate.ts`, `drizzle.ts` and `kysely.ts` build on them.
 */
export { sqlCommand } from "./command.ts";
export { replicateSqlite } from "./database.ts";
export { type DrizzleBatch, drizzleMigrator, type DrizzleQuery, openDrizzle } from "./drizzle.ts";
export { kyselyDialect } from "./kysely.ts";
export { sqliteStore } from "./store.ts";
export type {
  ReplicatedSqlite,
  SqlCallOptions,
  SqlCommand,
  SqlCommandOptions,
  SqlCommandResult,
  SqlInput,
  SqliteDatabase,
  SqliteStore,
  SqliteStoreOptions,
  SqlListCommand,
  SqlMigration,
  SqlRow,
  SqlRows,
  SqlRunResult,
  SqlStatement,
  SqlTransaction,
  SqlTransactionOptions,
  SqlValue,
  SqlValues,
} from "./types.ts";
