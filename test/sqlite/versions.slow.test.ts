/** Real files in a virtual cluster. A process has one SQLite, so other versions are played by their names. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { STORE_VERSIONS, StoreOperator } from "@quorate/sdk";
import { sqlCommand, sqliteStore } from "quorate/sqlite";
import { startCluster } from "../cluster/virtual-cluster.ts";
import { storesOf } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const [ANCIENT, FUTURE] = ["SQLite 3.40.0", "SQLite 3.99.0"];
const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, label TEXT); INSERT INTO t VALUES (1, 'a'), (2, 'b');
  CREATE TABLE keyless (a); INSERT INTO keyless VALUES (0), (0); CREATE TABLE nullable (a TEXT PRIMARY KEY, b);
  CREATE TABLE keyed (a, b PRIMARY KEY) WITHOUT ROWID; CREATE TABLE derived (a, b AS (a || '') STORED);
  CREATE TABLE wide (${Array.from({ length: 1200 }, (_, index) => `c${index}`).join()});
  CREATE TABLE child (parent REFERENCES t DEFERRABLE INITIALLY DEFERRED);
  CREATE VIRTUAL TABLE search USING fts5 (words, content = ''); CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);
  CREATE VIEW front AS SELECT a FROM keyless;
  CREATE TRIGGER forward INSTEAD OF INSERT ON front BEGIN INSERT INTO keyless VALUES (new.a); END`;
/** Each stores other data if `$` is 2 instead of 1, as if another engine had computed it. */
const WRITES = [
  "UPDATE t SET label = $",
  "UPDATE t SET label = CAST(x'f$' AS TEXT)",
  "INSERT INTO t VALUES (1$, 'gone'); DELETE FROM t WHERE label = 'gone'",
  "INSERT INTO keyless VALUES ($), ($)",
  "INSERT INTO keyless VALUES (iif($ = 1, 1, 1.0))",
  "DELETE FROM keyless WHERE rowid = $",
  "INSERT INTO nullable VALUES (NULL, $)",
  "INSERT INTO nullable (rowid, a) VALUES ($, 'a')",
  "INSERT INTO t VALUES (1, '') ON CONFLICT DO UPDATE SET label = $",
  "REPLACE INTO keyed VALUES ($, 'b')",
  "INSERT INTO wide (c1199) VALUES ($)",
  "INSERT INTO search VALUES ('word$')",
  "INSERT INTO boxes VALUES (1, 0, $)",
  "INSERT INTO front VALUES ($)",
  "CREATE INDEX some ON t (label) WHERE id > $",
  "CREATE TABLE made AS SELECT $ AS a; ALTER TABLE made RENAME TO renamed",
  "UPDATE t SET label = ''; ALTER TABLE t DROP label; ALTER TABLE t ADD b; UPDATE t SET b = $",
  "SAVEPOINT s; DELETE FROM keyless; ROLLBACK TO s; UPDATE keyless SET a = $; RELEASE s",
];
const LOCAL_DATE = "INSERT INTO t VALUES (date(0, 'unixepoch', 'localtime'))";
/** The entry that 0.7.0 and 0.8.0 append to a log with lists, before their first other command. */
const FENCE = [
  ['SELECT sqlite_source_id() AS "This entry halts replicas of 0.5.0. Move them to quorate/sqlite."'],
  ["CREATE TABLE quorate_fence (id INTEGER PRIMARY KEY AUTOINCREMENT)"],
  ["INSERT INTO quorate_fence VALUES (9223372036854775807), (NULL)"],
];

const scriptOf = (sql: string) => ({ ...sqlCommand([]), sql });

/** Returns a store with the schema, and a function that gives the outcome of a command on a copy of it. */
function withWitness(t) {
  const open = storesOf(t);
  const [store, witness] = [open("a.db"), open("witness.db")];
  assert.equal(store.script(SCHEMA).error, undefined);
  async function outcomeOf(command, plan = { kind: "hash" }) {
    await witness.load(store.save());
    witness[STORE_VERSIONS].planNext(plan);
    witness.batch(command);
    return witness[STORE_VERSIONS].lastOutcome();
  }
  return { store, outcomeOf, ...store[STORE_VERSIONS] };
}

