/** Keeps a server busy for ever, in `setUp` or with a statement. It prints "busy" when that begins. */
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import { Redis } from "ioredis";
import pg from "pg";

const [name, phase] = process.argv.slice(2);

async function loopInPostgres(url = "postgres://postgres@db/app") {
  const client = await new pg.Client(url).connect();
  console.log("busy");
  await client.query("DO $$ BEGIN LOOP END LOOP; END $$");
}

async function loopInRedis(url = "redis://db") {
  const redis = new Redis(url);
  await redis.ping();
  console.log("busy");
  await redis.eval("while true do end", 0);
}

const [start, loop] = name === "Postgres" ? [startPostgres, loopInPostgres] : [startRedis, loopInRedis];
const db = await start(phase === "setUp" ? { setUp: loop } : {});
await findFailure({ nodes: 0, faults: [], processes: { db }, clients: [() => loop()] });
