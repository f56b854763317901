/** Runs each migration once: the check that it is due, its statements and its record are one transaction, unless it commits. */
import { argument, QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { SQL_RULE } from "../commands/command.ts";
import { type Coordinator, coordinatorOf } from "../transactions/coordinator.ts";
import type { SqliteDatabase, SqlMigration, SqlTransaction } from "../types.ts";
import { countRows, runMigration } from "./migration-connection.ts";

const CREATE = "CREATE TABLE IF NOT EXISTS quorate_migrations (name TEXT PRIMARY KEY, applied_at TEXT)";
const RECORD = "INSERT OR IGNORE INTO quorate_migrations VALUES (?, datetime())";
const MIGRATION_RULE = argument.knownFields({
  name: argument.text(1),
  up: argument.anyOf(SQL_RULE, argument.callback),
});

export const MIGRATIONS_RULE: argument.ArgumentRule = (list) => {
  const expected = argument.listOf(MIGRATION_RULE)(list);
  if (expected !== "") return expected;
  const names = (list as SqlMigration[]).map(({ name }) => name);
  return new Set(names).size === names.length ? "" : "a list with distinct names";
};

export async function migrate(
  db: SqliteDatabase,
  migrations: readonly SqlMigration[],
  options: CallOptions = {},
): Promise<string[]> {
  const coordinator = coordinatorOf(db, "migrate");
  // A start with nothing to do neither takes the lock nor writes.
  const { rows: tables } = await db.read("SELECT 1 FROM sqlite_schema WHERE name = 'quorate_migrations'", [], options);
  const done = tables.length === 0 ? [] : db.readLocal("SELECT name FROM quorate_migrations").arrays.flat();
  const applied: string[] = [];
  for (const migration of migrations.filter(({ name }) => !done.includes(name))) {
    try {
      if (await migrateOnce(coordinator, migration, options)) applied.push(migration.name);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const message = `The migration ${JSON.stringify(migration.name)} has failed: ${error.message}`;
      throw new QuorateError(error.code, message, {
        outcome: error.outcome,
        detail: { ...error.detail, migration: migration.name },
        cause: error,
      });
    }
  }
  return applied;
}

/** Returns whether the migration was due. */
function migrateOnce(coordinator: Coordinator, migration: SqlMigration, options: CallOptions): Promise<boolean> {
  return coordinator.withLock({ ...options, retry: true }, (transact) =>
    runMigration(transact, (tx) => runIfDue(tx, migration), {
      isWrapped: true,
      readRecords: countRows("quorate_migrations"),
      record: [RECORD, [migration.name]],
    }),
  );
}

async function runIfDue(tx: SqlTransaction, migration: SqlMigration): Promise<boolean> {
  await tx.run(CREATE);
  const { rows } = await tx.read("SELECT 1 FROM quorate_migrations WHERE name = ?", [migration.name]);
  if (rows.length > 0) return false;
  await (typeof migration.up === "string" ? tx.exec(migration.up) : migration.up(tx));
  return true;
}
