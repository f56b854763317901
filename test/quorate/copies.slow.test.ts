/** The source is one copy of the package, and the built package is another. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { KvError } from "@quorate/kv";
import * as other from "quorate";
import * as otherSqlite from "quorate/sqlite";
import { rateLimiter } from "../../packages/sdk/src/recipes/index.ts";
import { trackLeadership } from "../../packages/server/src/on-leader.ts";
import { sqliteStore } from "../../packages/sqlite/src/index.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";
import { firstValue, startReplicas } from "../sqlite/virtual-replicas.ts";

const ROOT = new URL("../../", import.meta.url);
const isClass = (value) => typeof value === "function" && /^class\b/u.test(String(value));

test("instanceof works across copies for each exported class, and tells the classes apart", async () => {
  const { exports } = JSON.parse(readFileSync(new URL("package.json", ROOT), "utf8"));
  const pairs = new Map();
  for (const [entry, paths] of Object.entries(exports).filter(([name]) => !name.endsWith(".json"))) {
    const source = await import(new URL(paths["quorate-source"], ROOT).href);
    for (const [name, type] of Object.entries(await import(`quorate${entry.slice(1)}`)))
      if (isClass(type) && name !== "PersistentMap") pairs.set(name, [source[name], type]);
  }
  assert.ok(pairs.has("QuorateError") && pairs.has("MemoryDisk"));
  for (const [name, [own, built]] of pairs) {
    assert.notEqual(own, built);
    const instance = Object.create(own.prototype);
    const matches = [...pairs].filter(([, [, type]]) => instance instanceof type).map(([each]) => each);
    assert.deepEqual(new Set(matches), new Set(name === "KvError" ? [name, "QuorateError"] : [name]));
    for (const value of [null, undefined, 1, "", {}, Object.create(null), new Error(name), built, built.prototype])
      assert.ok(!(value instanceof built), name);

    class Subclass extends built {}
    const derived = Object.create(Subclass.prototype);
    assert.ok(derived instanceof Subclass && derived instanceof built && derived instanceof own, name);
    assert.ok(!(instance instanceof Subclass) && !(Object.create(built.prototype) instanceof Subclass), name);
  }
});

test("an error keeps its class when another copy reports that the function has run", async (t) => {
  const q = (await startCluster(t, { nodes: 1 })).connect();
  await q.kv.put("text", "no number");
  const error = await other.oncePer(q, "job", 60_000, () => q.kv.increment("text")).catch((thrown) => thrown);
  assert.ok(error instanceof KvError && error instanceof other.KvError);
  assert.deepEqual([error.refusal, error.outcome], ["NOT_A_NUMBER", "applied"]);
});

test("registers and rate limiters work on a connection of another copy", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const registers = other.registers({ name: "r", stores: [q] });
  await registers.repair();
  await registers.put("a", "1");
  assert.equal((await registers.get("a"))?.text, "1");
  const limiters = [rateLimiter, other.rateLimiter].map((create) => create(q, "mails", { limit: 1, periodMs: 1_000 }));
  const order: number[] = [];
  await Promise.all([0, 1, 2, 3].map((turn) => limiters[turn % 2].acquire().then(() => order.push(turn))));
  assert.deepEqual(order, [0, 1, 2, 3]);
});

test("onLeader works on a node of another copy", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  await cluster.connect().kv.put("a", "");
  const replica = cluster.node(1).replica();
  trackLeadership(replica, 1, t.signal, assert.ifError);
  const signal = await new Promise<AbortSignal>((resolve) => other.onLeader({ replica }, resolve));
  assert.ok(!signal.aborted);
});

test("the adapters work on a database of another copy", async (t) => {
  const { Kysely, sql, SqliteDialect } = await import("kysely");
  const [db] = (await startReplicas(t, "CREATE TABLE t (n)")).replicas;
  const orm = new Kysely({ dialect: otherSqlite.kyselyDialect(db, SqliteDialect) });
  await orm.transaction().execute((tx) => sql`INSERT INTO t VALUES (1)`.execute(tx));
  const insert = async () => {
    await sql`INSERT INTO t VALUES (2)`.execute(orm);
  };
  await assert.rejects(db.transaction(insert, { retry: false }), { code: "BAD_OPTION" });
  await insert();
  await assert.rejects(sql`BEGIN`.execute(orm), { code: "REFUSED" });
  await db.exec("CREATE TABLE done (hash, created_at)");
  const record = "INSERT INTO `done` (\"hash\", \"created_at\") VALUES('a', '1')";
  await otherSqlite.drizzleMigrator(db)(["INSERT INTO t VALUES (4)", record]);
  assert.equal(await firstValue(db, "SELECT sum(n) FROM t"), 7);
});

test("two copies do not open one SQLite file together", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-copies-"));
  const [first, second] = [sqliteStore, otherSqlite.sqliteStore].map((create) => create(join(folder, "a.db")));
  t.after(() => {
    first.close();
    rmSync(folder, { recursive: true });
  });
  first.open();
  assert.throws(() => second.open(), /Close the other replica of this process/u);
});