test("a dry run differs exactly if it stores other data, and changes nothing", async (t) => {
  const { store, outcomeOf, rehearse } = withWitness(t);
  const before = await store.digest();
  const pairs = WRITES.map((sql) => ["1", "2"].map((value) => scriptOf(sql.replaceAll("$", value))));
  for (const [command, misread] of pairs) {
    const hash = await outcomeOf(command);
    assert.equal(rehearse(command, FUTURE, hash), null, command.sql);
    assert.equal(rehearse(misread, FUTURE, hash)?.kind, "differs", command.sql);
  }
  const reading = (value: number, options) => outcomeOf(sqlCommand([["SELECT ?", [value]]], options));
  assert.equal(await reading(1), await reading(2));
  assert.notEqual(await reading(1, { idempotencyKey: "k" }), await reading(2, { idempotencyKey: "k" }));
  assert.equal(await store.digest(), before);
  store.close();
  assert.equal(store.open(), "1@1");
});

test("the run that commits decides on an error, and a store obeys the outcome", async (t) => {
  const { store, outcomeOf, planNext } = withWitness(t);
  const orphan = scriptOf("INSERT INTO child VALUES (9)");
  assert.equal(await outcomeOf(orphan), 787);
  planNext({ kind: "fail", code: 787 });
  assert.equal(store.call("DELETE FROM t").sqliteCode, 787);
  assert.deepEqual(store.column("SELECT id FROM t"), [1, 2]);
  planNext({ kind: "succeed" });
  assert.throws(() => store.batch(orphan), /fails only with SQLite/u);
  store.close();
  assert.equal(store.open(), "2@1");
});

test("a slow or large call is not a sample", async (t) => {
  const { outcomeOf } = withWitness(t);
  const insert = (rows: number) =>
    sqlCommand([["INSERT INTO keyless SELECT 1 FROM json_each(?)", [JSON.stringify(Array.from({ length: rows }))]]]);
  const sample = (rows: number, isShort: boolean) =>
    outcomeOf(insert(rows), { kind: "sample", isAffordable: () => isShort });
  assert.equal(await sample(1, true), await outcomeOf(insert(1)));
  assert.equal(await sample(1, false), null);
  assert.equal(await sample(2000, true), null);
});

test("without an outcome, a store doubts only unknown SQL and floats that it prints", (t) => {
  const { store, rehearse } = withWitness(t);
  const kindOf = (sql: string, engine: string, values = []) =>
    rehearse(sqlCommand([[sql, values]]), engine, null)?.kind;
  for (const sql of ["MERGE INTO t", "SELECT future(1)", "SELECT * FROM json_future('1')"])
    assert.deepEqual([kindOf(sql, FUTURE), kindOf(sql, ANCIENT)], ["too-old", undefined], sql);
  assert.equal(kindOf("CREATE TABLE t (a)", FUTURE), undefined);
  for (const sql of ["ALTER TABLE t ALTER label SET NOT NULL", "SELECT json_array_insert('[]', '$[0]', 1)"]) {
    const kind = kindOf(sql, ANCIENT);
    assert.equal(kind, store.call(sql).error === undefined ? "differs" : undefined, sql);
  }
  const other = store.column("SELECT 1.1 * 3 || ''")[0] === "3.3" ? FUTURE : ANCIENT;
  for (const sql of ["UPDATE t SET label = ?", "INSERT INTO derived VALUES (?)"]) {
    assert.equal(kindOf(sql, other, [1 / 3]), "differs", sql);
    for (const harmless of [19.5, String(1 / 3)]) assert.equal(kindOf(sql, other, [harmless]), undefined, sql);
  }
});

test("a snapshot whose schema this engine cannot parse leaves the file as it is", async (t) => {
  const store = storesOf(t)("a.db");
  store.script("CREATE TABLE t (a INT) STRICT; INSERT INTO t VALUES (1)");
  const snapshot = Buffer.concat(Array.from(store.save(), (chunk) => Buffer.from(chunk)));
  snapshot.write("FUTURE", snapshot.indexOf("STRICT"));
  await assert.rejects(store.load([snapshot]), /cannot read the snapshot/u);
  assert.deepEqual(store.column("SELECT a FROM t"), [1]);
});

