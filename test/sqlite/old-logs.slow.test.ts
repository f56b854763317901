/** The store with the plain lists of statements that stored logs have. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sqliteStore } from "quorate/sqlite";

function start(t) {
  const root = fs.mkdtempSync(join(tmpdir(), "quorate-sqlite-"));
  t.after(() => fs.rmSync(root, { recursive: true }));
  /** Opens the store in a folder of that name. */
  return (name: string) => {
    const folder = join(root, name);
    fs.mkdirSync(folder, { recursive: true });
    const store = sqliteStore(join(folder, "data.db"));
    const position = store.open();
    t.after(store.close);
    return {
      ...store,
      folder,
      position,
      batch: (end: string, ...commands) => store.apply(commands.map((value) => ({ position: end, value }))),
      ids: () => store.query("SELECT id FROM t ORDER BY id").map(({ id }) => id),
    };
  };
}

const CREATE = [["CREATE TABLE t (id INTEGER PRIMARY KEY, data)"]];
const insert = (id: number, bytes = 0) => ["INSERT INTO t VALUES (?, zeroblob(?))", id, bytes];

test("a refused or failed command changes nothing, and leaves its batch and the position intact", (t) => {
  const open = start(t);
  const store = open("a");
  store.batch("1@1", CREATE, [insert(0)]);
  const cases: [error: RegExp, ...statement: unknown[]][] = [
    [/not authorized/u, "/* hidden */ COMMIT"],
    [/not authorized/u, "; END"],
    [/not authorized/u, "RELEASE command"],
    [/not authorized/u, "PRAGMA defer_foreign_keys = ON"],
    [/not authorized/u, "SELECT * FROM pragma_database_list"],
    [/not authorized/u, "ATTACH ':memory:' AS other"],
    [/not authorized/u, "CREATE TEMP TABLE u (a)"],
    [/not authorized/u, "CREATE TRIGGER temp.u AFTER INSERT ON t BEGIN SELECT 1; END"],
    [/not allowed/u, "INSERT OR/**/ROLLBACK INTO t VALUES (0, 0)"],
    [/not allowed/u, "CREATE TRIGGER u AFTER INSERT ON t BEGIN SELECT RAISE(rollback, 'no'); END"],
    [/not allowed/u, "CREATE TABLE u (a REFERENCES t DEFERRABLE INITIALLY DEFERRED)"],
    [/not allowed/u, "CREATE TABLE u (a REFERENCES quorate_position (position))"],
    [/not allowed/u, "DROP TABLE [Quorate_Position]"],
    [/not allowed/u, "CREATE TABLE u (a DEFAULT CURRENT_TIMESTAMP)"],
    [/not allowed/u, "UPDATE t SET data = random()"],
    [/may not be modified/u, "DELETE FROM sqlite_schema"],
    [/within a transaction/u, "VACUUM"],
    [/separately/u, "SELECT 1; COMMIT"],
    [/UNIQUE/u, "INSERT OR FAIL INTO t VALUES (-2, 0), (0, 0)"],
    [/mismatch/u, "INSERT INTO t VALUES ('text', 0)"],
    [/too big/u, "SELECT zeroblob(2000000000)"],
    [/too large/u, "INSERT INTO t VALUES (1 << 60, 0) RETURNING id"],
    [/out of range/u, "SELECT ?", 1, 2],
    [/cannot be bound/u, "SELECT ?, ?", 1, new Date(0)],
    [/Unknown named/u, "SELECT :a", { b: 1 }],
    [/finalized|no statement/u, "-- nothing"],
    [/must be a string/u, 7],
  ];
  for (const [index, [error, ...statement]] of cases.entries()) {
    const results = store.batch("2@2", [insert(2 * index + 1)], [insert(-1), statement], [insert(2 * index + 2)]);
    assert.match(results[1].error ?? "", error, `${String(statement[0])}: ${results[1].error}`);
  }
  assert.throws(() => store.query("DELETE FROM t"), /readonly/u);
  assert.throws(() => store.query("BEGIN"), /not authorized/u);
  const [malformed, renamed] = store.batch("3@3", "text", [["ALTER TABLE t RENAME data TO changes;"]]);
  assert.match(malformed.error, /not a function/u);
  assert.deepEqual(renamed, { rows: [] });
  store.close();
  const restarted = open("a");
  assert.equal(restarted.position, "3@3");
  assert.deepEqual(restarted.ids(), [...Array(2 * cases.length + 1).keys()]);
});

test("a snapshot has nothing that was applied after its first chunk, and fails if a load overtakes it", async (t) => {
  const open = start(t);
  const [source, target] = [open("a"), open("b")];
  source.batch("1@1", CREATE, [insert(1, 600_000)]);
  const chunks = [];
  for (const chunk of source.save()) {
    chunks.push(Buffer.from(chunk));
    // This is enough for an automatic checkpoint.
    if (chunks.length === 1) source.batch("2@2", [["UPDATE t SET data = hex(data)"], insert(2, 5_000_000)]);
  }
  assert.ok(Buffer.concat(chunks).length < 700_000);
  await target.load(chunks);
  assert.equal(target.query("SELECT id FROM t WHERE data = zeroblob(600000)").length, 1);
  assert.deepEqual(target.ids(), [1]);

  const overtaken = source.save();
  overtaken.next();
  await source.load(chunks);
  assert.throws(() => overtaken.next(), /replaced/u);
});

test("a crash at any step of a load leaves the old database or the new one", async (t) => {
  const open = start(t);
  const [source, target] = [open("a"), open("b")];
  source.batch("2@2", CREATE, [insert(2, 300_000)]);
  target.batch("1@1", CREATE, [insert(1)]);
  const crashes: string[] = [];
  function crash() {
    crashes.push(`crash-${crashes.length}`);
    fs.cpSync(target.folder, join(target.folder, "..", crashes.at(-1)), { recursive: true });
  }
  function* broken() {
    yield Buffer.from("a part");
    crash();
    throw new Error("a chunk is missing");
  }
  await assert.rejects(target.load(broken()), /missing/u);
  assert.deepEqual(target.ids(), [1]);
  const { renameSync } = fs;
  const rename = t.mock.method(fs, "renameSync", (from, to) => {
    crash();
    renameSync(from, to);
    crash();
  });
  syncBuiltinESMExports();
  try {
    await target.load(source.save());
  } finally {
    rename.mock.restore();
    syncBuiltinESMExports();
  }
  crash();
  const found = crashes.map(open).map((store) => `${store.position} has ${store.ids().join()}`);
  assert.deepEqual(found, ["1@1 has 1", "1@1 has 1", "2@2 has 2", "2@2 has 2"]);
});
