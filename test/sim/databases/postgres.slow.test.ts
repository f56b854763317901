import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres } from "quorate/sim";
import postgres from "postgres";
import { CALM, connectPostgres, lacksPostgres, POSTGRES_URL, query, runOnce, sleep, timed } from "./servers.ts";

const SCHEMA = `
  CREATE TABLE items (id serial PRIMARY KEY, uuid uuid DEFAULT gen_random_uuid(), at timestamptz DEFAULT now());
  INSERT INTO items SELECT FROM generate_series(1, 2);
  CREATE ROLE reader LOGIN PASSWORD 'secret'`;
const FILL_LOG = "DO $$ BEGIN FOR n IN 1..1000 LOOP RAISE LOG '%', repeat('x', 1000); END LOOP; END $$";
const QUERY_PROGRAM = `
  const client = new (require("pg").Client)(process.argv[1]);
  client.connect().then(() => client.query(process.argv[2])).then(() => client.end())`;
const lock = (id) => `BEGIN; SELECT FROM items WHERE id = ${id} FOR UPDATE`;

describe("a simulated Postgres", { skip: lacksPostgres }, () => {
  let db;
  before(async () => {
    db = await startPostgres({
      async setUp(url) {
        await query(SCHEMA, url);
        await query("ALTER SYSTEM SET work_mem = '7MB'", url);
        // Timeouts work here too, and a long log does not block the server while the event loop stands still.
        await assert.rejects(query("SET statement_timeout = 20; SELECT pg_sleep(1000)", url), { code: "57014" });
        execFileSync(process.execPath, ["--eval", QUERY_PROGRAM, url, FILL_LOG]);
      },
    });
  });
  after(() => db.stop());

  test("has the date of the run, and the rows of setUp are in its past", () =>
    runOnce(db, async () => {
      const client = await connectPostgres();
      await sleep(20_000);
      const beforeMs = Date.now();
      const { rows } = await client.query("SELECT now(), max(at) FROM items");
      assert.ok(beforeMs <= rows[0].now && rows[0].now <= Date.now(), `${rows[0].now.getTime()} is not ${beforeMs}`);
      assert.equal(Math.round((rows[0].now - rows[0].max) / 1000), 20);
    }));

  for (const { what, sql, outcome, seconds } of [
    { what: "pg_sleep", sql: "SELECT pg_sleep(12)", outcome: "ok", seconds: 12 },
    {
      what: "statement_timeout",
      sql: "SET statement_timeout = '7s'; SELECT pg_sleep(12)",
      outcome: "57014",
      seconds: 7,
    },
    { what: "lock_timeout", sql: `SET lock_timeout = '3s'; ${lock(1)}`, outcome: "55P03", seconds: 3 },
    { what: "the timeout of an idle holder", sql: lock(1), outcome: "ok", seconds: 15 },
  ]) {
    test(`ends a statement by ${what}, in virtual time`, async () => {
      const result = await runOnce(db, async () => {
        const [holder, waiter] = [await connectPostgres(), await connectPostgres()];
        await holder.query(`SET idle_in_transaction_session_timeout = '15s'; ${lock(1)}`);
        return timed(() => waiter.query(sql).then(() => "ok"));
      });
      assert.deepEqual(result, [outcome, seconds]);
    });
  }

  test("finds a deadlock after deadlock_timeout, and lets the other transaction go on", async () => {
    const results = await runOnce(db, async () => {
      const [one, other] = [await connectPostgres(), await connectPostgres()];
      await one.query(lock(1));
      await other.query(lock(2));
      const first = timed(() => one.query(lock(2)).then(() => "ok"));
      await sleep(400);
      return Promise.all([first, timed(() => other.query(lock(1)).then(() => "ok"))]);
    });
    assert.deepEqual(results, [
      ["40P01", 1],
      ["ok", 0.6],
    ]);
  });

  test("delivers a notification to an idle session at the commit", async () => {
    const result = await runOnce(db, async () => {
      const listener = await connectPostgres();
      await listener.query("LISTEN news");
      void query("BEGIN; NOTIFY news, 'hello'; SELECT pg_sleep(2); COMMIT");
      return timed(() => once(listener, "notification").then(([{ payload }]) => payload));
    });
    assert.deepEqual(result, ["hello", 2]);
  });

  test("obeys a cancel request", async () => {
    const result = await runOnce(db, async () => {
      const sql = postgres(POSTGRES_URL);
      const running = sql`SELECT pg_sleep(20)`.execute();
      setTimeout(() => void running.cancel(), 3000);
      return timed(() => running);
    });
    assert.deepEqual(result, ["57014", 3]);
  });

  for (const { name, code } of [
    { name: "pg_cancel_backend", code: "57014" },
    { name: "pg_terminate_backend", code: "57P01" },
  ]) {
    test(`lets ${name} end the statement of another session`, async () => {
      const result = await runOnce(db, async () => {
        setTimeout(() => void query(`SELECT ${name}(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'`), 2000);
        return timed(() => query("SELECT pg_sleep(20)"));
      });
      assert.deepEqual(result, [code, 2]);
    });
  }

  test("runs a parallel query, whose leader spins until its workers have started", async () => {
    const rows = await runOnce(db, async () => {
      const client = await connectPostgres();
      await client.query("CREATE TABLE numbers AS SELECT generate_series(1, 10000) AS n");
      await client.query("ALTER TABLE numbers SET (parallel_workers = 2); CREATE INDEX ON numbers (n)");
      return query("SELECT count(*)::int FROM numbers");
    });
    assert.deepEqual(rows, [{ count: 10_000 }]);
  });

  test("loses no connection slot to the simulator after a wait", async () => {
    const rows = await runOnce(db, async () => {
      await query("SELECT pg_sleep(1)");
      await sleep(100);
      return query("SELECT datname FROM pg_stat_activity WHERE backend_type = 'client backend'");
    });
    assert.deepEqual(rows, [{ datname: "app" }]);
  });

  test("begins each run with the data, roles and settings of setUp", async () => {
    const changeAll = async () => {
      const [{ id }] = await query("INSERT INTO items DEFAULT VALUES RETURNING id");
      const settings = await query("SHOW work_mem", "postgres://reader@db/app");
      await query("DROP TABLE items; DROP ROLE reader");
      await query("ALTER SYSTEM SET work_mem = '9MB'");
      await query("CHECKPOINT");
      return [id, settings];
    };
    assert.deepEqual(await runOnce(db, changeAll), [3, [{ work_mem: "7MB" }]]);
    assert.deepEqual(await runOnce(db, changeAll), [3, [{ work_mem: "7MB" }]]);
  });

  test("repeats its random values and ids in a seed, and draws others in the next", async () => {
    const draw = () =>
      query(`CREATE TEMP TABLE fresh (); INSERT INTO fresh DEFAULT VALUES`).then(() =>
        query("SELECT gen_random_uuid() AS uuid, random(), pg_backend_pid(), txid_current(), 'items'::regclass::oid"),
      );
    const [first] = await runOnce(db, draw, { seed: 1 });
    const [other] = await runOnce(db, draw, { seed: 2 });
    assert.deepEqual(await runOnce(db, draw, { seed: 1 }), [first]);
    assert.notEqual(other.uuid, first.uuid);
    assert.notEqual(other.random, first.random);
  });

  test("passes megabytes in both directions", () =>
    runOnce(db, async () => {
      const client = await connectPostgres();
      const text = "0123456789".repeat(300_000);
      const { rows } = await client.query("SELECT reverse($1) AS text", [text]);
      assert.ok(rows[0].text === "9876543210".repeat(300_000));
    }));

  test("blocks a session whose client does not read", () =>
    runOnce(db, async () => {
      const client = await connectPostgres();
      client.connection.stream.pause();
      const reply = client.query("SELECT repeat('x', 100000) FROM generate_series(1, 200)");
      await sleep(1000);
      const waits = await query("SELECT wait_event FROM pg_stat_activity WHERE query LIKE 'SELECT repeat%'");
      assert.deepEqual(waits, [{ wait_event: "ClientWrite" }]);
      client.connection.stream.resume();
      assert.equal((await reply).rowCount, 200);
    }));

  test("serves begin and the invariants", async () => {
    const { failure } = await findFailure({
      ...CALM,
      processes: { db },
      begin: () => query("DELETE FROM items WHERE id = 1").then(() => undefined),
      invariants: [async () => JSON.stringify(await query("SELECT id FROM items"))],
    });
    assert.equal(failure?.witness, '[{"id":2}]');
  });

  test("ends sessions that a client has closed, also in later runs", async () => {
    const countSessions = async () => {
      for (let round = 0; round < 20; round++) await query("SELECT 2");
      await sleep(100);
      return query("SELECT count(*)::int FROM pg_stat_activity WHERE datname = 'app'");
    };
    assert.deepEqual(await runOnce(db, countSessions, { seeds: 3 }), [{ count: 1 }]);
  });
});
