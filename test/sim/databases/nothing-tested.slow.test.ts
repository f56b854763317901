import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import { CALM, connectPostgres, lacksPostgres, lacksRedis, POSTGRES_URL } from "./servers.ts";

/** The checks apply only with random faults. This one changes no statement. */
const ONE_RUN = { ...CALM, faults: ["wall-jump"] };

/** Returns a program that ignores the errors of its login and of its statements. */
const sending =
  (statements, url = POSTGRES_URL) =>
  async () => {
    const client = await connectPostgres(url).catch(() => null);
    for (const sql of statements) await client?.query(sql).catch(() => null);
    await client?.end();
  };

test("a search in which all statements or all logins fail has tested nothing", { skip: lacksPostgres }, async () => {
  await using db = await startPostgres();
  const search = async (processes) => {
    let printed = "";
    const { failure } = await findFailure({
      ...ONE_RUN,
      processes: { db, ...processes },
      invariants: [sending(["SELECT now()"])],
      print: (text) => (printed += text),
    });
    return failure?.text ?? printed;
  };
  const unmigrated = sending(["SELECT 1", "BEGIN", "DELETE FROM jobs", "ROLLBACK"]);
  assert.match(await search({ worker: unmigrated }), /^U13 .*worker → db: DELETE FROM jobs → .*42P01/u);
  assert.match(await search({ worker: sending([], "postgres://postgres@db/shop") }), /^U13 .*a login → .*3D000/u);
  assert.match(
    await search({ worker: unmigrated, web: sending(["BEGIN; SELECT now(); COMMIT"]) }),
    /^simulate: no failure.*No statement of this process succeeded: worker → db: DELETE FROM jobs/su,
  );
  assert.match(await search({ worker: sending(["SELECT 1"]) }), /^simulate: no failure/u);
});

test("a search in which Redis refuses all commands has tested nothing", { skip: lacksRedis }, async () => {
  await using cache = await startRedis();
  async function client() {
    const redis = new Redis("redis://cache");
    await redis.evalsha("0".repeat(40), 0).catch(() => null);
    await redis.quit();
  }
  const { failure } = await findFailure({ ...ONE_RUN, processes: { cache }, clients: [client] });
  assert.match(failure.text, /^U13 .*EVALSHA.*NOSCRIPT/u);
});
