/** Backups, restores, and commands that keep a process busy. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { replicateSqlite, sqlCommand, sqliteStore } from "quorate/sqlite";
import { exampleFolder, examplesOf, runExample } from "../docs/run-examples.ts";
import { storesOf } from "./stores.ts";

test("a running database", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using folder = exampleFolder();
  await using q = connect(cluster.endpoints);
  const at = (name: string) => join(folder.path, name);

  await t.test("is restored as the manual says", async () => {
    const [program] = examplesOf("guide/sqlite-backups.md");
    const { code, stdout, stderr } = await runExample(folder.path, program, cluster.endpoints);
    assert.deepEqual({ code, stdout }, { code: 0, stdout: "[ { item: 'tea' } ]\n" }, stderr);
  });

  await t.test("has a compact backup with the same rowids, which no seed changes", async () => {
    await using db = await replicateSqlite(q, "notes", at("notes.db"));
    await db.exec(`CREATE TABLE t (x); CREATE VIRTUAL TABLE words USING fts5 (x); PRAGMA user_version = 7;
      INSERT INTO t VALUES (zeroblob(900000)), ('kept'); DELETE FROM t WHERE rowid = 1; INSERT INTO words VALUES ('a b')`);
    await db.backup(at("backup.db"));
    assert.ok(statSync(at("backup.db")).size < 100_000);
    for (const name of ["backup.db", "notes.db"]) await assert.rejects(db.backup(at(name)), { code: "BAD_OPTION" });
    await assert.rejects(db.backup(at("missing/backup.db")), { code: "MACHINE_FAULT", message: /ENOENT/u });
    copyFileSync(at("backup.db"), at("second.db"));
    await using second = await replicateSqlite(q, "notes", at("second.db"));
    assert.equal((await second.replica.compare()).agreeing.length, 1);

    const bytes = readFileSync(at("backup.db"));
    const seed = (choice) => q.seed("notes", sqliteStore(at("backup.db")), { replace: true, ...choice });
    await db.run("UPDATE t SET x = 'later'");
    await assert.rejects(seed({}), { code: "REFUSED", detail: { laterWrites: 1 } });
    for (const [laterWrites, x] of Object.entries({ keep: "later", discard: "kept" })) {
      await seed({ laterWrites });
      assert.deepEqual((await db.read("SELECT rowid, x FROM t")).rows, [{ rowid: 2, x }]);
      assert.ok(bytes.equals(readFileSync(at("backup.db"))));
    }
    assert.doesNotMatch(readdirSync(folder.path).join(), /scratch|partial/u);
  });

  await t.test("lets timers run during a backlog", async () => {
    await Promise.all([1, 2, 3].map(() => q.log("backlog").append(sqlCommand([["SELECT 1"]]))));
    const [store, events] = [sqliteStore(at("backlog.db")), []];
    function apply(entries) {
      events.push(...entries.map(() => "command"));
      setImmediate(() => events.push("turn"));
      // This stands for a statement that takes longer than a slice.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15);
      return store.apply(entries);
    }
    await using replica = await q.replicate("backlog", { ...store, apply });
    await replica.barrier();
    assert.deepEqual(events.slice(0, 5), ["command", "turn", "command", "turn", "command"]);
  });
});

test("a warning names the statement of a slow command, but not its values", (t) => {
  const store = storesOf(t)("slow.db");
  let nowMs = 0;
  t.mock.method(performance, "now", () => (nowMs += 2_000));
  store.call("SELECT\n  length(?)", ["secret"]);
  assert.match(store.warnings.join(), /at entry 1 has blocked this process.*: SELECT length\(\?\)$/u);
});

test("a store regains the lock that a copy of its file has dropped", async (t) => {
  const open = storesOf(t);
  const [store, fresh] = [open("copied.db"), open("fresh.db")];
  const program =
    'const db = new (require("node:sqlite").DatabaseSync)(process.argv[1]); db.exec("SELECT * FROM t"); db.close()';
  const readElsewhere = () => execFileSync(process.execPath, ["-e", program, store.file], { stdio: "pipe" });
  store.script("CREATE TABLE t (x); INSERT INTO t VALUES (1)");
  readFileSync(store.file);
  readElsewhere();
  store.call("INSERT INTO t VALUES (2)");
  assert.match(store.warnings.join(), /Use backup/u);
  assert.throws(readElsewhere, /locked/u);
  await fresh.load(store.save());
  assert.deepEqual(fresh.column("SELECT x FROM t"), [1, 2]);
});
