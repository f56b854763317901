/** A holder takes a lock, and can then no longer be reached. The server alone decides when its session ends. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import { CALM, connectPostgres, connectRedis, lacksPostgres, lacksRedis, query, sleep } from "./servers.ts";

const PROBES = "SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 2; SET tcp_keepalives_count = 3";
const TWO_HOURS_MS = 7_200_000;

/** Returns for how many seconds after the cut the session has lasted, up to 30. */
async function measureSession(
  db,
  hold: () => Promise<unknown>,
  isHeld: () => Promise<boolean>,
  skipMs = 0,
): Promise<number> {
  let seconds = 0;
  const watcher = async (_q, { faults }) => {
    seconds = 0;
    await sleep(100);
    faults.process("holder").cutFrom("db", 31_000);
    if (skipMs > 0) faults.skipTime(skipMs);
    // The clocks of two machines differ by up to 4 %.
    for (await sleep(500); seconds < 30 && (await isHeld()); await sleep(1000)) seconds += 1;
  };
  const holder = () => hold().then(() => undefined);
  const { failure } = await findFailure({ ...CALM, processes: { db, holder }, clients: [watcher] });
  assert.equal(failure?.text, undefined);
  return seconds;
}

describe("the session of a silent host in Postgres", { skip: lacksPostgres }, () => {
  let db;
  before(async () => (db = await startPostgres()));
  after(() => db.stop());
  const isLocked = async () => (await query("SELECT FROM pg_locks WHERE locktype = 'advisory'")).length > 0;

  for (const { what, sql, skipMs, seconds } of [
    { what: "outlasts a run by default", sql: "", seconds: 30 },
    { what: "ends after its probes", sql: PROBES, seconds: 5 + 3 * 2 },
    {
      what: "ends at the first probe after tcp_user_timeout",
      sql: `${PROBES}; SET tcp_user_timeout = 6000`,
      seconds: 7,
    },
    { what: "counts skipped time", sql: "SET tcp_keepalives_interval = 1", skipMs: TWO_HOURS_MS, seconds: 9 },
  ]) {
    test(what, async () => {
      const hold = async () => (await connectPostgres()).query(`${sql}; SELECT pg_advisory_lock(1)`);
      assert.equal(await measureSession(db, hold, isLocked, skipMs), seconds);
    });
  }

  test("ends after tcp_user_timeout if a reply is not acknowledged", async () => {
    const hold = async () => {
      const client = await connectPostgres();
      await client.query("SET tcp_user_timeout = 4000; SELECT pg_advisory_lock(1)");
      client.query("SELECT pg_sleep(1)").catch(() => null);
    };
    assert.equal(await measureSession(db, hold, isLocked), 1 + 4);
  });

  test("is named in the report of a power cut", async () => {
    const holder = async () => {
      const client = await connectPostgres().catch(() => null);
      client?.query("SELECT pg_advisory_lock(1)").catch(() => null);
    };
    const { failure } = await findFailure({
      ...CALM,
      faults: ["power-loss"],
      seeds: 30,
      seconds: 1,
      settleSeconds: 5,
      processes: { db: { ...db, spared: true }, holder },
      invariants: [
        async () => ((await query("SELECT FROM pg_locks WHERE NOT granted")).length > 0 ? "no leader" : null),
      ],
    });
    assert.equal(failure?.witness, "no leader");
    assert.match(failure.text, /db does not notice that holder.* is gone, .* keep-alive probes/u);
  });
});

test("the session of a silent host in Redis ends after twice tcp-keepalive", { skip: lacksRedis }, async (t) => {
  const db = await startRedis({
    async setUp(url) {
      const redis = connectRedis(url);
      await redis.config("SET", "tcp-keepalive", 6);
      await redis.quit();
    },
  });
  t.after(() => db.stop());
  const isListed = async () => (await connectRedis().pubsub("CHANNELS")).length > 0;
  assert.equal(await measureSession(db, () => connectRedis().subscribe("news"), isListed), 12);
});
