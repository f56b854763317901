import assert from "node:assert/strict";
import { test } from "node:test";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { Kysely, sql, SqliteDialect } from "kysely";
import { Migrator } from "kysely/migration";
import { drizzleMigrator, kyselyDialect, openDrizzle, sqlCommand } from "../../packages/sqlite/src/index.ts";
import { NEEDS_SQLITE } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)";
const ADD = "UPDATE counter SET n = n + 1";
const READ = "SELECT n FROM counter";
const counter = sqliteTable("counter", { n: integer() });

test("Drizzle keeps concurrent transactions apart, and its prepared queries join them", NEEDS_SQLITE, async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const orm = openDrizzle(db, drizzle);
  const prepared = orm.select().from(counter).prepare();
  const leaked = [];
  await Promise.allSettled(
    Array.from({ length: 12 }, (_, caller) =>
      orm.transaction(async (tx) => {
        leaked.push(tx);
        const { n } = await prepared.get();
        await orm.transaction(() => orm.batch([orm.update(counter).set({ n: n + 1 })]));
        if (caller % 3 === 0) tx.rollback();
      }),
    ),
  );
  await assert.rejects(
    async () => leaked[0].run(ADD),
    (error) => (error.cause ?? error).code === "CLOSED",
  );
  assert.deepEqual([await orm.all(READ), await orm.get(READ), await orm.values(READ)], [[{ n: 8 }], { n: 8 }, [[8]]]);
  assert.deepEqual(await orm.batch([orm.get(READ), orm.select().from(counter)]), [{ n: 8 }, [{ n: 8 }]]);
  assert.equal(await orm.$count(counter), 1);
  assert.equal((await orm.run("WITH x AS (SELECT 1) DELETE FROM counter")).changes, 1);
  assert.equal(await prepared.get(), undefined);
});

test("a migration that Drizzle has found due in three processes runs once", NEEDS_SQLITE, async (t) => {
  const { replicas } = await startReplicas(t, `${SCHEMA}; CREATE TABLE done (hash, created_at numeric)`);
  const queries = [ADD, `INSERT INTO \`done\` ("hash", "created_at") VALUES('ab', '17')`];
  await Promise.all(replicas.map((db) => drizzleMigrator(db)(queries)));
  await assert.rejects(drizzleMigrator(replicas[0])([ADD]), { code: "BAD_OPTION" });
  assert.equal(await firstValue(replicas[0], READ), 1);
});

test(
  "Kysely's own writes never conflict with its transactions, and another conflict is an error",
  NEEDS_SQLITE,
  async (t) => {
    const { replicas } = await startReplicas(t, SCHEMA);
    const orms = replicas.map((db) => new Kysely({ dialect: kyselyDialect(db, SqliteDialect) }));
    const add = (orm, meanwhile?) =>
      orm.transaction().execute(async (tx) => {
        const { n } = await tx.selectFrom("counter").selectAll().executeTakeFirst();
        await tx
          .updateTable("counter")
          .set({ n: n + 1 })
          .execute();
        await meanwhile?.();
      });
    for (let round = 0; round < 5; round++)
      await Promise.all(orms.flatMap((orm) => [add(orm), sql.raw(ADD).execute(orm)]));
    await assert.rejects(
      add(orms[0], () => Promise.reject(new Error("mine"))),
      /mine/u,
    );
    await assert.rejects(
      add(orms[0], () => replicas[1].replica.call(sqlCommand([[ADD]]))),
      { outcome: "not-applied", detail: { sqliteCode: 517 } },
    );
    assert.deepEqual(await Array.fromAsync(orms[2].selectFrom("counter").selectAll().stream()), [{ n: 31 }]);
  },
);

test(
  "Kysely's migrator runs each migration once, and a failed one rolls back its own transaction",
  NEEDS_SQLITE,
  async (t) => {
    const { replicas } = await startReplicas(t, SCHEMA);
    const up = (orm) => sql.raw(ADD).execute(orm);
    const failing = (orm) => orm.transaction().execute((tx) => up(tx).then(() => Promise.reject(new Error("mine"))));
    const provider = { getMigrations: async () => ({ a: { up, down: up }, b: { up: failing } }) };
    const migrators = replicas.map(
      (db) =>
        new Migrator({
          db: new Kysely({ dialect: kyselyDialect(db, SqliteDialect) }),
          provider,
          migrationTableName: "done",
        }),
    );
    for (const { error } of await Promise.all(migrators.map((migrator) => migrator.migrateToLatest())))
      assert.equal(error.message, "mine");
    assert.equal(await firstValue(replicas[0], READ), 1);
    assert.ifError((await migrators[0].migrateDown()).error);
    assert.equal(await firstValue(replicas[0], READ), 2);
  },
);

test("a failed batch within a transaction of Drizzle undoes no concurrent statement", NEEDS_SQLITE, async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const orm = openDrizzle(db, drizzle);
  const batch = (...texts) => orm.batch(texts.map((text) => orm.run(text)));
  await orm.transaction((tx) =>
    Promise.allSettled([batch(ADD), batch(ADD, "SELECT nothing_"), tx.run(ADD), orm.transaction(() => tx.run(ADD))]),
  );
  assert.equal(await firstValue(db, READ), 3);
});

test("a synchronous function does not commit half of its transaction", NEEDS_SQLITE, async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const orm = openDrizzle(db, drizzle);
  for (const texts of [
    [ADD, "SELECT nothing_"],
    ["SELECT nothing_", ADD],
  ]) {
    const work = (tx) => void Promise.allSettled(texts.map((text) => tx.run(text)));
    await assert.rejects(db.transaction(work), { code: "REFUSED", outcome: "not-applied" });
  }
  await assert.rejects(
    orm.transaction((tx) => void tx.update(counter).set({ n: 7 }).run()),
    { code: "BAD_OPTION", message: /await each query/u },
  );
  assert.equal(await orm.transaction(() => "no query"), "no query");
  assert.equal(await firstValue(db, READ), 0);
});