test("a file is suspected after a change of version, and without a checksum until it is cleared", (t) => {
  const store = storesOf(t)("a.db");
  const versions = store[STORE_VERSIONS];
  function restart(meanwhile = () => undefined) {
    store.call("INSERT INTO t VALUES (1)");
    store.close();
    meanwhile();
    store.open();
    return versions.takeSuspicions().map(({ kind }) => kind);
  }
  store.call("CREATE TABLE t (a)");
  const age = () => {
    const bytes = readFileSync(store.file);
    bytes.writeUInt32BE(3_040_000, 96);
    writeFileSync(store.file, bytes);
    rmSync(`${store.file}.checksum`);
  };
  assert.deepEqual(restart(age), ["other-engine", "touched"]);
  assert.deepEqual(restart(), ["unverified"]);
  versions.clearSuspicions();
  assert.deepEqual(restart(), []);
});

async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ folder }, q, warnings] = [storesOf(t), cluster.connect(), []];
  function storeOf(name: string) {
    const store = sqliteStore(`${folder}/${name}`, { onWarning: (text) => warnings.push(text) });
    // The real digest takes real time.
    return { ...store, beginDigest: undefined, digest: () => JSON.stringify(store.query("SELECT * FROM t")) };
  }
  async function open(name: string, store = storeOf(name)) {
    const replica = await cluster.connect().replicate("db", store, { onWarning: (text) => warnings.push(text) });
    await replica.barrier();
    return { ...replica, store, run: (sql: string) => replica.call(sqlCommand([[sql]])) };
  }
  return { world: cluster.world, q, folder, warnings, storeOf, open };
}

test("a file that was changed without a checksum is compared once a second replica runs", async (t) => {
  const { world, q, folder, warnings, storeOf, open } = await start(t);
  const first = await open("a.db");
  await first.run("CREATE TABLE t (a)");
  await first.close();
  {
    using plain = new DatabaseSync(`${folder}/a.db`);
    plain.exec("INSERT INTO t VALUES ('that day')");
  }
  await assert.rejects(q.seed("db", storeOf("a.db"), { replace: true }), { message: /delete .*checksum/u });
  rmSync(`${folder}/a.db.checksum`);
  await q.seed("db", storeOf("a.db"));
  const changed = await open("a.db");
  assert.match(warnings.join(), /another program may have changed it/u);
  const fresh = await open("b.db");
  await world.until(() => warnings.filter((text) => text.includes("differs from")).length === 2);
  assert.equal((await new StoreOperator(q.log("db"), undefined, {}).status()).stores[0].disputedAt, 1);
  await assert.rejects(changed.barrier({ timeoutMs: 1_000 }), { code: "DEADLINE", message: /no majority/u });
  await fresh.barrier();
  await Promise.all([changed.close(), fresh.close()]);
});

test("stored lists that 0.5.0 ran differently are named, and calls follow them directly", async (t) => {
  const { q, warnings, open } = await start(t);
  for (const sql of ["CREATE TABLE t (a)", LOCAL_DATE, "INSERT INTO t VALUES (strftime('%s'))", "SELECT wrong"])
    await q.log("db").append([[sql]]);
  for (let life = 0; life < 2; life++) {
    const replica = await open("a.db");
    await Promise.all([replica.run("SELECT 1"), replica.run("SELECT 2")]);
    await replica.close();
  }
  assert.deepEqual(
    warnings.flatMap((text) => /entry (\d+) differently.*INSERT/u.exec(text)?.[1] ?? []),
    ["2", "3"],
  );
  assert.deepEqual(
    (await q.log("db").read({ after: 4 })).map(({ value }) => value.sql[0][0]),
    ["SELECT 1", "SELECT 2", "SELECT 1", "SELECT 2"],
  );
});

