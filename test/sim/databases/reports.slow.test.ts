import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { findFailure, startRedis } from "quorate/sim";
import { releaseTest } from "../../abridged.ts";
import { bankOptions, startBankDatabase } from "./bank.ts";
import { CALM, connectPostgres, connectRedis, lacksPostgres, lacksRedis, query, sleep } from "./servers.ts";

/** Returns the lines of a run that fails after its clients, without their times. */
async function reportOf(db, ...clients) {
  const { failure } = await findFailure({ ...CALM, processes: { db }, clients, invariants: [() => "the end"] });
  assert.equal(failure?.witness, "the end", failure?.text);
  return failure.text
    .replaceAll(/^ +[\d.]+ s: /gmu, "")
    .split("\n")
    .slice(1);
}

describe("a report of Postgres", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startBankDatabase()));
  after(() => db.stop());

  releaseTest("shows the lost update of the bank as two transfers, and its replay repeats it", async () => {
    // The first seed that fails needs two more transfers, which open the connections of the pools.
    const { failure } = await findFailure({ ...bankOptions(db, ""), seeds: 20, shrinkSeconds: Infinity });
    assert.match(failure!.witness, /the accounts hold \d+, not 300/u);
    assert.equal(failure!.text.match(/ → db: COMMIT → ok/gu)?.length, 2, failure!.text);
    assert.match(failure!.text, /web\d → db: SELECT cents FROM accounts WHERE id = \d → \{cents: 100\}/u);
    assert.match(failure!.text, /web\d → db: UPDATE accounts SET cents = \d+ WHERE id = \d → waits for web\d/u);
    const replayed = await findFailure({ ...bankOptions(db, ""), replay: failure!.replay });
    assert.equal(replayed.failure?.text, failure!.text);
    const mended = await findFailure({ ...bankOptions(db, "FOR UPDATE"), replay: failure!.replay, seeds: 1 });
    assert.equal(mended.failure?.text, undefined);
  });

  test("has values, results, errors and waits, but no handshake", async () => {
    const holder = async () => {
      const client = await connectPostgres();
      await client.query("BEGIN");
      await client.query("SELECT id FROM accounts WHERE id < $1 FOR UPDATE", [2]);
      await client.query("SELECT $1 AS note", ["it's\u202E"]);
      await client.query("SELECT '\u001B[2J' AS control");
      await sleep(2000);
      await client.query("SELECT 1 / 0").catch(() => null);
      await client.query("COMMIT");
    };
    const waiter = () => sleep(1000).then(() => query("DELETE FROM accounts"));
    assert.deepEqual(await reportOf(db, holder, waiter), [
      "client 1 → db: BEGIN → ok",
      "client 1 → db: SELECT id FROM accounts WHERE id < 2 FOR UPDATE → 2 rows: {id: 0}, {id: 1}",
      "client 1 → db: SELECT 'it''s\\u{202e}' AS note → {note: 'it''s\\u{202e}'}",
      "client 1 → db: SELECT '\\u{1b}[2J' AS control → {control: '\\x1b5b324a'}",
      "client 2 → db: DELETE FROM accounts → waits for client 1",
      "client 1 → db: SELECT 1 / 0 → error 22012: division by zero",
      "client 1 → db: COMMIT → rolled back",
      "client 2 → db: DELETE accounts, after waiting 1 s → 3 rows",
    ]);
  });

  test("shows a write that takes effect after its client has gone, and numbers the connections", async () => {
    const client = async () => {
      const [holder, waiter] = [await connectPostgres(), await connectPostgres()];
      await holder.query("BEGIN; LOCK accounts");
      waiter.query("DELETE FROM accounts").catch(() => null);
      await sleep(1000);
      waiter.connection.stream.destroy();
      await sleep(1000);
      await holder.query("COMMIT; SELECT 1 / 0").catch(() => null);
    };
    assert.deepEqual(await reportOf(db, client), [
      "client 1 #1 → db: BEGIN; LOCK accounts → ok",
      "client 1 #2 → db: DELETE FROM accounts → waits for client 1 #1",
      "client 1 #1 → db: COMMIT; SELECT 1 / 0 → ok; error 22012: division by zero",
      "client 1 #2 → db: DELETE accounts, after waiting 2 s → 3 rows, reply lost",
    ]);
  });

  test("says that the reply to a COMMIT was lost", async () => {
    let acknowledged = 0;
    const insert = async (_q, { isLoaded }) => {
      while (isLoaded()) {
        const client = await connectPostgres().catch(() => null);
        try {
          for (const sql of ["BEGIN", "INSERT INTO receipts DEFAULT VALUES", "COMMIT"]) await client!.query(sql);
          acknowledged += 1;
        } catch {
          // The outcome is unknown, which the invariant forgets.
        }
        client?.connection.stream.destroy();
        await sleep(300);
      }
    };
    const { failure } = await findFailure({
      ...CALM,
      faults: ["loss"],
      seeds: 50,
      seconds: 1,
      processes: { db },
      begin: () => void (acknowledged = 0),
      clients: [insert],
      invariants: [
        async () => ((await query("SELECT FROM receipts")).length > acknowledged ? "unknown receipt" : null),
      ],
    });
    assert.match(failure!.text, /client 1 → db: COMMIT → ok, reply lost/u);
  });

  test("of L1 names the first statement whose reply differs", async () => {
    const client = async () => {
      // The real kernel draws this value.
      const [{ id }] = await query("SELECT pg_read_file('/proc/sys/kernel/random/uuid', 0, 8) AS id");
      await sleep(Number.parseInt(id, 16) % 20_000);
      await query("SELECT 2");
    };
    const { failure } = await findFailure({ ...CALM, seeds: 26, processes: { db }, clients: [client] });
    assert.equal(failure?.invariant, "L1");
    assert.match(
      failure.witness,
      /another reply to client 1's SELECT pg_read_file.*\n {2}first: \{id: .*\n {2}then: +\{id: /u,
    );
  });
});

test("a report of Redis has commands, replies and waits, but no handshake", { skip: lacksRedis }, async (t) => {
  const db = await startRedis();
  t.after(() => db.stop());
  const consumer = () => connectRedis().pipeline().blpop("jobs", 0).get("state").exec();
  const producer = async () => {
    const redis = connectRedis();
    await sleep(1000);
    await redis.set("state", "in work", "NX", "PX", 500);
    await redis.incr("state").catch(() => null);
    await redis.rpush("jobs", "mail");
  };
  assert.deepEqual(await reportOf(db, consumer, producer), [
    "client 1 → db: BLPOP jobs 0 → waits",
    "client 1 → db: GET state → waits",
    'client 2 → db: SET state "in work" NX PX 500 → OK',
    "client 2 → db: INCR state → error ERR value is not an integer or out of range",
    "client 2 → db: RPUSH jobs mail → 1",
    'client 1 → db: BLPOP, after waiting 1 s → ["jobs", "mail"]',
    'client 1 → db: GET, after waiting 1 s → "in work"',
  ]);
});
