/** Real files in a virtual cluster. A process has one SQLite, so other versions are played by their names. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { STORE_VERSIONS, StoreOperator } from "@quorate/sdk";
import { sqlCommand, sqliteStore } from "quorate/sqlite";
import { startCluster } from "../cluster/virtual-cluster.ts";
import { DatabaseSync, NEEDS_SQLITE, storesOf } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const [ANCIENT, FUTURE] = ["SQLite 3.40.0", "SQLite 3.99.0"];
const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY, price REAL, label TEXT, count INT, loose, doc JSON);
  INSERT INTO t VALUES (1, 1.1, 'a', 1, 0.5, '{}'); CREATE INDEX by_loose ON t (loose);
  CREATE TABLE strict (price REAL, label TEXT) STRICT; CREATE TABLE keyed (a, b PRIMARY KEY) WITHOUT ROWID;
  INSERT INTO keyed VALUES (0.5, 'b'); CREATE TABLE derived (a, b AS (a || '') STORED);
  CREATE TABLE decimals (amount TEXT, whole TEXT); INSERT INTO decimals VALUES ('1.1', '1');
  CREATE TABLE watched (shown, hidden); CREATE VIRTUAL TABLE search USING fts5 (words);
  CREATE TRIGGER watch AFTER INSERT ON watched BEGIN INSERT INTO t (label) VALUES (new.shown); END`;
const PRINTING = [
  ["UPDATE t SET label = 'net ' || (price / 1.19)"],
  ["UPDATE t SET label = price"],
  ["UPDATE decimals SET amount = amount * 3"],
  ["UPDATE decimals SET whole = whole + ?", ["0.2"]],
  ["UPDATE decimals SET whole = whole - '0.2'"],
  ["UPDATE t SET label = (SELECT sum(amount) FROM decimals)"],
  ["UPDATE t SET label = replace(label, ',', '.') * 3"],
  ["UPDATE t SET doc = json_object('total', ? * 3)", [1.1]],
  ["UPDATE t SET doc = json_set(doc, '$.a', count, '$.b', ?)", [1.1]],
  ["UPDATE t SET label = CASE WHEN count THEN price ELSE 'none' END"],
  ["UPDATE t SET label = coalesce(loose, 'none')"],
  ["UPDATE t SET label = (SELECT max(loose) FROM t)"],
  ["UPDATE t SET loose = CAST(loose AS TEXT)"],
  ["UPDATE t SET label = a FROM keyed"],
  ["DELETE FROM t WHERE label = ?", [0.1]],
  ["INSERT INTO t (label) VALUES (:a)", { a: 0.1 }],
  ["INSERT INTO t (label) VALUES (?), ('b')", [1e15]],
  ["INSERT INTO t (label) SELECT price FROM t ORDER BY count"],
  ["INSERT INTO t (loose) SELECT group_concat(price) FROM t"],
  ["INSERT INTO t (label) SELECT sum(price) OVER (ORDER BY id) FROM t"],
  ["INSERT INTO strict VALUES (1, ?)", [0.1]],
  ["INSERT INTO derived VALUES (0.1)"],
  ["INSERT INTO watched VALUES (?, 1)", [0.1]],
  ["INSERT INTO search VALUES (0.1)"],
];
const PORTABLE = [
  ["UPDATE decimals SET whole = whole + ?, amount = ?", ["1", "0.1"]],
  ["INSERT INTO t (price, label, count) VALUES (?, ?, ?) RETURNING *", [19.99, "b", 3]],
  ["INSERT INTO t (price, label) VALUES (:price, :label)", { label: "b", price: 19.99 }],
  ["INSERT INTO t (price, label) VALUES (?, ?), (?, datetime('now'))", [0.1, 7, 0.2]],
  ["INSERT INTO t (id, price) VALUES (1, ?) ON CONFLICT DO UPDATE SET price = price + excluded.price", [0.1]],
  ["UPDATE t SET price = round(price * ?, 2), label = label || count WHERE label LIKE ?", [1.19, "a%"]],
  ["UPDATE t SET doc = json_set(doc, '$.a', ?) WHERE id = ?", ["b", 1]],
  ["UPDATE t SET label = (SELECT b FROM keyed)"],
  ["DELETE FROM t WHERE price > ? AND label = ?", [0.1, "a"]],
  ["INSERT INTO strict VALUES (?, 'a')", [0.1]],
  ["INSERT INTO watched VALUES ('a', ?)", [0.1]],
  ["INSERT INTO search VALUES ('a')"],
  ["CREATE TABLE more (a REAL DEFAULT 0.5)"],
  ["CREATE INDEX by_price ON t (label, price)"],
  ["ALTER TABLE t ADD COLUMN stock CHECK (stock > 0)"],
  ["ALTER TABLE t RENAME label TO name"],
  ["DROP TABLE strict"],
  ["INSERT INTO t (id) VALUES (1)"],
  ["DELETE FROM search WHERE words MATCH ?", ["it's"]],
  ["INSERT INTO missing VALUES (1)"],
];

test(
  "a rehearsal doubts the statements that print a float, spares others, and changes nothing",
  NEEDS_SQLITE,
  async (t) => {
    const store = storesOf(t)("a.db");
    assert.equal(store.script(SCHEMA).error, undefined);
    const before = await store.digest();
    const version = store.column("SELECT 1.1 * 3 || ''")[0] === "3.3" ? FUTURE : ANCIENT;
    const other = store[STORE_VERSIONS].engine.replace(/^[^+]*/u, version);
    const doubtOf = (statement) => store[STORE_VERSIONS].rehearse(sqlCommand([statement]), other);
    assert.deepEqual(
      PRINTING.filter((statement) => !doubtOf(statement)?.reason.includes("float into text")),
      [],
    );
    assert.equal(PORTABLE.flatMap((statement) => doubtOf(statement)?.reason ?? []).join("; "), "");
    assert.equal(await store.digest(), before);
    store.close();
    assert.equal(store.open(), "1@1");
  },
);

