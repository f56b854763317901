/**
 * `quorate/sqlite`: a SQLite file as a replicated store (docs/guide/sqlite.md).
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 * import { replicateSqlite } from "quorate/sqlite";
 *
 * await using q = connect("127.0.0.1:7401");
 * await using db = await replicateSqlite(q, "notes", "notes.db");
 * await db.exec("CREATE TABLE IF NOT EXISTS notes (text TEXT)");
 * await db.run("INSERT INTO notes VALUES (?)", ["hello"]);
 * console.log((await db.read("SELECT text FROM notes")).rows);
 * ```
 * @packageDocumentation
 */

export { sqlCommand } from "./commands/command.ts";
export { replicateSqlite } from "./database.ts";
export { type DrizzleBatch, type DrizzleQuery, openDrizzle } from "./adapters/drizzle.ts";
export { drizzleMigrator } from "./adapters/drizzle-migrator.ts";
export { kyselyDialect } from "./adapters/kysely.ts";
export { sqliteStore } from "./file/store.ts";
export type {
  SqlCallOptions,
  SqlCommand,
  SqlCommandOptions,
  SqlCommandResult,
  SqlInput,
  SqliteDatabase,
  SqliteStore,
  SqliteStoreOptions,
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
