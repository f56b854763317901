/** Simulates writers under the faults of a database, and prints a digest of all that each seed has seen. */
import { createHash } from "node:crypto";
import { simulate, startPostgres, startRedis } from "quorate/sim";
import { Redis } from "ioredis";
import pg from "pg";

const [name, seed, seeds] = process.argv.slice(2);

async function askPostgres(sql, url = "postgres://postgres@db/app") {
  const client = new pg.Client({ connectionString: url, connectionTimeoutMillis: 500, query_timeout: 500 });
  await client.on("error", () => undefined).connect();
  return (await client.query(sql).finally(() => void client.end())).rows;
}

async function askRedis(command, url = "redis://db") {
  const redis = new Redis(url, { retryStrategy: () => null, commandTimeout: 500 }).on("error", () => undefined);
  return redis.call(...command.split(" ")).finally(() => redis.disconnect());
}

const SERVERS = {
  Postgres: {
    start: startPostgres,
    ask: askPostgres,
    setUp: "CREATE TABLE items (id serial, uuid uuid DEFAULT gen_random_uuid(), at timestamptz DEFAULT now())",
    write: () => "INSERT INTO items DEFAULT VALUES RETURNING txid_current(), pg_current_wal_lsn(), pg_backend_pid()",
    read: "TABLE items",
  },
  Redis: {
    start: startRedis,
    ask: askRedis,
    setUp: "CONFIG SET appendonly yes",
    write: () => (Math.random() < 0.1 ? "BGREWRITEAOF" : "XADD items * field value"),
    read: "XRANGE items - +",
  },
};
const { start, ask, setUp, write, read } = SERVERS[name];
const digests = new Set();
let hash;
const see = (value) => hash.update(JSON.stringify([performance.now(), value]));

async function writer(_q, { isLoaded, sleep }) {
  for (; isLoaded(); await sleep(300)) see(await ask(write()).catch((error) => error.code ?? error.message));
}

await using db = await start({ setUp: (url) => ask(setUp, url) });
const { counts } = await simulate({
  nodes: 0,
  faults: ["kill", "power-loss", "pause", "disk-stall"],
  seed: Number(seed),
  seeds: Number(seeds),
  seconds: 2,
  settleSeconds: 0,
  print() {},
  begin: () => void (hash = createHash("sha256")),
  processes: { db },
  clients: [writer, writer],
  invariants: [async () => void digests.add(see(await ask(read)).digest("hex"))],
});
console.log(JSON.stringify({ restarts: counts["restarts of databases"], digests: [...digests] }));
