import assert from "node:assert/strict";
import type { SQLInputValue } from "node:sqlite";
import { type Dialect, type Generated, Kysely, sql, SqliteDialect } from "kysely";
import { type Migration, Migrator } from "kysely/migration";
import { kyselyDialect } from "quorate/sqlite";
import { close, db, openPlain, release } from "../launch.ts";

interface Shop {
  items: { id: number; price: number; stock: number };
  orders: { id: Generated<number>; item: number; paid: number };
}

const MIGRATIONS: Migration[] = [
  {
    async up(orm) {
      await sql`CREATE TABLE items (id INTEGER PRIMARY KEY, price, stock)`.execute(orm);
      await sql`CREATE TABLE orders (id INTEGER PRIMARY KEY, item REFERENCES items ON DELETE CASCADE, paid)`.execute(
        orm,
      );
      await orm.insertInto("items").values({ id: 1, price: 5, stock: 100 }).execute();
    },
  },
  {
    async up(orm) {
      await sql`PRAGMA foreign_keys = OFF`.execute(orm);
      await orm.transaction().execute(async (tx) => {
        await sql`CREATE TABLE next (id INTEGER PRIMARY KEY, price NOT NULL, stock)`.execute(tx);
        await sql`INSERT INTO next SELECT id, price * 100, stock FROM items`.execute(tx);
        await tx.schema.dropTable("items").execute();
        await tx.schema.alterTable("next").renameTo("items").execute();
      });
      await sql`PRAGMA foreign_keys = ON`.execute(orm);
    },
  },
];

function open(): Dialect {
  if (db !== null) return kyselyDialect(db, SqliteDialect);
  const plain = openPlain();
  function prepare(text: string) {
    const statement = plain.prepare(text);
    return {
      reader: statement.columns().length > 0,
      all: (values: readonly unknown[]) => statement.all(...(values as SQLInputValue[])),
      run: (values: readonly unknown[]) => statement.run(...(values as SQLInputValue[])),
      iterate: (values: readonly unknown[]) => statement.all(...(values as SQLInputValue[])).values(),
    };
  }
  return new SqliteDialect({ database: { prepare, close: () => plain.close() } });
}

const orm = new Kysely<Shop>({ dialect: open() });
const getMigrations = async () => Object.fromEntries(MIGRATIONS.slice(0, release).entries());
assert.ifError((await new Migrator({ db: orm, provider: { getMigrations } }).migrateToLatest()).error);
assert.deepEqual(
  (await orm.introspection.getTables()).map(({ name }) => name),
  ["items", "orders"],
);

async function takeOrder(): Promise<void> {
  await orm.transaction().execute(async (tx) => {
    const { id, price, stock } = await tx.selectFrom("items").selectAll().executeTakeFirstOrThrow();
    const { numUpdatedRows } = await tx
      .updateTable("items")
      .set({ stock: stock - 1 })
      .executeTakeFirstOrThrow();
    assert.equal(numUpdatedRows, 1n);
    await tx.insertInto("orders").values({ item: id, paid: price }).execute();
  });
  const { insertId } = await orm.insertInto("orders").values({ item: 1, paid: 0 }).executeTakeFirstOrThrow();
  const tx = await (await orm.startTransaction().execute()).savepoint("all").execute();
  await tx.deleteFrom("orders").execute();
  await tx.rollbackToSavepoint("all").execute();
  await tx.deleteFrom("orders").where("id", "=", Number(insertId)).execute();
  await tx.commit().execute();
}

await Promise.all(Array.from({ length: 10 }, takeOrder));
await orm.destroy();
await close();
