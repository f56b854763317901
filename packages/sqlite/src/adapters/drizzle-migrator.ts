/**
 * Runs the migrations of drizzle-kit in one transaction, as Drizzle's migrator for files does.
 *
 * There is one exception. drizzle-kit rebuilds tables after `PRAGMA foreign_keys = OFF`, which a file ignores within that
 * transaction, so that cascades delete rows. Here the pragma works, and its migration gets a transaction of its own.
 */
import { argument, QuorateError } from "@quorate/base";
import { controlOf, foreignKeysSetBy, splitScript } from "../commands/outline.ts";
import { quoteName } from "../driver.ts";
import { countRows } from "../migrations/migration-connection.ts";
import type { SqliteDatabase } from "../types.ts";
import { connectionOf, type OrmTransaction, parseQuery, type Query, runAll } from "./connection.ts";

interface Migration {
  readonly table: string;
  readonly date: string;
  /** The last statement records the migration in `table`. */
  readonly statements: readonly Query[];
}

/** Drizzle's migrator puts this after the statements of each migration. */
const RECORD = /^INSERT INTO `(.+)` \("hash", "created_at"\) VALUES\('\w+', '(\d+)'\)$/u;

/**
 * Returns the callback for Drizzle's `migrate`. It runs each migration once, also if several processes start together.
 *
 * @example
 * ```ts
 * import { drizzle } from "drizzle-orm/sqlite-proxy";
 * import { migrate } from "drizzle-orm/sqlite-proxy/migrator";
 * import { connect } from "quorate";
 * import { drizzleMigrator, openDrizzle, replicateSqlite } from "quorate/sqlite";
 *
 * const db = await replicateSqlite(connect(), "shop", "shop.db");
 * const orm = openDrizzle(db, (query, batch) => drizzle(query, batch));
 * await migrate(orm, drizzleMigrator(db), { migrationsFolder: "drizzle" });
 * ```
 */
export function drizzleMigrator(db: SqliteDatabase): (queries: readonly string[]) => Promise<void> {
  const connection = connectionOf(db, "drizzleMigrator");
  argument.checkArguments("drizzleMigrator", { db: argument.anything }, arguments);
  const newTransaction = [parseQuery("COMMIT"), parseQuery("BEGIN")];
  return async (queries) => {
    const migrations = splitMigrations(queries);
    const { foreignKeys } = connection;
    if (migrations.length === 0) return;
    await connection.migrate({ isWrapped: true, readRecords: countRows(migrations[0]!.table) }, async (tx) => {
      let depth = 1;
      for (const { statements } of await findDue(tx, migrations)) {
        const outline = outlineOf(statements, depth);
        const runsAlone = foreignKeys && outline.turnsKeysOffWithin;
        if (runsAlone && depth === 1) await runAll(tx, newTransaction);
        await runAll(tx, statements);
        depth = outline.depth;
        if (runsAlone && depth === 1) await runAll(tx, newTransaction);
      }
    });
  };
}

function splitMigrations(scripts: readonly string[]): Migration[] {
  const migrations: Migration[] = [];
  const statements: Query[] = [];
  for (const script of scripts) {
    for (const { text } of splitScript(script)) statements.push(parseQuery(text));
    const [, table, date] = RECORD.exec(script) ?? [];
    if (table !== undefined && date !== undefined) migrations.push({ table, date, statements: statements.splice(0) });
  }
  if (statements.length === 0) return migrations;
  const message =
    "drizzleMigrator: the statements do not end with the record of a migration. Pass this callback to migrate of Drizzle 0.45.";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** Another process may have run some since Drizzle has looked. */
async function findDue(tx: OrmTransaction, migrations: readonly Migration[]): Promise<Migration[]> {
  const { arrays } = await tx.query(parseQuery(`SELECT created_at FROM ${quoteName(migrations[0]!.table)}`));
  const recorded = arrays.map(([date]) => Number(date));
  const due: Migration[] = [];
  for (const migration of migrations) {
    // Drizzle knows a migration by its date, which several may share.
    const index = recorded.indexOf(Number(migration.date));
    if (index < 0) due.push(migration);
    else recorded.splice(index, 1);
  }
  return due;
}

/** A depth counts the open BEGINs, including that of the migrator. */
function outlineOf(statements: readonly Query[], depthBefore: number): { depth: number; turnsKeysOffWithin: boolean } {
  let depth = depthBefore;
  let turnsKeysOffWithin = false;
  for (const { tokens } of statements) {
    const verb = controlOf(tokens)?.verb;
    if (verb === "begin") depth += 1;
    if (verb === "commit") depth -= 1;
    if (verb === "rollback") depth = 0;
    turnsKeysOffWithin ||= depth > 0 && foreignKeysSetBy(tokens) === false;
  }
  return { depth, turnsKeysOffWithin };
}