test("new SQL is doubted by whichever side of the upgrade the replica is on", NEEDS_SQLITE, (t) => {
  const store = storesOf(t)("a.db");
  store.script(SCHEMA);
  const kindOf = (sql: string, engine: string) => store[STORE_VERSIONS].rehearse(sqlCommand([[sql]]), engine)?.kind;
  for (const sql of ["MERGE INTO t", "SELECT future(1)", "SELECT * FROM json_future('1')"])
    assert.deepEqual([kindOf(sql, FUTURE), kindOf(sql, ANCIENT)], ["too-old", undefined], sql);
  assert.equal(kindOf("DELETE FROM search WHERE words MATCH 'typed by a user?'", FUTURE), undefined);
  for (const sql of ["ALTER TABLE t ALTER price SET NOT NULL", "SELECT json_array_insert('[]', '$[0]', 1)"]) {
    const kind = kindOf(sql, ANCIENT);
    assert.equal(kind, store.call(sql).error === undefined ? "differs" : undefined, sql);
  }
});

test("the functions that ICU changes are doubted if only one build has it", NEEDS_SQLITE, (t) => {
  const store = storesOf(t)("a.db");
  store.script(SCHEMA);
  const { engine, rehearse } = store[STORE_VERSIONS];
  const other = engine.endsWith("+ICU") ? engine.replace("+ICU", "") : `${engine}+ICU`;
  const kindOf = (value: string) => rehearse(sqlCommand([[`UPDATE t SET label = ${value}`]]), other)?.kind;
  for (const value of ["lower(label)", "upper(label, 'tr')", "label LIKE 'é'", "label REGEXP 'a'"])
    assert.equal(kindOf(value), "differs", value);
  assert.equal(kindOf("trim(label)"), undefined);
});

