import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import * as fc from "fast-check";
import { sqlCommand } from "quorate/sqlite";
import { runMigration } from "../../packages/sqlite/src/migrations/migration-connection.ts";
import { coordinatorOf } from "../../packages/sqlite/src/transactions/coordinator.ts";
import { IS_ABRIDGED } from "../abridged.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = `DROP TABLE IF EXISTS cards; DROP TABLE IF EXISTS lists; DROP TABLE IF EXISTS notes;
  CREATE TABLE lists (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE cards (list REFERENCES lists ON DELETE CASCADE);
  CREATE TABLE notes (text CHECK (text <> 'bad')); INSERT INTO lists VALUES (1), (2); INSERT INTO cards VALUES (1), (2)`;
const DATA = `SELECT 'list', id FROM lists UNION ALL SELECT 'card', list FROM cards UNION ALL SELECT 'note', quote(text) FROM notes
  UNION ALL SELECT * FROM main.sqlite_sequence`;
const STATEMENTS = [
  "BEGIN",
  "COMMIT",
  "end transaction -- done",
  "ROLLBACK",
  'SAVEPOINT "a b"',
  "RELEASE [A B]",
  "ROLLBACK TO SAVEPOINT 'a b'",
  "PRAGMA foreign_keys = OFF",
  "PRAGMA foreign_keys(1)",
  "PRAGMA foreign_keys",
  "PRAGMA ignore_check_constraints = ON",
  "INSERT INTO lists VALUES (NULL)",
  "INSERT INTO cards VALUES (9)",
  "DELETE FROM lists WHERE id = (SELECT min(id) FROM lists)",
  "INSERT OR FAIL INTO notes VALUES ('a;b'), ('bad')",
  "INSERT INTO notes VALUES (last_insert_rowid() || ' ' || changes())",
  "CREATE TEMP TABLE kept (value, id INTEGER PRIMARY KEY AUTOINCREMENT, twice AS (id * 2))",
  "CREATE TABLE temp.kept (value PRIMARY KEY) WITHOUT ROWID",
  "CREATE TEMPORARY TABLE kept AS SELECT list AS value FROM cards",
  "CREATE UNIQUE INDEX by_value ON kept (value)",
  "INSERT INTO kept (value) VALUES (7), (8.0), (x'00'), (9007199254740993)",
  "DELETE FROM kept WHERE value <> 8",
  "SELECT rowid, quote(value) FROM kept ORDER BY 1",
  "INSERT INTO notes SELECT value FROM kept ORDER BY 1",
  "DROP TABLE kept",
  "CREATE TEMP TRIGGER noted AFTER DELETE ON lists BEGIN INSERT INTO notes VALUES (old.id); END",
  DATA,
];

function onConnection(db, work) {
  return coordinatorOf(db, "test").withLock({}, (transact) => runMigration(transact, work, { isWrapped: false }));
}

function outcomeOf(target, sql: string, isScript: boolean): Promise<string | undefined> {
  const running = isScript ? target.exec(sql) : target.run(sql).then(({ arrays }) => arrays.join("|"));
  return running.catch((error) => error.message.toLowerCase());
}

test("the connection of a migration gives the results and the data of a plain file", async (t) => {
  const [db, other] = (await startReplicas(t, SCHEMA)).replicas;
  const programs = fc.array(fc.tuple(fc.constantFrom(...STATEMENTS), fc.boolean()), {
    minLength: 1,
    maxLength: 40,
    size: "max",
  });
  const crash = new Error("the migration fails at its end");
  const property = fc.property(programs, async (drawn) => {
    const file = new DatabaseSync(":memory:", { returnArrays: true, readBigInts: true });
    const onFile = { exec: async (sql) => file.exec(sql), run: async (sql) => ({ arrays: file.prepare(sql).all() }) };
    file.exec(SCHEMA);
    await db.exec(SCHEMA);
    const migrating = onConnection(db, async (connection) => {
      for (const [sql, isScript] of [["INSERT INTO notes VALUES ('first')", false], ...drawn]) {
        const outcome = await outcomeOf(connection, sql, isScript);
        if (!/is not known here|= on has no effect/u.test(outcome ?? ""))
          assert.equal(outcome, await outcomeOf(onFile, sql, isScript), sql);
      }
      throw crash;
    });
    await migrating.catch((error) => assert.ifError(error === crash ? null : error));
    if (file.isTransaction) file.exec("ROLLBACK");
    assert.equal((await other.read(DATA)).arrays.join("|"), file.prepare(DATA).all().map(Object.values).join("|"));
    assert.deepEqual((await other.run("SELECT name FROM sqlite_temp_schema")).rows, []);
    await assert.rejects(other.run("INSERT INTO notes VALUES ('bad')"), /CHECK/u);
    file.close();
  });
  await fc.assert(property, { seed: 1, numRuns: IS_ABRIDGED ? 25 : 150 });
});

const NOTE = "INSERT INTO notes VALUES ('a')";
const REBUILD =
  "CREATE TABLE next (id INTEGER PRIMARY KEY); INSERT INTO next SELECT * FROM lists; DROP TABLE lists; ALTER TABLE next RENAME TO lists";
const withoutKeys = (sql: string) =>
  `COMMIT; PRAGMA foreign_keys = OFF; BEGIN; ${sql}; COMMIT; PRAGMA foreign_keys = ON; BEGIN`;
const noteCount = (db) => firstValue(db, "SELECT count(*) FROM notes");

test("the habits of real migrations give the data of a plain file", async (t) => {
  const [db, other] = (await startReplicas(t, SCHEMA)).replicas;
  for (const [name, up] of Object.entries({
    "rows in a temporary table": `CREATE TEMP TABLE kept AS SELECT * FROM cards; ${REBUILD}; INSERT INTO cards SELECT * FROM kept`,
    "a rebuild between commits, and then a cascade": `${withoutKeys(REBUILD)}; DELETE FROM lists WHERE id = 1`,
    "temporary objects across commits": `CREATE TEMP TABLE child (id REFERENCES parent);
      CREATE TEMP TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TEMP VIEW ids AS SELECT id FROM child;
      CREATE TEMP TRIGGER born AFTER INSERT ON parent BEGIN INSERT INTO child VALUES (new.id); END;
      INSERT INTO parent VALUES (5), (6); ${withoutKeys("DELETE FROM parent WHERE id = 6")};
      INSERT INTO parent VALUES (NULL); INSERT INTO notes SELECT * FROM ids`,
    "a rename that keeps references": `PRAGMA legacy_alter_table = ON;
      ${withoutKeys("ALTER TABLE lists RENAME TO old; CREATE TABLE lists (id PRIMARY KEY); INSERT INTO lists SELECT * FROM old; DROP TABLE old")};
      DELETE FROM lists WHERE id = 1`,
    "counters across a commit":
      "INSERT INTO lists VALUES (7), (8); COMMIT; VACUUM; BEGIN; INSERT INTO notes VALUES (last_insert_rowid() * changes())",
  })) {
    const file = new DatabaseSync(":memory:", { returnArrays: true });
    file.exec(`${SCHEMA}; BEGIN; ${up}; COMMIT`);
    await db.exec(SCHEMA);
    assert.deepEqual(await db.migrate([{ name, up }]), [name]);
    assert.deepEqual((await other.read(DATA)).arrays, file.prepare(DATA).all(), name);
    file.close();
  }
  await db.exec(`${REBUILD}; PRAGMA foreign_keys = ON; PRAGMA temp.user_version = 5`, { foreignKeys: false });
  assert.equal(await firstValue(db, "SELECT count(*) FROM cards"), 2);
  assert.deepEqual((await db.run("PRAGMA temp.user_version")).arrays, [[0]]);
});

test("a failed migration keeps only what it has committed, says so, and stays due", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  for (const up of [
    `${NOTE}; COMMIT now`,
    `BEGIN; ${NOTE}`,
    `${NOTE}; CREATE VIRTUAL TABLE temp.words USING fts5 (word); COMMIT`,
    "CREATE TEMP TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (9223372036854775807), (NULL); INSERT INTO notes SELECT * FROM t",
    (tx) => tx.exec(`BEGIN; ${NOTE}; no SQL; COMMIT`).catch(() => undefined),
    (tx) => void tx.exec(`${NOTE}; no SQL`).catch(() => undefined),
  ])
    await assert.rejects(db.migrate([{ name: "m", up }]), { code: "REFUSED", outcome: "not-applied" }, String(up));
  assert.equal(await noteCount(db), 0);
  await assert.rejects(db.migrate([{ name: "m", up: `${NOTE}; COMMIT; BEGIN; ${NOTE}; no SQL` }]), {
    code: "REFUSED",
    outcome: "unknown",
  });
  assert.equal(await noteCount(db), 1);
  assert.deepEqual(await db.migrate([{ name: "m", up: NOTE }]), ["m"]);
});

test("a migration commits nothing more once another process has recorded it", async (t) => {
  const [db, other] = (await startReplicas(t, SCHEMA)).replicas;
  async function up(tx) {
    await tx.exec(`COMMIT; BEGIN; ${NOTE}`);
    await other.client.log("db").append(sqlCommand([["INSERT INTO quorate_migrations VALUES ('m', '')"]]));
    await tx.exec("COMMIT");
  }
  await assert.rejects(db.migrate([{ name: "m", up }]), /another write has changed/u);
  assert.equal(await noteCount(db), 0);
});

test("a migration that conflicts before its first commit runs again", async (t) => {
  const [db, other] = (await startReplicas(t, SCHEMA)).replicas;
  const seen: number[] = [];
  async function up(tx) {
    seen.push(await noteCount(tx));
    if (seen.length === 1) await other.client.log("db").append(sqlCommand([[NOTE]]));
  }
  assert.deepEqual(await db.migrate([{ name: "m", up }]), ["m"]);
  assert.deepEqual(seen, [0, 1]);
});
