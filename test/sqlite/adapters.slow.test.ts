import assert from "node:assert/strict";
import { test } from "node:test";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { Kysely, sql, SqliteDialect } from "kysely";
import { Migrator } from "kysely/migration";
import { drizzleMigrator, kyselyDialect, openDrizzle, sqlCommand } from "../../packages/sqlite/src/index.ts";
import { ORMS } from "./orm-handles.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)";
const ADD = "UPDATE counter SET n = n + 1";
const READ = "SELECT n FROM counter";
const counter = sqliteTable("counter", { n: integer() });

test("Drizzle keeps concurrent transactions apart, and its prepared queries join them", async (t) => {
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

test("a migration that Drizzle has found due in three processes runs once", async (t) => {
  const { replicas } = await startReplicas(t, `${SCHEMA}; CREATE TABLE done (hash, created_at numeric)`);
  const queries = [ADD, `INSERT INTO \`done\` ("hash", "created_at") VALUES('ab', '17')`];
  await Promise.all(replicas.map((db) => drizzleMigrator(db)(queries)));
  await assert.rejects(drizzleMigrator(replicas[0])([ADD]), { code: "BAD_OPTION" });
  assert.equal(await firstValue(replicas[0], READ), 1);
});

test("Kysely's own writes never conflict with its transactions, and another conflict is an error", async (t) => {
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
});

test("Kysely's migrator runs each migration once, and a failed one rolls back its own transaction", async (t) => {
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
});

test("a failed batch within a transaction of Drizzle undoes no concurrent statement", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const orm = openDrizzle(db, drizzle);
  const batch = (...texts) => orm.batch(texts.map((text) => orm.run(text)));
  await orm.transaction((tx) =>
    Promise.allSettled([batch(ADD), batch(ADD, "SELECT nothing_"), tx.run(ADD), orm.transaction(() => tx.run(ADD))]),
  );
  assert.equal(await firstValue(db, READ), 3);
});

test("a synchronous function does not commit half of its transaction", async (t) => {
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

const FAMILY = `${SCHEMA}; CREATE TABLE parents (id INTEGER PRIMARY KEY); CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE);
  INSERT INTO parents VALUES (1), (2), (3); INSERT INTO children SELECT id FROM parents`;
const isRefused = (error) => (error.code ?? error.cause.code) === "REFUSED";

for (const [name, { onReplica }] of Object.entries(ORMS))
  test(`with ${name}, the state of the connection is right or refused`, async (t) => {
    const [db] = (await startReplicas(t, FAMILY)).replicas;
    const orm = onReplica(db);
    assert.deepEqual(await orm.rows("PRAGMA journal_mode = WAL"), [["wal"]]);
    for (const pragma of ["busy_timeout = 5000", "main.synchronous(NORMAL)", "mmap_size = 1000", "optimize;"])
      await orm.run(`PRAGMA ${pragma}`);
    assert.deepEqual(await orm.rows("PRAGMA busy_timeout"), [[5000]]);
    for (const text of [
      "PRAGMA recursive_triggers = ON",
      "PRAGMA defer_foreign_keys = ON",
      `PRAGMA optimize; ${ADD}`,
      "BEGIN",
      "SELECT total_changes()",
    ])
      await assert.rejects(orm.run(text), isRefused, text);

    await orm.run("PRAGMA foreign_keys = OFF");
    assert.deepEqual(await orm.rows("PRAGMA foreign_keys"), [[0]]);
    await orm.run("DELETE FROM parents WHERE id = 1");
    await orm.migrate("done", [["DELETE FROM parents WHERE id = 2"]]);
    await orm.run("PRAGMA foreign_keys = ON");
    await orm.run("DELETE FROM parents");
    assert.deepEqual(await orm.rows("SELECT * FROM children"), [[1], [2]]);

    const counters = "SELECT last_insert_rowid(), changes()";
    await orm.run("INSERT INTO parents VALUES (7)");
    assert.equal((await orm.run(ADD)).rowid, 7);
    await assert.rejects(orm.rows(counters), isRefused);
    const inserting = orm.transaction(async (tx) => {
      await assert.rejects(tx.rows(counters), isRefused);
      await tx.run("INSERT INTO parents VALUES (8)");
      assert.deepEqual(await tx.rows(counters), [[8, 1]]);
      assert.deepEqual(await orm.rows(READ), [[1]], "it does not wait for the write that waits for this function");
    });
    await Promise.all([inserting, orm.run(ADD)]);
  });

test("a connection of Kysely that turns foreign keys off keeps the others waiting", async (t) => {
  const {
    replicas: [db],
    world,
  } = await startReplicas(t, FAMILY);
  const orm = new Kysely({ dialect: kyselyDialect(db, SqliteDialect) });
  let deleting: Promise<unknown> | undefined;
  await orm.connection().execute(async (own) => {
    await sql`PRAGMA foreign_keys = OFF`.execute(own);
    deleting = orm.deleteFrom("parents").execute();
    await world.sleep(100);
    await sql`PRAGMA foreign_keys = ON`.execute(own);
  });
  await deleting;
  assert.equal(await firstValue(db, "SELECT count(*) FROM children"), 0);
});

test("a rebuild of drizzle-kit keeps dependent rows, and its neighbours keep their cascades", async (t) => {
  const [db] = (await startReplicas(t, FAMILY)).replicas;
  const orm = ORMS.Drizzle.onReplica(db);
  const rebuild = `PRAGMA foreign_keys=OFF; CREATE TABLE next (id INTEGER PRIMARY KEY); INSERT INTO next SELECT * FROM parents;
    DROP TABLE parents; ALTER TABLE next RENAME TO parents; PRAGMA foreign_keys=ON`;
  await orm.migrate("done", [["DELETE FROM parents WHERE id = 1"], [rebuild], ["DELETE FROM parents WHERE id = 3"]]);
  assert.deepEqual(await orm.rows("SELECT * FROM children"), [[2]]);
});

test("Drizzle's get reads one row, and only the option retry repeats a function", async (t) => {
  const [db, other] = (await startReplicas(t, FAMILY)).replicas;
  const orm = openDrizzle(db, drizzle, { retry: true });
  const failsAtSecondRow = "SELECT json(iif(id = 1, '1', 'malformed')) AS one FROM parents -- comment";
  assert.deepEqual(await orm.get(failsAtSecondRow), { one: "1" });
  assert.deepEqual(await orm.batch([orm.get(failsAtSecondRow)]), [{ one: "1" }]);
  assert.deepEqual(await orm.transaction((tx) => tx.get(failsAtSecondRow)), { one: "1" });
  const seen = [];
  await orm.transaction(async (tx) => {
    seen.push((await tx.get(`${READ} LIMIT 5;`)).n);
    if (seen.length === 1) await other.run(ADD);
    await tx.run(ADD);
  });
  assert.deepEqual(seen, [0, 1]);
});

const RULES = `CREATE TABLE counter (n INTEGER NOT NULL UNIQUE CHECK (n >= 0), id INTEGER PRIMARY KEY) STRICT; INSERT INTO counter VALUES (0, 1);
  CREATE TABLE late (id REFERENCES counter DEFERRABLE INITIALLY DEFERRED); CREATE TABLE tags (name UNIQUE ON CONFLICT FAIL);
  CREATE TRIGGER no_nine BEFORE INSERT ON counter WHEN new.n = 9 BEGIN SELECT RAISE(ABORT, 'no nine'); END`;

for (const [name, { onReplica }] of Object.entries(ORMS)) {
  test(`with ${name}, errors, blobs and the resolution FAIL are those of better-sqlite3`, async (t) => {
    const [db, other] = (await startReplicas(t, RULES)).replicas;
    const orm = onReplica(db);
    for (const [kind, text] of Object.entries({
      UNIQUE: "INSERT INTO counter VALUES (0, 2)",
      PRIMARYKEY: "INSERT INTO counter VALUES (1, 1)",
      NOTNULL: "INSERT INTO counter VALUES (NULL, 2)",
      CHECK: "INSERT INTO counter VALUES (-1, 2)",
      DATATYPE: "INSERT INTO counter VALUES ('text', 2)",
      TRIGGER: "INSERT INTO counter VALUES (9, 2)",
      FOREIGNKEY: "INSERT INTO late VALUES (2)",
    })) {
      const expected = { name: "SqliteError", code: `SQLITE_CONSTRAINT_${kind}`, outcome: "not-applied" };
      await assert.rejects(orm.rows(text), expected);
      await assert.rejects(
        orm.transaction((tx) => tx.rows(text)),
        expected,
      );
    }
    assert.deepEqual(await orm.rows("SELECT x'6869'"), [[Buffer.from("hi")]]);
    await assert.rejects(orm.rows("INSERT INTO tags VALUES ('a'), ('b'), ('a')"), { code: "SQLITE_CONSTRAINT_UNIQUE" });
    assert.equal(await firstValue(other, "SELECT count(*) FROM tags"), 2);
  });

  test(`with ${name}, a write through db or an ignored pragma fails its transaction`, async (t) => {
    const {
      replicas: [db],
      world,
    } = await startReplicas(t, SCHEMA);
    const orm = onReplica(db);
    const unawaited = orm.transaction(() => world.sleep(500));
    await world.sleep(200);
    await Promise.all([unawaited, orm.run(ADD), db.run(ADD)]);
    assert.equal(await firstValue(db, READ), 2, "the caller of a running transaction is outside it");
    await assert.rejects(
      orm.transaction(() => db.run(ADD)),
      { code: "BAD_OPTION", message: /Write through tx/u },
    );
    await orm.run("PRAGMA foreign_keys = OFF");
    await assert.rejects(
      orm.transaction((tx) => tx.run("PRAGMA foreign_keys = ON")),
      (error) => /outside the transaction/u.test((error.cause ?? error).message),
    );
  });
}

test("foreign keys that a migration of Kysely turns on stay on", async (t) => {
  const orm = ORMS.Kysely.onReplica((await startReplicas(t, FAMILY)).replicas[0]);
  await orm.run("PRAGMA foreign_keys = OFF");
  await orm.migrate("done", [["PRAGMA foreign_keys = ON"]]);
  await orm.run("DELETE FROM parents");
  assert.deepEqual(await orm.rows("SELECT * FROM children"), []);
});

test("a raw query of Drizzle runs once and in order, also if nobody awaits it", async (t) => {
  const [db] = (await startReplicas(t, RULES)).replicas;
  const orm = openDrizzle(db, drizzle);
  const double = "UPDATE counter SET n = 2 * n";
  const started = orm.run(ADD);
  await db.run(double);
  void orm.all(`${ADD} RETURNING n`);
  assert.deepEqual(await orm.select().from(counter).all(), [{ n: 3 }]);
  await assert.rejects(orm.batch([started, orm.run(double)]), { code: "BAD_OPTION", message: /already run/u });
  await orm.batch([orm.run(ADD), orm.run(double)]);
  await orm.transaction((tx) => tx.transaction(async (inner) => void inner.run(ADD)));
  await assert.rejects(
    orm.transaction(async (tx) => {
      tx.run(ADD);
      tx.run("UPDATE counter SET n = -1");
    }),
    (error) => error.name === "DrizzleError" && error.cause.code === "SQLITE_CONSTRAINT_CHECK",
  );
  await assert.rejects(
    orm.transaction((tx) => void tx.run(ADD)),
    { code: "BAD_OPTION" },
  );
  assert.equal(await firstValue(db, READ), 9);
});
