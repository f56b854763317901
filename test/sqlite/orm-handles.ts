/** Gives both ORMs one interface, on a replica and on a plain file. */
import { sql as drizzleSql } from "drizzle-orm";
import { SQLiteSyncDialect } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { Kysely, sql, SqliteDialect } from "kysely";
import { Migrator } from "kysely/migration";
import { drizzleMigrator, kyselyDialect, openDrizzle } from "../../packages/sqlite/src/index.ts";

export interface Handle {
  rows(text: string): Promise<unknown[][]>;
  run(text: string): Promise<{ changes: number; rowid: number }>;
  /** On the handle of a transaction, this is a savepoint. */
  transaction<T>(work: (tx: Handle) => Promise<T>): Promise<T>;
  migrate(table: string, migrations: string[][]): Promise<void>;
}

function drizzleHandle(orm, migrate?): Handle {
  return {
    rows: (text) => orm.values(drizzleSql.raw(text)).execute(),
    async run(text) {
      const { changes, lastInsertRowid } = await orm.run(text).execute();
      return { changes, rowid: lastInsertRowid };
    },
    transaction: (work) => orm.transaction((tx) => work(drizzleHandle(tx))),
    migrate,
  };
}

function kyselyHandle(orm): Handle {
  const handle: Handle = {
    rows: async (text) => (await sql.raw(text).execute(orm)).rows.map(Object.values),
    async run(text) {
      const { numAffectedRows, insertId } = await sql.raw(text).execute(orm);
      return { changes: Number(numAffectedRows), rowid: Number(insertId) };
    },
    async transaction(work) {
      if (!orm.isTransaction) return orm.transaction().execute((tx) => work(kyselyHandle(tx)));
      await handle.run("SAVEPOINT nested");
      try {
        return await work(handle);
      } catch (error) {
        await handle.run("ROLLBACK TO nested");
        throw error;
      } finally {
        await handle.run("RELEASE nested");
      }
    },
    async migrate(migrationTableName, migrations) {
      const toMigration = (texts) => ({
        async up(db) {
          for (const text of texts) await sql.raw(text).execute(db);
        },
      });
      const provider = { getMigrations: async () => Object.fromEntries(migrations.map(toMigration).entries()) };
      const { error } = await new Migrator({ db: orm, provider, migrationTableName }).migrateToLatest();
      if (error !== undefined) throw error as Error;
    },
  };
  return handle;
}

export const ORMS = {
  Drizzle: {
    onReplica: (db) =>
      drizzleHandle(openDrizzle(db, drizzle), async (table, migrations) => {
        await db.run(`CREATE TABLE ${table} (hash, created_at numeric)`);
        const record = (date) => `INSERT INTO \`${table}\` ("hash", "created_at") VALUES('h', '${date}')`;
        await drizzleMigrator(db)(migrations.flatMap((texts, date) => [...texts, record(date)]));
      }),
    onFile(file) {
      function execute(text, values, method) {
        const statement = file.prepare(text);
        statement.setReturnArrays(true);
        return method === "run" ? statement.run(...values) : { rows: statement.all(...values) };
      }
      // This is the migrator of Drizzle's drivers for files.
      const dialect = new SQLiteSyncDialect();
      function values(query) {
        const { sql: text, params } = dialect.sqlToQuery(query);
        return execute(text, params, "values").rows;
      }
      return drizzleHandle(
        drizzle(async (...query) => execute(...query)),
        async (migrationsTable, migrations) => {
          const files = migrations.map((texts, folderMillis) => ({ sql: texts, folderMillis, hash: "h" }));
          dialect.migrate(files, { run: values, values }, { migrationsTable });
        },
      );
    },
  },
  Kysely: {
    onReplica: (db) => kyselyHandle(new Kysely({ dialect: kyselyDialect(db, SqliteDialect) })),
    onFile(file) {
      function prepare(text) {
        const statement = file.prepare(text);
        const reader = statement.columns().length > 0;
        return { reader, all: (values) => statement.all(...values), run: (values) => statement.run(...values) };
      }
      return kyselyHandle(new Kysely({ dialect: new SqliteDialect({ database: { prepare } }) }));
    },
  },
};
