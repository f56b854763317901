/** Two customers move money between three accounts, through two servers of services/bank.mjs. A benchmark uses this too. */
import { type Database, type LoadTools, type SimulationOptions, startPostgres } from "quorate/sim";
import { POSTGRES_URL, query } from "./servers.ts";

const SCHEMA = `
  CREATE TABLE accounts (id int PRIMARY KEY, cents int);
  INSERT INTO accounts VALUES (0, 100), (1, 100), (2, 100);
  CREATE TABLE receipts (id uuid DEFAULT gen_random_uuid(), number serial, at timestamptz DEFAULT now())`;

export function startBankDatabase(): Promise<Database> {
  return startPostgres({ setUp: (url) => query(SCHEMA, url) });
}

export function bankOptions(db: Database, locking: "" | "FOR UPDATE"): SimulationOptions {
  const web = {
    entry: new URL("services/bank.mjs", import.meta.url),
    env: { DATABASE_URL: POSTGRES_URL, LOCKING: locking },
  };
  return {
    nodes: 0,
    print: () => undefined,
    processes: { db, web1: web, web2: web },
    clients: [(_q, tools) => transferAt("web1", tools), (_q, tools) => transferAt("web2", tools)],
    invariants: [keepsTotal],
  };
}

async function transferAt(host: string, { isLoaded, sleep }: LoadTools): Promise<void> {
  while (isLoaded()) {
    const from = Math.floor(3 * Math.random());
    const to = (from + 1 + Math.floor(2 * Math.random())) % 3;
    await fetch(`http://${host}:3000/${from}/${to}`, { method: "POST", signal: AbortSignal.timeout(5000) })
      .then((reply) => reply.text())
      .catch(() => null);
    await sleep(200);
  }
}

async function keepsTotal(): Promise<string | null> {
  const [row] = await query("SELECT sum(cents)::int FROM accounts");
  const sum = Number(row!["sum"]);
  return sum === 300 ? null : `the accounts hold ${sum}, not 300`;
}
