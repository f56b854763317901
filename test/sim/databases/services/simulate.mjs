/** Simulates shop.mjs with a library, and prints a digest of all that each seed has seen. */
import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { findFailure, startPostgres, startRedis } from "quorate/sim";
import pg from "pg";
import { syncEachWrite } from "../bugs/programs/helpers.mjs";

const [library, seed, seeds] = process.argv.slice(2);
const isQueue = ["pg-boss", "bullmq"].includes(library);
const digests = new Set();
const unmailed = new Set();
const mailed = new Set();
let hash;
const see = (...values) => hash.update(JSON.stringify([performance.now(), ...values]));

async function createTable(url) {
  const client = await new pg.Client(url).connect();
  await client.query(
    "CREATE TABLE orders (id uuid DEFAULT gen_random_uuid(), name text, at timestamptz DEFAULT now())",
  );
  await client.end();
}

async function createQueue(url) {
  const { PgBoss } = await import("pg-boss");
  const boss = await new PgBoss(url).start();
  await boss.createQueue("mails", { retryLimit: 20, expireInSeconds: 5 });
  await boss.stop();
}

function mail({ hit }) {
  createServer(({ url }, response) => {
    see(url);
    hit("mails");
    mailed.add(url.slice(1));
    response.end();
  }).listen(80);
}

async function order(_q, { isLoaded, sleep, hit, number }) {
  for (let count = 0; isLoaded() && count < 10; count++) {
    const name = `order-${number}-${count}`;
    try {
      const reply = await fetch(`http://shop${count % 2}:3000/${name}`, { signal: AbortSignal.timeout(3000) });
      see(await reply.text());
      if (reply.ok) hit("orders");
      if (reply.ok && isQueue) unmailed.add(name);
    } catch (error) {
      see(error.name, error.cause?.code);
    }
    await sleep(400);
  }
}

function check() {
  digests.add(hash.copy().digest("hex").slice(0, 12));
  const lost = [...unmailed].find((name) => !mailed.has(name));
  return lost === undefined ? null : `"${lost}" was never mailed`;
}

// By default, Redis loses queued jobs with its power, as in seed 20 of bullmq.
const db = ["ioredis", "redis", "bullmq"].includes(library)
  ? await startRedis(isQueue ? { setUp: syncEachWrite } : {})
  : await startPostgres({ setUp: isQueue ? createQueue : createTable });
const shop = { entry: new URL("shop.mjs", import.meta.url), env: { LIBRARY: library } };
const { failure, counts } = await findFailure({
  nodes: 0,
  seed: Number(seed),
  seeds: Number(seeds),
  settleSeconds: isQueue ? 40 : 1,
  shrinkSeconds: 0,
  print() {},
  begin() {
    hash = createHash("sha256");
    unmailed.clear();
    mailed.clear();
  },
  processes: { db, mail: { main: mail, spared: true }, shop0: shop, shop1: shop },
  clients: [order],
  invariants: [check],
});
await db.stop();
console.log(JSON.stringify({ failure: failure?.text, counts, digests: [...digests] }));
