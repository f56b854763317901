import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import * as fc from "fast-check";
import { Kysely, sql, SqliteDialect } from "kysely";
import { drizzleMigrator, kyselyDialect, openDrizzle, sqlCommand } from "../../packages/sqlite/src/index.ts";
import { storesOf } from "./stores.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const SCHEMA = "CREATE TABLE users (id, phone); INSERT INTO users VALUES (1, '555')";
const BAD_OPTION = { code: "BAD_OPTION", outcome: "not-applied" };
const phoneOf = (db) => firstValue(db, "SELECT phone FROM users");

test("SQL is refused exactly if SQLite would bind NULL to one of its parameters", async () => {
  const plain = new DatabaseSync(":memory:");
  const parameter = fc.constantFrom("?", "?", "?1", "?2", "?4", ":a", ":A", "@b", "$c", "#d", "$é", "$e::f(g)", "$7");
  const decoy = fc.constantFrom(
    "'?'",
    "'it''s :x'",
    '1 AS "@x"',
    "1 AS [?]",
    "1 AS `$x`",
    "1 AS x$y",
    "1 /* ? */",
    "1 -- :x\n",
  );
  const names = ["a", ":a", "A", "b", "@b", "c", "d", "é", "e::f(g)", "7", "1", "?2"];
  const named = fc.subarray(names, { maxLength: 3 }).map((keys) => Object.fromEntries(keys.map((key) => [key, 1])));
  const cells = fc.array(fc.oneof(parameter, decoy), { minLength: 1, maxLength: 4 });
  const verdicts = new Set();
  const property = fc.property(cells, fc.oneof(fc.array(fc.constant(1), { maxLength: 4 }), named), (cells, values) => {
    const text = `SELECT ${cells.join(", ")}`;
    const statement = plain.prepare(text);
    statement.setReturnArrays(true);
    let row;
    try {
      row = statement.get(...(Array.isArray(values) ? values : [values]));
    } catch (error) {
      assert.match(error.message, /out of range|Unknown named parameter/u);
      return;
    }
    verdicts.add(row.includes(null));
    if (row.includes(null)) assert.throws(() => sqlCommand([[text, values]]), BAD_OPTION);
    else assert.deepEqual(sqlCommand([[text, values]]).sql, [[text, values]]);
  });
  await fc.assert(property, { numRuns: 5_000 });
  assert.equal(verdicts.size, 2);
});

test("no call, read, transaction or migration turns a missing value into NULL", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const { index } = await db.client.log("db").end();
  const rows = [
    { marker: "?", values: undefined, message: /\?1 of the SQL has no value/u },
    { marker: "?2", values: [1], message: /\?2 of the SQL has no value/u },
    { marker: ":phone", values: {}, message: /:phone of the SQL has no value/u },
    { marker: ":phone", values: { phone: undefined }, message: /"phone" is undefined. For NULL, pass null/u },
    { marker: "?", values: [Number(undefined)], message: /0 is NaN/u },
    { marker: "?", values: ["😀".slice(1)], message: /toWellFormed/u },
  ];
  for (const { marker, values, message } of rows) {
    const [write, read] = [`UPDATE users SET phone = ${marker}`, `SELECT * FROM users WHERE phone IS ${marker}`];
    for (const call of [
      () => db.run(write, values),
      () => db.transaction([[write, values]]),
      () => db.transaction((tx) => tx.run(write, values)),
      () => db.read(read, values),
      async () => db.readLocal(read, values),
    ])
      await assert.rejects(call, { ...BAD_OPTION, message }, String(call));
  }
  const script = "UPDATE users SET id = 2; UPDATE users SET phone = ?";
  const refusal = { ...BAD_OPTION, message: /A script takes no values/u };
  await assert.rejects(db.exec(script), refusal);
  await assert.rejects(
    db.transaction((tx) => tx.exec(script)),
    refusal,
  );
  assert.equal((await db.client.log("db").end()).index, index, "nothing was appended");
  await assert.rejects(db.migrate([{ name: "a", up: `COMMIT; ${script}` }]), refusal);
  assert.deepEqual((await db.read("SELECT * FROM users")).arrays, [[1, "555"]]);

  await db.run("UPDATE users SET phone = ?", [null]);
  assert.equal(await phoneOf(db), null);
});

test("the methods of a database and its adapters refuse unknown options and surplus arguments", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const DELETE = "DELETE FROM users";
  const rows = [
    { call: db.run, values: [DELETE, [], {}] },
    { call: db.exec, values: [DELETE, {}] },
    { call: db.transaction, values: [[[DELETE]], {}] },
    { call: db.transaction, values: [(tx) => tx.run(DELETE), {}] },
    { call: (...values) => db.transaction((tx) => tx.run(...values)), values: [DELETE, [], undefined] },
    { call: db.read, values: ["SELECT 1", [], {}] },
    { call: db.readLocal, values: ["SELECT 1", [], undefined] },
    { call: db.migrate, values: [[{ name: "a", up: DELETE }], {}] },
    { call: db.close, values: [undefined] },
    { call: openDrizzle, values: [db, drizzle, {}] },
    { call: kyselyDialect, values: [db, SqliteDialect, {}] },
    { call: drizzleMigrator, values: [db, undefined] },
  ];
  for (const [row, { call, values }] of rows.entries())
    for (const given of [values.slice(0, -1), values])
      await assert.rejects(
        async () => call(...given, { dryRun: true }),
        { ...BAD_OPTION, message: /dryRun/u },
        `row ${row}`,
      );
  assert.equal(await phoneOf(db), "555");
});

test("a migration with an unknown field is refused", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const migration = { name: "a", up: "DELETE FROM users", foreignKeys: false };
  await assert.rejects(db.migrate([migration]), { ...BAD_OPTION, message: /foreignKeys/u });
});

test("the ORMs skip an undefined field, refuse a missing parameter, and store NaN as a file does", async (t) => {
  const [db] = (await startReplicas(t, SCHEMA)).replicas;
  const kysely = new Kysely({ dialect: kyselyDialect(db, SqliteDialect) });
  await kysely.updateTable("users").set({ id: 2, phone: undefined }).execute();
  await assert.rejects(sql`UPDATE users SET phone = ${undefined}`.execute(kysely), BAD_OPTION);
  await assert.rejects(sql`UPDATE users SET phone = ?`.execute(kysely), BAD_OPTION);
  const raw = openDrizzle(db, drizzle).run("UPDATE users SET phone = :phone").execute();
  await assert.rejects(raw, (error) => error.cause.code === "BAD_OPTION");
  assert.equal(await phoneOf(db), "555");
  await kysely.transaction().execute((tx) => tx.updateTable("users").set({ phone: NaN }).execute());
  assert.equal(await phoneOf(db), null);
});

test("a stored command still binds NULL for a missing value and for NaN", (t) => {
  const store = storesOf(t)("a.db");
  const [{ results }] = store.batch({ ...sqlCommand([]), sql: [["SELECT ?, ?, :a", [NaN]]] });
  assert.deepEqual(results[0].arrays, [[null, null, null]]);
  assert.throws(() => store.query("SELECT :a, ?", { a: 1 }), BAD_OPTION);
  assert.deepEqual(store.query("SELECT :a AS a, ? AS b", { a: 1 }, 2).map(Object.values), [[1, 2]]);
});
