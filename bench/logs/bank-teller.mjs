// One process of the mix. Of its calls, 60 % are transactions of five statements, 20 % single inserts, and 20 % reads.
import { randomInt } from "node:crypto";
import { createRequire } from "node:module";
import { join } from "node:path";
import { eq, sql } from "drizzle-orm";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { Kysely, SqliteDialect } from "kysely";

const CALLERS = 4;
const ROWS = { accounts: 10_000, tellers: 10, branches: 1 };
const BALANCES = Object.keys(ROWS);
const SCHEMA = [
  ...BALANCES.map(
    (name) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, cents DEFAULT 0);
      WITH ids(id) AS (VALUES (0) UNION SELECT id + 1 FROM ids LIMIT ${ROWS[name]}) INSERT INTO ${name} (id) SELECT id FROM ids`,
  ),
  "CREATE TABLE history (id INTEGER PRIMARY KEY, account REFERENCES accounts, cents, date DEFAULT CURRENT_TIMESTAMP, nonce DEFAULT (random()))",
].join(";");

const { checkout, endpoints, file } = JSON.parse(process.argv[2]);
const load = createRequire(join(checkout, "package.json"));
const { kyselyDialect, openDrizzle, replicateSqlite } = load("quorate/sqlite");
const db = await replicateSqlite(load("quorate").connect(endpoints), "bank", file);
await db.migrate([{ name: "schema", up: SCHEMA }]);

const tables = Object.fromEntries(
  BALANCES.map((name) => [name, sqliteTable(name, { id: integer(), cents: integer() })]),
);
const history = sqliteTable("history", { id: integer(), account: integer(), cents: integer() });
const orms = {
  kysely: {
    handle: new Kysely({ dialect: kyselyDialect(db, SqliteDialect) }),
    transact: (on, work) => on.transaction().execute(work),
    read: (on, id) => on.selectFrom("accounts").select("cents").where("id", "=", id).execute(),
    credit: (on, name, id) =>
      on
        .updateTable(name)
        .set("cents", (of) => of("cents", "+", 1))
        .where("id", "=", id)
        .execute(),
    record: (on, row) => on.insertInto("history").values(row).returning("id").execute(),
  },
  drizzle: {
    handle: openDrizzle(db, drizzle),
    transact: (on, work) => on.transaction(work),
    read: (on, id) => on.select().from(tables.accounts).where(eq(tables.accounts.id, id)),
    credit: (on, name, id) =>
      on
        .update(tables[name])
        .set({ cents: sql`cents + 1` })
        .where(eq(tables[name].id, id)),
    record: (on, row) => on.insert(history).values(row).returning({ id: history.id }),
  },
};

async function callOnce({ handle, transact, read, credit, record }, counts) {
  const account = randomInt(ROWS.accounts);
  const percentile = randomInt(100);
  if (percentile < 20) return read(handle, account);
  if (percentile < 40) return record(handle, { account, cents: 0 });
  await transact(handle, async (tx) => {
    counts.runs += 1;
    for (const name of BALANCES) await credit(tx, name, account % ROWS[name]);
    await read(tx, account);
    await record(tx, { account, cents: 1 });
  });
  counts.commits += 1;
}

const tasks = {
  async work({ orm, seconds }) {
    const counts = { calls: 0, failed: 0, commits: 0, runs: 0 };
    const endMs = performance.now() + 1000 * seconds;
    async function keepCalling() {
      while (performance.now() < endMs) {
        await callOnce(orms[orm], counts).catch(() => (counts.failed += 1));
        counts.calls += 1;
      }
    }
    await Promise.all(Array.from({ length: CALLERS }, keepCalling));
    return counts;
  },
  async audit() {
    const sums = [...BALANCES, "history"].map((name) => `SELECT total(cents) FROM ${name}`);
    return (await db.read(sums.join(" UNION ALL "))).arrays.flat();
  },
};

process.once("disconnect", () => process.exit());
process.on("message", (order) => void tasks[order.task](order).then((answer) => process.send(answer)));
