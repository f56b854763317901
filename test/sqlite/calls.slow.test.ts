import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { sqlCommand } from "quorate/sqlite";
import { storesOf } from "./stores.ts";

const DATE = "2031-05-06T07:08:09.123Z";
const at = (statements, dateMs = Date.parse(DATE)) => ({ ...sqlCommand(statements), dateMs });
const LARGEST = 2n ** 63n - 1n;

test("every way to read the clock gives the date of the call, in UTC, and is refused in a list", (t) => {
  const zone = process.env["TZ"];
  t.after(() => (zone === undefined ? delete process.env["TZ"] : (process.env["TZ"] = zone)));
  process.env["TZ"] = "Asia/Tokyo";
  const store = storesOf(t)("a.db");
  const cases = {
    CURRENT_TIMESTAMP: "2031-05-06 07:08:09",
    CURRENT_DATE: "2031-05-06",
    CURRENT_TIME: "07:08:09",
    "date()": "2031-05-06",
    "time('subsec')": "07:08:09.123",
    "datetime('N' || 'OW', '+1 day', 'start of day')": "2031-05-07 00:00:00",
    "datetime(x'6e6f77', 'localtime')": "2031-05-06 07:08:09",
    "datetime('now' || char(0) || 'x', 'utc', 'subsec')": "2031-05-06 07:08:09.123",
    "strftime('%Y-%m-%dT%H:%M:%fZ')": DATE,
    "unixepoch()": Math.floor(Date.parse(DATE) / 1000),
    "unixepoch('subsecond')": Date.parse(DATE) / 1000,
    "floor(julianday('now'))": 2462992,
    "timediff('2031-05-07 07:08:09.123', 'now')": "+0000-00-01 00:00:00.000",
  };
  for (const [index, [expression, expected]] of Object.entries(cases).entries()) {
    store.call(`CREATE TABLE t${index} (value DEFAULT (${expression}))`);
    const insert = `INSERT INTO t${index} DEFAULT VALUES RETURNING value`;
    const [dated, listed] = store.batch(at([[insert]]), [[insert]]);
    assert.deepEqual(dated.rows, [{ value: expected }], `${expression}: ${dated.error}`);
    assert.match(listed.error, /not allowed in a plain list/u, expression);
  }
  assert.equal(
    store.batch([["SELECT datetime(0, 'unixepoch', 'localtime') AS a"]])[0].rows[0].a,
    "1970-01-01 00:00:00",
  );
  assert.deepEqual(store.column("SELECT datetime(0, 'unixepoch', 'localtime')"), ["1970-01-01 09:00:00"]);
});

test("the clock is refused where SQLite refuses it, and only there", (t) => {
  const store = storesOf(t)("a.db");
  const cases = [
    { schema: "CREATE INDEX i ON t (a) WHERE a > date('now', '-1 day')", value: "date('now')", isRefused: true },
    { schema: "CREATE INDEX i ON t (a) WHERE a > strftime('%s')", value: "strftime('%s')", isRefused: true },
    { schema: "CREATE INDEX i ON t (date(a, 'localtime'))", value: "date('now')", isRefused: true },
    { schema: "CREATE INDEX i ON t (date(a))", value: "'now'", isRefused: true },
    { schema: "ALTER TABLE t ADD b AS (unixepoch())", value: "1", isRefused: true },
    { schema: "INSERT INTO t VALUES ('now'); CREATE INDEX i ON t (date(a))", value: "1", isRefused: true },
    { schema: "CREATE INDEX i ON t (date(a))", value: "date('now')", isRefused: false },
    { schema: "ALTER TABLE t ADD b CHECK (a > date('2000-01-01'))", value: "date('now')", isRefused: false },
  ];
  for (const { schema, value, isRefused } of cases) {
    const script = `DROP TABLE IF EXISTS t; CREATE TABLE t (a); ${schema}; /* ; */ ; INSERT INTO t (a) VALUES (${value})`;
    const plain = () => new DatabaseSync(":memory:").exec(script);
    if (isRefused) assert.throws(plain, /non-deterministic/u);
    else plain();
    assert.match(store.script(script).error ?? "", isRefused ? /non-deterministic/u : /^$/u, schema);
  }
});