test("a call with a plain list is refused, appends nothing, and names a form that works", async (t) => {
  const { q, open } = await start(t);
  const replica = await open("a.db");
  const refusal = { code: "BAD_OPTION", outcome: "not-applied", message: /Pass sqlCommand\(\[\[sql, \[value1/u };
  for (const list of [[["SELECT ?, ?", 1, 2]], []]) await assert.rejects(replica.call(list), refusal);
  assert.equal((await q.log("db").end()).index, 0);
  assert.deepEqual((await replica.call(sqlCommand([["SELECT ? AS a, ? AS b", [1, 2]]]))).rows, [{ a: 1, b: 2 }]);
  await replica.close();
});

test("the lists that 0.8.0 has stored are applied, and its fence changes nothing", async (t) => {
  const { q, warnings, storeOf, open } = await start(t);
  const store = storeOf("old.db");
  const old = await open("old.db", { ...store, [STORE_VERSIONS]: { ...store[STORE_VERSIONS], checkCall() {} } });
  await old.call([["CREATE TABLE t (a)"], ["INSERT INTO t VALUES (?)", "listed"], [LOCAL_DATE]]);
  assert.match((await old.call(FENCE)).error, /sqlite_source_id/u);
  const keys = q.tenants("log.db").at("snapshots");
  await keys.put("manifest", JSON.stringify({ version: 2, number: 0, writer: "", snapshots: [] }));
  await keys.put("fence", JSON.stringify({ index: 2 }));
  const fresh = await open("new.db");
  assert.deepEqual((await fresh.run("SELECT a FROM t")).rows, [{ a: "listed" }, { a: "1970-01-01" }]);
  assert.deepEqual(fresh.store.query("SELECT 1 FROM sqlite_schema WHERE name LIKE '%fence'"), []);
  assert.deepEqual(warnings, []);
  await Promise.all([old.close(), fresh.close()]);
});

test("a list after a seed is not named, because 0.5.0 cannot have run it", async (t) => {
  const { q, folder, warnings, storeOf, open } = await start(t);
  {
    using plain = new DatabaseSync(`${folder}/a.db`);
    plain.exec("CREATE TABLE t (a)");
  }
  await q.seed("db", storeOf("a.db"));
  await q.log("db").append([["INSERT INTO t VALUES (strftime('%s'))"]]);
  await (await open("a.db")).close();
  assert.doesNotMatch(warnings.join(), /differently/u);
});

const COUNTER = "CREATE TABLE t (n); INSERT INTO t VALUES (0)";

/** Plays an engine that takes 'quirk' for another string. */
function withQuirk(store) {
  const versions = store[STORE_VERSIONS];
  const misread = (command) =>
    command.steps ? { ...command, sql: command.sql.map(([sql]) => [sql.replace("quirk", "other")]) } : command;
  return {
    ...store,
    apply: (entries) => store.apply(entries.map((entry) => ({ ...entry, value: misread(entry.value) }))),
    [STORE_VERSIONS]: {
      ...versions,
      engine: `patched ${versions.engine}`,
      rehearse: (command, engine, hash) => versions.rehearse(misread(command), engine, hash),
    },
  };
}

test("a commit that conflicts only on another engine is not lost there", async (t) => {
  const { replicas, open } = await startReplicas(t, COUNTER);
  const other = await open("d", withQuirk);
  await other.replica.barrier();
  await replicas[0].transaction((tx) => tx.run("UPDATE t SET n = 1 RETURNING 'quirk' AS word"));
  assert.equal(await firstValue(other, "SELECT n FROM t"), 1);
});

test("real conflicts between engines need no snapshot", async (t) => {
  const { replicas, open, warnings } = await startReplicas(t, COUNTER);
  const all = [...replicas, await open("d", withQuirk), await open("e", withQuirk)];
  let attempts = 0;
  async function add(tx) {
    attempts += 1;
    await tx.run("UPDATE t SET n = ?", [(await firstValue(tx, "SELECT n FROM t")) + 1]);
  }
  for (let round = 0; round < 4; round++) await Promise.all(all.map((db) => db.transaction(add)));
  for (const db of all) assert.equal(await firstValue(db, "SELECT n FROM t"), 20);
  assert.ok(attempts > 20);
  assert.deepEqual(warnings, []);
});
