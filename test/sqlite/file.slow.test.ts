import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { storesOf } from "./stores.ts";

function edit(file: string, sql: string) {
  using db = new DatabaseSync(file);
  db.exec(sql);
}

test("the digest sees every change of the data, and neither the position nor the layout", async (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  const digests = [await store.digest()];
  for (const sql of [
    "CREATE TABLE t (a, b); CREATE TABLE w (a PRIMARY KEY) WITHOUT ROWID; CREATE VIRTUAL TABLE f USING fts5 (a, content = '')",
    "INSERT INTO t VALUES (1, NULL)",
    ...[
      "1.0",
      "'1'",
      "x'31'",
      "NULL",
      "''",
      "x''",
      "CAST(x'ff' AS TEXT)",
      "CAST(x'fe' AS TEXT)",
      "char(0, 1)",
      "char(0, 2)",
    ].map((value) => `UPDATE t SET a = ${value}`),
    "UPDATE t SET a = b, b = a",
    "UPDATE t SET rowid = 2",
    "INSERT INTO w VALUES (1)",
    "INSERT INTO f VALUES ('word')",
    "CREATE INDEX i ON t (a)",
    "PRAGMA user_version = 1",
  ]) {
    assert.equal(store.script(sql).error, undefined);
    digests.push(await store.digest());
  }
  assert.equal(new Set(digests).size, digests.length);
  store.script("CREATE TABLE gone AS SELECT zeroblob(100000); DROP TABLE gone");
  store.setPosition("99@9");
  assert.equal(await store.digest(), digests.at(-1));
});

test("digests and snapshots that overlap each keep their own state, while commands go on", async (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  store.call("CREATE TABLE t (a)");
  const views = [];
  for (let step = 0; step < 4; step++) {
    // This is enough for an automatic checkpoint.
    store.script("UPDATE t SET a = randomblob(300000); INSERT INTO t VALUES (randomblob(5000000))");
    const [finish, stream] = [store.beginDigest(), store.save()];
    views.push({ finish, stream, first: stream.next().value });
  }
  store.call("DELETE FROM t");
  for (const [step, { finish, stream, first }] of views.entries()) {
    const copy = open(`copy-${step}.db`);
    await copy.load([first, ...stream]);
    assert.deepEqual(copy.column("SELECT count(*) FROM t UNION ALL SELECT * FROM pragma_integrity_check"), [
      step + 1,
      "ok",
    ]);
    assert.equal(await copy.digest(), await finish());
  }

  const expected = await store.digest();
  const overtaken = store.beginDigest();
  await store.load(open("empty.db").save());
  assert.equal(await overtaken(), expected);
  const interrupted = store.beginDigest();
  store.close();
  await assert.rejects(interrupted(), /closed/u);
});

test("the file stays locked after reads, digests and snapshots", async (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  const program = `new (require("node:sqlite").DatabaseSync)(process.argv[1]).exec("CREATE TABLE other (a)")`;
  const intrude = () => spawnSync(process.execPath, ["-e", program, store.file], { encoding: "utf8" }).stderr;
  assert.match(intrude(), /locked/u);
  await store.load([...store.save()]);
  assert.throws(() => open("a.db"), /locked/u);
  store.query("SELECT * FROM sqlite_schema");
  await store.digest();
  assert.ok([...store.save()].length > 0);
  assert.match(intrude(), /locked/u);
});

test("a file with data but no position is reported, and stays as it was until it gets one", (t) => {
  const open = storesOf(t);
  const file = join(open.folder, "odd ?#% name.db");
  edit(file, "CREATE TABLE t AS SELECT 7");
  const before = readFileSync(file);
  const store = open("odd ?#% name.db");
  assert.deepEqual([store.position, store.hasUnreplicatedData()], ["", true]);
  store.close();
  assert.deepEqual([readFileSync(file), readdirSync(open.folder).length], [before, 1]);
  store.open();
  store.setPosition("5@5");
  store.close();
  assert.deepEqual([store.open(), store.hasUnreplicatedData(), store.column("SELECT * FROM t")], ["5@5", false, [7]]);
});

test("a file that has changed since its close is neither served, seeded nor lost", async (t) => {
  const open = storesOf(t);
  const flip = (text: string) => (file: string) => {
    const bytes = readFileSync(file);
    bytes[bytes.indexOf(text)] ^= 1;
    writeFileSync(file, bytes);
  };
  const changes = {
    row: flip("1000"),
    header: flip("SQLite"),
    schema: flip("CREATE"),
    edit: (file) => edit(file, "DELETE FROM t"),
  };
  const fill = "CREATE TABLE t (a); INSERT INTO t VALUES ('owes 1000')";
  for (const [name, change] of Object.entries(changes)) {
    const first = open(name);
    first.script(fill);
    const snapshot = [...first.save()];
    first.close();
    change(first.file);
    const changed = readFileSync(first.file);
    const refused = open(name);
    assert.throws(() => refused.setPosition("2@2"), /To seed from it as it is, delete/u);
    refused.close();
    const store = open(name);
    assert.deepEqual([store.position, store.hasUnreplicatedData()], ["", false], name);
    assert.match(store.warnings.join(), /has changed/u);
    assert.throws(() => store.query("SELECT * FROM t"), { code: "TOO_STALE" });
    if (name === "row") await store.load(snapshot);
    else store.script(fill);
    assert.deepEqual(store.column("SELECT * FROM t"), ["owes 1000"]);
    const kept = readdirSync(open.folder).filter((file) => file.startsWith(`${name}.changed-`));
    assert.deepEqual(
      kept.map((file) => readFileSync(join(open.folder, file))),
      [changed],
    );
    store.close();
    assert.equal(open(name).position, "1@1");
  }
});

test("a backup, or a file whose checksum was deleted, opens as it is", (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  store.call("CREATE TABLE t (a)");
  store.close();
  copyFileSync(store.file, `${store.file}.backup`);
  store.open();
  store.call("INSERT INTO t VALUES (1)");
  store.close();
  edit(store.file, "DELETE FROM t");
  const seal = readFileSync(`${store.file}.checksum`);
  rmSync(`${store.file}.checksum`);
  assert.equal(store.open(), "2@1");
  store.close();
  writeFileSync(`${store.file}.checksum`, seal);
  copyFileSync(`${store.file}.backup`, store.file);
  assert.deepEqual([store.open(), store.warnings], ["1@1", []]);
});

test("a write through another connection of the process halts the store, which then rebuilds", (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  store.call("CREATE TABLE t (a)");
  edit(store.file, "INSERT INTO t VALUES (1)");
  assert.throws(() => store.call("SELECT 1"), /another connection has written/u);
  store.close();
  assert.equal(store.open(), "");
});