test("a restart does not change when FTS5 writes its index, in a call that reads the clock", async (t) => {
  const open = storesOf(t);
  const [steady, restarted] = [open("steady.db"), open("restarted.db")];
  const [note, index] = [["INSERT INTO notes DEFAULT VALUES"], ["INSERT INTO f VALUES (changes())"]];
  const commands = [
    at([["CREATE TABLE notes (at DEFAULT (unixepoch()))"], ["CREATE VIRTUAL TABLE f USING fts5 (a)"]]),
    at([note]),
    at([index, note, index, note, index]),
  ];
  steady.batch(...commands);
  for (const command of commands) {
    restarted.close();
    restarted.open();
    restarted.batch(command);
  }
  assert.deepEqual(steady.column("SELECT a FROM f"), [0, 1, 1]);
  assert.equal(await steady.digest(), await restarted.digest());
});

test("random values depend only on the seed of the call", (t) => {
  const open = storesOf(t);
  const draw = () =>
    sqlCommand([["SELECT random() AS a, random() AS b, hex(randomblob('9')) AS c, randomblob(-1) AS d"]]);
  const command = draw();
  const [first, other] = open("a.db").batch(command, draw());
  assert.deepEqual(open("b.db").batch(draw(), command)[1], first);
  const { a, b, c, d } = first.rows[0];
  assert.equal(new Set([a, b, other.rows[0].a]).size, 3);
  assert.deepEqual([c.length, d.length], [18, 1]);
});

test("a refused or failed call changes nothing, and leaves the other calls of its batch intact", (t) => {
  const open = storesOf(t);
  const store = open("a.db");
  store.script(`CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE VIRTUAL TABLE f USING fts5 (a); INSERT INTO t VALUES (0);
    CREATE TABLE child (id REFERENCES t DEFERRABLE INITIALLY DEFERRED)`);
  const insert = (id: number) => ["INSERT INTO t VALUES (?)", [id]];
  const cases = {
    "/* hidden */ COMMIT": /one transaction/u,
    "; ROLLBACK": /one transaction/u,
    "INSERT OR ROLLBACK INTO t VALUES (0)": /UNIQUE/u,
    "INSERT OR FAIL INTO t VALUES (-2), (0)": /UNIQUE/u,
    "INSERT INTO child VALUES (-5)": /FOREIGN KEY/u,
    "PRAGMA case_sensitive_like = ON": /not allowed/u,
    "PRAGMA foreign_keys = OFF": /foreignKeys: false/u,
    "PRAGMA main.data_version": /not allowed/u,
    "SELECT * FROM pragma_data_version": /not allowed/u,
    "SELECT * FROM pragma_database_list": /not allowed/u,
    "SELECT count(*) FROM dbstat": /not allowed|no such table/u,
    "CREATE VIRTUAL TABLE u USING DBSTAT": /not allowed/u,
    "ATTACH ':memory:' AS other": /not allowed/u,
    "CREATE TEMP TABLE u (a)": /not allowed/u,
    "CREATE TRIGGER temp.u AFTER INSERT ON t BEGIN SELECT 1; END": /not allowed/u,
    "DROP TABLE [Quorate_Position]": /belongs to Quorate/u,
    "SELECT * FROM quorate_position": /belongs to Quorate/u,
    "CREATE TRIGGER u AFTER INSERT ON quorate_position BEGIN SELECT 1; END": /belongs to Quorate/u,
    "CREATE TABLE u (a REFERENCES quorate_position (position))": /table of Quorate/u,
    "ALTER TABLE child RENAME TO quorate_calls": /table of Quorate/u,
    "SELECT total_changes()": /not allowed/u,
    "SELECT sqlite_version()": /not allowed/u,
    "EXPLAIN SELECT * FROM f": /not allowed/u,
    "DELETE FROM f_data": /may not be modified/u,
    "SELECT randomblob(2000000000)": /too big/u,
    "SELECT 1; SELECT 2": /separately/u,
    "-- nothing": /no statement/u,
    VACUUM: /within a transaction/u,
  };
  for (const [index, [sql, error]] of Object.entries(cases).entries()) {
    const calls = [[insert(2 * index + 1)], [insert(-1), [sql]], [insert(2 * index + 2)]];
    assert.match(store.batch(...calls.map((each) => sqlCommand(each)))[1].error ?? "", error, sql);
  }
  assert.match(store.batch({ ...sqlCommand([]), seed: "text" })[0].error, /Make it with sqlCommand/u);
  assert.throws(() => store.batch({ ...sqlCommand([]), sqlite: 4 }), /Upgrade Quorate/u);
  store.close();
  const [restarted, count] = [open("a.db"), Object.keys(cases).length];
  assert.equal(restarted.position, `${3 * count + 2}@1`);
  assert.deepEqual(restarted.column("SELECT id FROM t"), [...Array(2 * count + 1).keys()]);
});

