/** Each mistake here is a single request, so it shows only if the statements of two sessions overlap. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres } from "quorate/sim";
import { CALM, connectPostgres, lacksPostgres, query, runOnce, sleep } from "./servers.ts";

const SCHEMA = `
  CREATE TABLE names (name text); CREATE UNLOGGED TABLE unlogged_names (name text);
  CREATE TABLE events (id serial);
  CREATE TABLE accounts AS SELECT id, 0 AS cents FROM generate_series(1, 2) id;
  CREATE FUNCTION transfer(source int, target int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    UPDATE accounts SET cents = cents - 1 WHERE id = source;
    UPDATE accounts SET cents = cents + 1 WHERE id = target;
  END $$`;
const addOnce = (table: string): string => `INSERT INTO ${table} SELECT 'ann' WHERE NOT EXISTS (SELECT FROM ${table})`;

describe("the statements of a simulated Postgres", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startPostgres({ setUp: (url) => query(SCHEMA, url) })));
  after(() => db.stop());

  for (const { what, table, setting } of [
    { what: "syncs the log", table: "names", setting: "on" },
    { what: "is asynchronous", table: "names", setting: "off" },
    { what: "has changed only an unlogged table", table: "unlogged_names", setting: "on" },
  ]) {
    test(`do not see the rows of a commit that ${what}, until it has ended`, async () => {
      const insertTwice = async () => {
        const clients = [await connectPostgres(), await connectPostgres()];
        for (const client of clients) await client.query(`SET synchronous_commit = ${setting}`);
        await Promise.all(clients.map((client) => client.query(addOnce(table))));
      };
      const { failure } = await findFailure({
        ...CALM,
        processes: { db },
        clients: [insertTwice],
        invariants: [async () => `${(await query(`SELECT FROM ${table}`)).length} rows`],
      });
      assert.equal(failure?.witness, "2 rows");
      assert.match(failure.text, /INSERT INTO .* → 1 row, ends after \d ms\n.*INSERT INTO .* → 1 row/u);
    });
  }

  test("of two functions interleave, and so deadlock", async () => {
    const codes = await runOnce(db, async () => {
      const [one, other] = [await connectPostgres(), await connectPostgres()];
      const seen = new Set<string>();
      for (let round = 0; round < 20; round++) {
        const calls = [one.query("SELECT transfer(1, 2)"), other.query("SELECT transfer(2, 1)")];
        for (const result of await Promise.allSettled(calls)) seen.add(result.reason?.code ?? "ok");
      }
      return [...seen].sort();
    });
    assert.deepEqual(codes, ["40P01", "ok"]);
  });

  test("that wait for the log are woken, and share the next sync", async () => {
    const endsMs = await runOnce(db, async () => {
      const clients = await Promise.all(Array.from({ length: 8 }, () => connectPostgres()));
      const startMs = performance.now();
      const insert = (client) =>
        client.query("INSERT INTO names VALUES ('ann')").then(() => performance.now() - startMs);
      return Promise.all(clients.map(insert));
    });
    // A message takes up to 1 ms, and the work before a commit and its sync 1.2 to 2 ms each.
    assert.ok(Math.min(...endsMs) > 2.4 && Math.max(...endsMs) < 8.2, endsMs.join(" "));
  });

  test("commit in another order than that of their serial numbers, if one session stalls", async () => {
    const append = async (_q, { isLoaded }) => {
      for (const client = await connectPostgres(); isLoaded(); await sleep(50))
        await client.query("INSERT INTO events DEFAULT VALUES");
    };
    const follow = async (_q, { isLoaded, violated }) => {
      for (const client = await connectPostgres(); isLoaded(); await sleep(20)) {
        const { rows } = await client.query("SELECT max(id) - count(*) AS missing FROM events");
        if (rows[0].missing > 0) violated("a gap");
      }
    };
    // The second writer is half a period behind, so that only a stall lets it overtake the first.
    const clients = [append, (q, tools) => sleep(25).then(() => append(q, tools)), follow];
    const options = { ...CALM, faults: ["disk-stall"], seeds: 20, seconds: 1, processes: { db }, clients } as const;
    const { failure } = await findFailure(options);
    assert.equal(failure?.witness, "a gap");
    assert.match(failure.text, /db stalls for .* before it completes the INSERT events of client \d/u);
  });

  test("meet a rare stall of the disk, which is the only fault that shrinking keeps", async () => {
    const insert = async (_q, { isLoaded, violated }) => {
      const client = await connectPostgres();
      while (isLoaded()) {
        const startMs = performance.now();
        await client.query("INSERT INTO names VALUES ('ann')");
        if (performance.now() - startMs > 300) violated("a slow commit");
        await sleep(20);
      }
    };
    const options = { ...CALM, faults: ["disk-stall"], seconds: 1, processes: { db }, clients: [insert] } as const;
    const { failure } = await findFailure({ ...options, seeds: 40, shrinkSeconds: 4 });
    assert.equal(failure?.witness, "a slow commit");
    assert.equal(failure.faults.length, 1, failure.text);
    assert.match(failure.faults[0]!, /db (needs .* more to sync|stalls for .*) the INSERT names of client 1/u);
  });
});
