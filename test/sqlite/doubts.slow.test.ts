/** Real files that cannot be trusted, in a virtual cluster (log rules 26 to 29). */
import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { STORE_VERSIONS, StoreOperator } from "@quorate/sdk";
import { sqliteStore } from "../../packages/sqlite/src/index.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE t (cents); INSERT INTO t VALUES (100)";
const CENTS = "SELECT cents FROM t";

async function start(t) {
  const started = await startReplicas(t, SCHEMA);
  const { folder, replicas } = started;
  for (const { replica } of replicas) await replica.barrier();
  /** Leaves the file without a checksum, as a kill does. */
  async function tamper(db, cents: number) {
    await db.close();
    rmSync(join(folder, `${db.name}.checksum`));
    using plain = new DatabaseSync(join(folder, db.name));
    plain.exec(`UPDATE t SET cents = ${cents}`);
  }
  function readCopies() {
    const names = readdirSync(folder).filter((name) => name.includes(".changed-"));
    return names.sort().map((name) => {
      using plain = new DatabaseSync(join(folder, name));
      return plain.prepare(CENTS).get().cents;
    });
  }
  return { ...started, tamper, readCopies };
}

test("an unverified file answers nothing, and each outvoted one is kept and replaced", async (t) => {
  const { replicas, open, tamper, readCopies } = await start(t);
  const [a] = replicas;
  let c = replicas[2];
  for (const cents of [9000, 8000]) {
    await tamper(c, cents);
    let store;
    c = await open("c", (given) => (store = given));
    for (const read of [c.readLocal, store.query]) assert.throws(() => read(CENTS), { code: "TOO_STALE" });
    const answers = await Promise.all([
      firstValue(c, CENTS),
      c.transaction((tx) => firstValue(tx, CENTS)),
      c.run("UPDATE t SET cents = cents - 5000 WHERE cents >= 5000").then(({ changes }) => changes),
    ]);
    assert.deepEqual(answers, [100, 100, 0]);
    // The second file is outvoted by the snapshot at its own entry.
    await new StoreOperator(a.client.log("db"), undefined, {}).saveSnapshot(0);
  }
  assert.deepEqual(readCopies(), [9000, 8000]);
});

test("of two replicas, only the one with a verified file serves, until a third one runs", async (t) => {
  const { replicas, open, tamper, readCopies } = await start(t);
  const [a, b, c] = replicas;
  await Promise.all([b.close(), tamper(c, 9000)]);
  const refusal = { code: "DEADLINE", message: /no majority/u };
  const doubted = await open("c");
  await assert.rejects(doubted.read(CENTS, [], { timeoutMs: 2_000 }), refusal);
  assert.equal((await a.run("UPDATE t SET cents = 70")).changes, 1);
  await Promise.all([a.close(), doubted.close()]);
  const alone = await open("c");
  await assert.rejects(alone.read(CENTS, [], { timeoutMs: 2_000 }), refusal);
  assert.deepEqual(readCopies(), []);
  assert.equal(await firstValue(await open("a"), CENTS), 70);
  await open("b");
  assert.equal(await firstValue(alone, CENTS), 70);
});

test("unverified files serve if they restart together, or if their peers are dead", async (t) => {
  const { world, replicas, open, tamper, readCopies } = await start(t);
  for (const db of replicas) await tamper(db, db.name === "b" ? 9000 : 100);
  const together = await Promise.all(["a", "b", "c"].map((name) => open(name)));
  assert.deepEqual(await Promise.all(together.map((db) => firstValue(db, CENTS))), [100, 100, 100]);
  for (const { client } of together.slice(1)) world.isolate(client);
  await tamper(together[0], 100);
  assert.equal(await firstValue(await open("a"), CENTS), 100);
  assert.deepEqual(readCopies(), [9000]);
});

test("a replica awaits a slow peer's vote while that makes progress", async (t) => {
  const { world, replicas, open, tamper } = await start(t);
  const [a, b, c] = replicas;
  await Promise.all([b.close(), tamper(c, 9000)]);
  await Promise.all(Array.from({ length: 8 }, () => a.run("SELECT 1")));
  await a.close();
  await open("b", (store) => ({ ...store, apply: (entries) => world.sleep(1_500).then(() => store.apply(entries)) }));
  await assert.rejects((await open("c")).read(CENTS, [], { timeoutMs: 20_000 }), { message: /no majority/u });
});

test("the engine names its Node, and calls of 0.8.0 with the same SQLite replay as before", async (t) => {
  const { replicas, open, warnings } = await start(t);
  const old = await open("old", (store) => {
    const versions = store[STORE_VERSIONS];
    const [sqlite, node] = versions.engine.split(" in Node ");
    assert.equal(node, process.versions.node);
    return { ...store, [STORE_VERSIONS]: { ...versions, engine: sqlite, planNext: () => undefined } };
  });
  await old.run("UPDATE t SET cents = 70");
  for (const db of [old, ...replicas]) await db.close();
  assert.equal(await firstValue(await open("fresh"), CENTS), 70);
  assert.deepEqual(warnings, []);
});

test("a lone replica rebuilds its file from the log after an update of Node", async (t) => {
  const { replicas, open } = await start(t);
  for (const db of replicas) await db.close();
  const old = await open("old", (store) => {
    const versions = store[STORE_VERSIONS];
    // Like most calls of a busy database, these get no hash.
    return { ...store, [STORE_VERSIONS]: { ...versions, engine: `${versions.engine}-1`, planNext: () => undefined } };
  });
  await old.run("INSERT INTO t VALUES (random()), (datetime('now', 'subsec')), ('' || (0.1 + 0.2))");
  await assert.rejects(old.run("INSERT INTO missing VALUES (1)"), { code: "REFUSED" });
  await old.transaction(async (tx) => tx.run("INSERT INTO t VALUES (?)", [(await firstValue(tx, CENTS)) / 3]));
  const { rows } = await old.read(CENTS);
  await old.close();
  assert.deepEqual((await (await open("fresh")).read(CENTS)).rows, rows);
});

test("a text with a NUL, and a seed from a missing file, are refused", async (t) => {
  const { folder, replicas } = await start(t);
  const [a] = replicas;
  const insert = (target, value) => target.run("INSERT INTO t VALUES (?)", [value]);
  const refusal = { code: "BAD_OPTION", message: /NUL.*as bytes/u };
  await assert.rejects(insert(a, "a\0b"), refusal);
  await assert.rejects(
    a.transaction((tx) => insert(tx, "a\0b")),
    refusal,
  );
  await insert(a, Buffer.from("a\0b"));
  const misspelt = join(folder, "misspelt.db");
  await assert.rejects(a.client.seed("other", sqliteStore(misspelt)), { code: "BAD_OPTION", message: /not exist/u });
  assert.equal(existsSync(misspelt), false);
});