test("the largest id and too many values give errors, and neither halt nor split the replicas", (t) => {
  const store = storesOf(t)("a.db");
  store.script(`CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE plain (id INTEGER PRIMARY KEY);
    CREATE VIRTUAL TABLE f USING fts5 (a)`);
  for (const [table, error] of [
    ["counted", /AUTOINCREMENT/u],
    ["plain", /largest rowid/u],
    ["f", /largest rowid/u],
  ]) {
    const insert = `INSERT INTO ${table} (rowid) VALUES (?)`;
    assert.match(store.call(`${insert}, (NULL)`, [LARGEST]).error, error);
    assert.equal(store.call(insert, [LARGEST]).results[0].lastInsertRowid, LARGEST);
    assert.match(store.call(insert, [null]).error, error);
    assert.match(store.batch([[insert, null]])[0].error, error);
    assert.equal(store.call(insert, [5n]).error, undefined);
    assert.deepEqual(store.column(`SELECT rowid FROM ${table}`), [5, LARGEST]);
  }
  const ids = Array(150_000).fill(1);
  assert.match(store.batch([["DELETE FROM plain WHERE id IN (?)", ...ids]])[0].error, /out of range/u);
  assert.throws(() => sqlCommand([["SELECT ?", ids]]), { code: "BAD_OPTION" });
});

test("values keep their columns, and a value that SQLite lacks is refused before it is sent", (t) => {
  const store = storesOf(t)("a.db");
  const values = [new Date(DATE), true, -(2n ** 63n), 7n, "Now's The Time", new Uint16Array([258])];
  const expected = [DATE, 1, -(2n ** 63n), 7, "Now's The Time", new Uint8Array([2, 1])];
  assert.deepEqual(store.call("SELECT ?, ?, ?, ?, ?, ?", values).results[0].arrays, [expected]);
  assert.deepEqual(Object.values(store.query("SELECT ? a, ? b, ? c, ? d, ? e, ? f", ...values)[0]), expected);
  assert.deepEqual(store.call("SELECT :a AS a, $b AS b -- end", { $b: 2, a: values[0] }).rows, [{ a: DATE, b: 2 }]);
  for (const wrong of [[undefined], [{}], [[1]], [new Date(Number.NaN)], [2n ** 63n], new Date(), new Map(), "text"])
    assert.throws(() => sqlCommand([["SELECT ?", wrong]]), { code: "BAD_OPTION" });
  assert.throws(() => sqlCommand([["SELECT ?, ?", 1, 2]]), { code: "BAD_OPTION" });
});

