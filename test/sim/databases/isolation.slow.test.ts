/** The simulator must find an anomaly at exactly the levels at which the chapter "Transaction Isolation" of Postgres's manual allows it. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres } from "quorate/sim";
import { IS_ABRIDGED, sampleRows } from "../../abridged.ts";
import { connectPostgres, lacksPostgres, query } from "./servers.ts";

const SEEDS = IS_ABRIDGED ? 3 : 30;
const SERIALIZATION_FAILURE = "40001";
const SCHEMA = `
  CREATE TABLE counter AS SELECT 0 AS value; CREATE TABLE increments ();
  CREATE TABLE doctors AS SELECT shift, doctor, true AS on_call FROM generate_series(0, 99) shift, generate_series(0, 1) doctor`;

const ANOMALIES = [
  {
    name: "a lost update",
    allowedAt: ["READ UNCOMMITTED", "READ COMMITTED"],
    async transact(db) {
      const { rows } = await db.query("SELECT value FROM counter");
      await db.query("UPDATE counter SET value = $1", [rows[0].value + 1]);
      await db.query("INSERT INTO increments DEFAULT VALUES");
    },
    findHarm: "SELECT FROM counter WHERE value <> (SELECT count(*) FROM increments)",
  },
  {
    name: "write skew",
    allowedAt: ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ"],
    async transact(db, doctor, shift) {
      const { rowCount } = await db.query("SELECT FROM doctors WHERE shift = $1 AND on_call", [shift]);
      if (rowCount === 2)
        await db.query("UPDATE doctors SET on_call = false WHERE shift = $1 AND doctor = $2", [shift, doctor]);
    },
    findHarm: "SELECT FROM doctors GROUP BY shift HAVING NOT bool_or(on_call)",
  },
];

const clientOf =
  (transact, level, index) =>
  async (_q, { isLoaded, sleep, hit }) => {
    for (let round = 0; isLoaded(); round++) {
      // A half-open connection never answers. In seed 6 of write skew, that hits a login.
      const db = await connectPostgres(undefined, { connectionTimeoutMillis: 1000 }).catch(() => null);
      const limit = setTimeout(() => db?.connection.stream.destroy(), 1000);
      try {
        await db?.query(`BEGIN ISOLATION LEVEL ${level}`);
        if (db !== null) await transact(db, index, round);
        await db?.query("COMMIT").then(() => hit("commits"));
      } catch (error) {
        if (error.code === SERIALIZATION_FAILURE) hit("serialization failures");
      }
      clearTimeout(limit);
      db?.connection.stream.destroy();
      await sleep(200);
    }
  };

describe("the isolation levels of a simulated Postgres", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startPostgres({ setUp: (url) => query(SCHEMA, url) })));
  after(() => db.stop());

  for (const { name, allowedAt, transact, findHarm } of sampleRows(ANOMALIES)) {
    for (const level of sampleRows(["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"], 2)) {
      const isAllowed = allowedAt.includes(level);
      test(`${level} ${isAllowed ? "allows" : "prevents"} ${name}`, async () => {
        const { failure, counts } = await findFailure({
          nodes: 0,
          seeds: SEEDS,
          seconds: 1,
          shrinkSeconds: 0,
          print() {},
          processes: { db },
          clients: [0, 1].map((index) => clientOf(transact, level, index)),
          invariants: [async () => ((await query(findHarm)).length > 0 ? name : null)],
        });
        assert.equal(failure?.witness, isAllowed ? name : undefined, failure?.text);
        if (!isAllowed)
          assert.ok(counts["commits"] > 0 && counts["serialization failures"] > 0, JSON.stringify(counts));
      });
    }
  }
});
