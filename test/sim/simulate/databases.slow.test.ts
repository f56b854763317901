import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "quorate";
import { findFailure, simulate } from "quorate/sim";
import { replicateSqlite, sqliteStore } from "quorate/sqlite";
import { IS_ABRIDGED } from "../../abridged.ts";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const COUNT = "SELECT count(*) AS count FROM orders";

function createShop(t) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-databases-"));
  const path = join(folder, "shop.db");
  const real = new DatabaseSync(path);
  t.after(() => (real.close(), rmSync(folder, { recursive: true })));
  real.exec("CREATE TABLE orders (id); INSERT INTO orders VALUES (1)");
  return { folder, path, real };
}

test("a write to a real database fails the run, and changes nothing", async (t) => {
  const { path, real } = createShop(t);
  const prepared = real.prepare("DELETE FROM orders");
  for (const write of [
    () => new DatabaseSync(path).exec("DROP TABLE orders"),
    () => real.prepare("DELETE FROM orders RETURNING id").all(),
    () => prepared.run(),
  ]) {
    const { failure } = await findFailure({
      ...CALM,
      clients: [
        async () => {
          write();
        },
      ],
    });
    assert.match(
      failure?.witness ?? "",
      /writes to the real database ".*shop\.db" at \S+\.test\.ts\S*:\d+/u,
      String(write),
    );
  }
  assert.equal(prepared.run().changes, 1);
});

test("the database of an entry is private, and a crash keeps exactly its commits", async (t) => {
  const { path, real } = createShop(t);
  const entry = writeProject(t, {
    "shop.mjs": `import { DatabaseSync } from "node:sqlite";
      const db = new DatabaseSync(process.argv[2]);
      counts.push(db.prepare("${COUNT}").get().count);
      db.exec("INSERT INTO orders VALUES (2); BEGIN; INSERT INTO orders VALUES (3)");
      if (counts.length === 1) process.exit(1);`,
  });
  const counts = (globalThis.counts = []);
  t.after(() => delete globalThis.counts);
  const begin = () => void (counts.length = 0);
  const { failure } = await findFailure({
    ...CALM,
    seeds: 2,
    seconds: 3,
    begin,
    processes: { shop: { entry, args: [path] } },
  });
  assert.equal(failure, null, failure?.text);
  assert.deepEqual(counts, [1, 2]);
  assert.equal(real.prepare(COUNT).get().count, 1);
});

test("a run may read a real database, and write to memory and to the files of a shared folder", async (t) => {
  const { folder: outer, path, real } = createShop(t);
  const folder = join(outer, "shared");
  mkdirSync(folder);
  async function client() {
    assert.equal(real.prepare(COUNT).get().count, 1);
    for (const name of [":memory:", join(folder, "new.db"), join(folder, "copy.db")]) {
      const db = new DatabaseSync(name);
      db.exec("CREATE TABLE IF NOT EXISTS orders (id); INSERT INTO orders VALUES (2)");
      db.close();
    }
  }
  const begin = () => copyFileSync(path, join(folder, "copy.db"));
  const { failure } = await findFailure({ ...CALM, begin, clients: [client], sharedFolders: [folder] });
  assert.equal(failure, null, failure?.text);
});

test("each host gets its own copy of a database that begin has filled, by each way to open it", async (t) => {
  const { path, real } = createShop(t);
  const sqlite = process.getBuiltinModule("node:sqlite");
  const counts = [];
  function begin() {
    counts.length = 0;
    new sqlite.DatabaseSync(path).exec("PRAGMA journal_mode = WAL; INSERT INTO orders VALUES (2)");
  }
  const clientOf = (open) => async () => {
    const db = open();
    db.exec("INSERT INTO orders VALUES (3)");
    counts.push(db.prepare(COUNT).get().count);
  };
  function attach() {
    const db = new DatabaseSync(":memory:");
    db.exec(`ATTACH '${path}' AS shop`);
    return db;
  }
  const clients = [() => new sqlite.DatabaseSync(path), () => new sqlite.Database(path), attach].map(clientOf);
  await simulate({ ...CALM, begin, clients });
  assert.deepEqual(counts, [3, 3, 3]);
  assert.equal(real.prepare(COUNT).get().count, 1);
  const { failure } = await findFailure({ ...CALM, begin, clients: [async () => void real.prepare(COUNT).get()] });
  assert.match(failure?.witness, /its host has changed that file privately.*sharedFolders/u);
});

test("replicas of SQLite have private files, which survive a crash but not the run", async (t) => {
  const { folder, path } = createShop(t);
  const before = readFileSync(path);
  const [printed, counts] = [[], []];
  async function client(q, { number, faults }) {
    const db = await replicateSqlite(q, "shop", join(folder, "replica.db"));
    if (number === 3) {
      // Only a file that has survived the crash is in doubt.
      assert.throws(() => db.readLocal(COUNT), { code: "TOO_STALE" });
      assert.equal((await db.read("SELECT 1 FROM orders WHERE id = 101")).rows.length, 1);
    }
    await db.transaction((tx) => tx.run("INSERT INTO orders VALUES (?)", [100 + number]));
    if (number === 1) await faults.crash();
    await db.backup(join(folder, "backup.db"));
  }
  async function countOrders(q) {
    const db = await replicateSqlite(q, "shop", path);
    counts.push((await db.read(COUNT)).rows[0].count);
    return null;
  }
  const { failure } = await findFailure({
    ...CALM,
    nodes: 1,
    print: (text) => printed.push(text),
    begin: (q) => q.seed("shop", sqliteStore(path)),
    clients: [client, client],
    invariants: [countOrders],
  });
  assert.equal(failure, null, failure?.text);
  assert.deepEqual(counts, [4, 4]);
  assert.doesNotMatch(printed.join(), /real file/u);
  assert.deepEqual(readdirSync(folder), ["shop.db"]);
  assert.deepEqual(readFileSync(path), before);
});

test("a correct program on SQLite passes under faults", async (t) => {
  const { path, real } = createShop(t);
  real.exec("CREATE TABLE quorate_position AS SELECT 'of a real cluster' AS position");
  const ignore = (error) => assert.ok(error instanceof QuorateError && error.code !== "MACHINE_FAULT", error);
  let written = 0;
  async function client(q, { isLoaded }) {
    const db = await replicateSqlite(q, "shop", path).catch(ignore);
    for (; db && isLoaded(); await sleep(300))
      await db.exec("CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (random())").then(() => written++, ignore);
  }
  const { failure } = await findFailure({
    seeds: IS_ABRIDGED ? 2 : 4,
    seconds: 2,
    shrinkSeconds: 0,
    print() {},
    clients: [client, client],
  });
  assert.equal(failure, null, failure?.text);
  assert.ok(written > 0);
});
