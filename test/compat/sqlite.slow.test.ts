import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, startTestCluster } from "quorate";
import { replicateSqlite } from "quorate/sqlite";
import { limitMs } from "../real-time.ts";
import { NEEDS_SQLITE } from "../sqlite/stores.ts";
import { EIGHTH_RELEASE, packageOf, ROOT, withoutHistory } from "./releases.ts";

const SCHEMA = "CREATE TABLE account (cents); INSERT INTO account VALUES (0); CREATE TABLE quorate_parts (content)";
const INSERT = "INSERT INTO quorate_parts VALUES (?)";
const ADD = "UPDATE account SET cents = cents + 1";
const TEMPORARY = `CREATE TEMP TABLE kept (a); ${ADD}`;

async function deposit(tx): Promise<void> {
  const { rows } = await tx.read("SELECT cents FROM account");
  await tx.run("UPDATE account SET cents = ?", [rows[0].cents + 1]);
}

test(
  "SQLite replicas of the eighth release work beside new ones, and hold back only what they cannot apply",
  { skip: NEEDS_SQLITE.skip || withoutHistory(EIGHTH_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-sqlite-"));
    const cluster = await startTestCluster({ nodes: 1, groups: 1 });
    const clients = [];
    t.after(async () => {
      await Promise.all(clients.map((client) => client.close()));
      await cluster.stop();
      rmSync(folder, { recursive: true });
    });
    async function open(root: string, file: string) {
      const load = (name: string) => import(pathToFileURL(join(root, "dist", name)).href);
      const client = (await load("index.js")).connect({
        endpoints: cluster.endpoints,
        defaultTimeoutMs: limitMs(60_000),
      });
      clients.push(client);
      return (await load("sqlite.js")).replicateSqlite(client, "db", join(folder, file), {
        onWarning: (text) => t.diagnostic(text),
      });
    }
    async function assertEqual(replicas, cents: number): Promise<void> {
      for (const db of replicas) assert.deepEqual((await db.read("SELECT cents FROM account")).rows, [{ cents }]);
      const { differing, silent } = await replicas[0].replica.compare();
      assert.deepEqual({ differing, silent }, { differing: [], silent: [] });
    }
    const old = await open(packageOf(EIGHTH_RELEASE), "old.db");
    const present = await open(ROOT, "present.db");
    async function work(db): Promise<void> {
      await db.migrate([{ name: "schema", up: SCHEMA }]);
      for (let round = 0; round < 10; round++) await Promise.all([db.transaction(deposit), db.run(ADD)]);
      await db.transaction(deposit, { idempotencyKey: "once" });
      await db.transaction((tx) => tx.run(INSERT, [new Uint8Array(999_000)]));
      for (const script of [TEMPORARY, `PRAGMA legacy_alter_table = ON; ${ADD}`])
        await assert.rejects(db.exec(script), /not allowed/u);
    }
    await Promise.all([old, present].map(work));
    await Promise.all([old, present].map((db) => db.transaction(deposit, { retry: false })));
    await present.migrate([{ name: "commits", up: `${ADD}; COMMIT; PRAGMA foreign_keys = OFF; BEGIN; ${ADD}` }]);
    const news = [
      () => present.run(INSERT, [new Uint8Array(1_500_000)]),
      () => present.transaction((tx) => tx.run(INSERT, [new Uint8Array(1_500_000)])),
      () => present.migrate([{ name: "temporary", up: TEMPORARY }]),
    ];
    for (const call of news)
      await assert.rejects(call, { code: "REFUSED", outcome: "not-applied", message: /needs format 3/u });
    await assertEqual([old, present], 45);

    await old.close();
    for (const call of news) await call();
    const late = await open(packageOf(EIGHTH_RELEASE), "old.db");
    await assert.rejects(late.read("SELECT 1"), { code: "HALTED", message: /Upgrade Quorate/u });
    await late.close();
    await assertEqual([present, await open(ROOT, "old.db"), await open(ROOT, "replayed.db")], 46);
  },
);

test(
  "the write lock works on nodes of the eighth release, which lack the latch",
  { skip: NEEDS_SQLITE.skip || withoutHistory(EIGHTH_RELEASE) },
  async () => {
    const old = await import(pathToFileURL(join(packageOf(EIGHTH_RELEASE), "dist/index.js")).href);
    await using cluster = await old.startTestCluster({ nodes: 1, groups: 1 });
    const options = { endpoints: cluster.endpoints, defaultTimeoutMs: limitMs(60_000) };
    await using q = connect(options);
    await using otherQ = connect(options);
    await using db = await replicateSqlite(q, "db", join(cluster.folder, "one.db"));
    await using other = await replicateSqlite(otherQ, "db", join(cluster.folder, "two.db"));
    await db.exec(SCHEMA);
    await db.transaction(deposit, { retry: false });
    await other.replica.barrier();
    for (let round = 0; round < 10; round++)
      await Promise.all([db.transaction(deposit, { retry: false }), other.run(ADD)]);
    assert.deepEqual((await other.read("SELECT cents FROM account")).rows, [{ cents: 21 }]);
  },
);
