/**
 * `quorate/sqlite`: a SQLite file as a replicated store (docs/guide/sqlite.md).
 *
 * - `database.ts` is the API, and `command.ts` turns its calls into entries of the log.
 * - `store.ts` implements the store on `file.ts`, which owns the connections and the lock.
 * - `executor.ts` applies commands, and its header lists what makes them deterministic.
 */
export { sqlCommand } from "./command.ts";
export { replicateSqlite } from "./database.ts";
export { sqliteStore } from "./store.ts";
export type {
  ReplicatedSqlite,
  SqlCallOptions,
  SqlCommand,
  SqlCommandOptions,
  SqlCommandResult,
  SqlInput,
  SqliteStore,
  SqliteStoreOptions,
  SqlListCommand,
  SqlRow,
  SqlRows,
  SqlRunResult,
  SqlStatement,
  SqlValue,
  SqlValues,
} from "./types.ts";