test("a long script is one transaction, and rebuilds a table without cascades if it is told to", (t) => {
  const store = storesOf(t)("a.db");
  const inserts = Array.from(
    { length: 500 },
    (_, id) => `INSERT INTO parent\r\nVALUES (${id}, 'é😀;\n${"x".repeat(id === 9 ? 9000 : 9)}');`,
  );
  const dump = `\uFEFFBEGIN; CREATE TABLE parent (id INTEGER PRIMARY KEY, a); ${inserts.join("\n")}
    CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE); INSERT INTO child VALUES (499); COMMIT; -- end`;
  assert.match(store.script(`${dump}\nnonsense`).error, /syntax error/u);
  assert.equal(store.script(dump).error, undefined);
  const migration = `PRAGMA foreign_keys = OFF; CREATE TABLE next (id INTEGER PRIMARY KEY); INSERT INTO next SELECT id FROM parent;
    DROP TABLE parent; ALTER TABLE next RENAME TO parent; PRAGMA foreign_keys = ON; PRAGMA user_version = 2`;
  assert.equal(store.script(migration, { foreignKeys: false }).error, undefined);
  assert.deepEqual(store.column("SELECT count(*) FROM parent UNION ALL SELECT id FROM child"), [500, 499]);
  assert.deepEqual(store.column("PRAGMA user_version"), [2]);
  assert.match(store.call("INSERT INTO child VALUES (500)").error, /FOREIGN KEY/u);
});

test("an idempotency key returns the first result, also after a restart, until it expires", (t) => {
  const open = storesOf(t);
  let store = open("a.db");
  const insert = (value) =>
    store.call("INSERT INTO t VALUES (?) RETURNING a, random(), x'00'", [value], { idempotencyKey: "k" });
  assert.match(insert(1).error, /no such table/u);
  store.call("CREATE TABLE t (a)");
  const first = insert(1);
  store.close();
  store = open("a.db");
  assert.deepEqual(insert(1), first);
  assert.match(insert(2).error, /used for another call/u);
  const other = (key: number, dateMs: number) => ({ ...at([], dateMs), idempotencyKey: `other ${key}` });
  const tomorrowMs = Date.now() + 25 * 3_600_000;
  store.batch(other(-1, tomorrowMs));
  assert.deepEqual(insert(1), first, "one wrong clock expires nothing");
  store.batch(...Array.from({ length: 10_000 }, (_, key) => other(key, Date.now())));
  assert.deepEqual(insert(1), first, "nor do many calls within a day");
  store.batch(other(-2, tomorrowMs));
  assert.equal(insert(1).results[0].lastInsertRowid, 2);
});

test("a local read may use any function, and can change nothing", (t) => {
  const store = storesOf(t)("a.db");
  store.call("CREATE TABLE t (a)");
  assert.equal(store.query("SELECT random(), date('now'), total_changes(), * FROM pragma_table_info('t')").length, 1);
  assert.deepEqual(store.column("PRAGMA integrity_check"), ["ok"]);
  for (const sql of ["PRAGMA query_only = OFF", "BEGIN", "SAVEPOINT a", "ATTACH ':memory:' AS a"])
    assert.throws(() => store.query(sql), /not authorized/u);
  for (const sql of ["INSERT INTO t VALUES (1)", "CREATE TEMP TABLE t (a)"])
    assert.throws(() => store.query(sql), /readonly/u);
});

test("blank SQL never reaches Node, which would crash at the next close", (t) => {
  const store = storesOf(t)("a.db");
  const prepare = t.mock.method(DatabaseSync.prototype, "prepare");
  for (const blank of ["", "\uFEFF ;\n;", "-- a\n/* b */", "/* open"]) {
    assert.equal(store.script(`SELECT 1; ${blank}`).error, undefined);
    assert.equal(store.call(`SELECT 1; ${blank}`).error, undefined);
    assert.throws(() => store.query(blank), /no statement/u);
    for (const sql of [blank, `${blank}\0 */ SELECT 1`]) assert.match(store.batch([[sql]])[0].error, /finalized/u);
  }
  for (const { result } of prepare.mock.calls) assert.notEqual(result.sourceSQL, "");
});
