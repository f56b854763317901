import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { eq, TransactionRollbackError } from "drizzle-orm";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { migrate } from "drizzle-orm/sqlite-proxy/migrator";
import { drizzleMigrator, openDrizzle } from "quorate/sqlite";
import { close, db, file, openPlain, release } from "../launch.ts";

declare module "drizzle-orm/sqlite-proxy" {
  interface SqliteRemoteResult {
    changes: number;
  }
}

const items = sqliteTable("items", {
  id: integer().primaryKey(),
  price: integer().notNull(),
  stock: integer().notNull(),
});
const orders = sqliteTable("orders", { id: integer().primaryKey(), item: integer(), paid: integer() });
const schema = { items, orders };
const MIGRATIONS = [
  `CREATE TABLE items (id INTEGER PRIMARY KEY, price, stock); INSERT INTO items VALUES (1, 5, 100);--> statement-breakpoint
   CREATE TABLE orders (id INTEGER PRIMARY KEY, item REFERENCES items ON DELETE CASCADE, paid);`,
  `PRAGMA foreign_keys=OFF;--> statement-breakpoint
   CREATE TABLE __new_items (id INTEGER PRIMARY KEY, price NOT NULL, stock);--> statement-breakpoint
   INSERT INTO __new_items SELECT id, price * 100, stock FROM items; DROP TABLE items;--> statement-breakpoint
   ALTER TABLE __new_items RENAME TO items; PRAGMA foreign_keys=ON;`,
];

function open() {
  if (db !== null)
    return { orm: openDrizzle(db, (query, batch) => drizzle(query, batch, { schema })), migrator: drizzleMigrator(db) };
  const plain = openPlain();
  const orm = drizzle(
    async (sql, values, method) => {
      if (method === "run") return { rows: [], ...plain.prepare(sql).run(...values) };
      const rows = plain
        .prepare(sql)
        .all(...values)
        .map(Object.values);
      return { rows: method === "get" ? rows[0]! : rows };
    },
    { schema },
  );
  return { orm, migrator: async (queries: string[]) => plain.exec(queries.join(";")) };
}

const migrationsFolder = `${file}-migrations`;
const entries = MIGRATIONS.slice(0, release).map((_, tag) => ({ tag, when: 1_700_000_000_000 + tag }));
mkdirSync(`${migrationsFolder}/meta`, { recursive: true });
writeFileSync(`${migrationsFolder}/meta/_journal.json`, JSON.stringify({ entries }));
for (const { tag } of entries) writeFileSync(`${migrationsFolder}/${tag}.sql`, MIGRATIONS[tag]!);

const { orm, migrator } = open();
await migrate(orm, migrator, { migrationsFolder });
for (let order = 0; order < 10; order++) {
  await orm.transaction(async (tx) => {
    const { id, price, stock } = (await tx.query.items.findFirst())!;
    const { changes } = await tx
      .update(items)
      .set({ stock: stock - 1 })
      .where(eq(items.id, id));
    assert.equal(changes, 1);
    await tx.insert(orders).values({ item: id, paid: price });
    const undone = tx.transaction(async (inner) => {
      await inner.delete(orders);
      inner.rollback();
    });
    await assert.rejects(undone, TransactionRollbackError);
  });
  const [gift] = await orm.insert(orders).values({ item: 1, paid: 0 }).returning();
  assert.equal((await orm.delete(orders).where(eq(orders.id, gift!.id))).changes, 1);
}
await close();