test("a date modifier is doubted if only one version knows it, wherever it comes from", NEEDS_SQLITE, (t) => {
  const store = storesOf(t)("a.db");
  store.script("CREATE TABLE bills (term, due); INSERT INTO bills VALUES ('', '')");
  const other = store.column("SELECT date('now', 'end of month')")[0] === null ? FUTURE : ANCIENT;
  function kindOf(term: string) {
    store.call("UPDATE bills SET term = ?", [term]);
    return store[STORE_VERSIONS].rehearse(sqlCommand([["UPDATE bills SET due = date('now', term)"]]), other)?.kind;
  }
  for (const term of ["end of month", "weekday -1"]) assert.equal(kindOf(term), "differs", term);
  for (const term of ["start of month", "weekday 1"]) assert.equal(kindOf(term), undefined, term);
});

test("a file is suspected after a change of version, and without a checksum until it is cleared", NEEDS_SQLITE, (t) => {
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

test("a file that was changed without a checksum is compared once a second replica runs", NEEDS_SQLITE, async (t) => {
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
  await Promise.all([changed.close(), fresh.close()]);
});

test("lists that 0.5.0 ran differently are named, and one fence precedes newer commands", NEEDS_SQLITE, async (t) => {
  const { q, warnings, open } = await start(t);
  const local = "INSERT INTO t VALUES (date(0, 'unixepoch', 'localtime'))";
  for (const sql of ["CREATE TABLE t (a)", local, "INSERT INTO t VALUES (strftime('%s'))", "SELECT wrong"])
    await q.log("db").append([[sql]]);
  for (let life = 0; life < 2; life++) {
    const replica = await open("a.db");
    await Promise.all([replica.run("SELECT 1"), replica.run("SELECT 2"), replica.call([[local]])]);
    assert.deepEqual(replica.store.query("SELECT 1 FROM sqlite_schema WHERE name LIKE '%fence'"), []);
    await replica.close();
  }
  assert.deepEqual(
    warnings.map((text) => /entry (\d+) differently.*INSERT/u.exec(text)?.[1]),
    ["2", "3"],
  );
  const [fence, ...calls] = (await q.log("db").read({ after: 4 })).map(({ value }) => value.sql ?? value);
  assert.deepEqual(
    calls.map(([[sql]]) => sql),
    ["SELECT 1", "SELECT 2", local, "SELECT 1", "SELECT 2", local],
  );
  using plain = new DatabaseSync(":memory:");
  assert.throws(() => fence.map(([sql]) => plain.exec(sql)), { errcode: 13 }, "the store of 0.5.0 halts at this code");
});

test("a list after a seed is not named, because 0.5.0 cannot have run it", NEEDS_SQLITE, async (t) => {
  const { q, folder, warnings, storeOf, open } = await start(t);
  {
    using plain = new DatabaseSync(`${folder}/a.db`);
    plain.exec("CREATE TABLE t (a)");
  }
  await q.seed("db", storeOf("a.db"));
  await q.log("db").append([["INSERT INTO t VALUES (strftime('%s'))"]]);
  await (await open("a.db")).close();
  assert.deepEqual(warnings, []);
});

const COUNTER = "CREATE TABLE t (n); INSERT INTO t VALUES (0)";

/** Plays an engine with a difference that no list has: it takes 'quirk' for another string. */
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
      rehearse: (command, engine) => versions.rehearse(misread(command), engine),
    },
  };
}

test("a commit that conflicts only on another engine is not lost there", NEEDS_SQLITE, async (t) => {
  const { replicas, open } = await startReplicas(t, COUNTER);
  const other = await open("d", withQuirk);
  await other.replica.barrier();
  await replicas[0].transaction((tx) => tx.run("UPDATE t SET n = 1 RETURNING 'quirk' AS word"));
  assert.equal(await firstValue(other, "SELECT n FROM t"), 1);
});

test("real conflicts between engines need no snapshot", NEEDS_SQLITE, async (t) => {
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
