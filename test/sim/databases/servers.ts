/** What the tests of simulated databases share. */
import assert from "node:assert/strict";
import { type Database, type SimulationOptions, findFailure } from "quorate/sim";
import { Redis } from "ioredis";
import pg from "pg";
import { POSTGRES } from "../../../sim/src/simulate/databases/postgres/server.ts";
import { findProgram } from "../../../sim/src/simulate/databases/programs.ts";
import { REDIS } from "../../../sim/src/simulate/databases/redis/server.ts";

const lacksCompiler = (process.platform !== "linux" || findProgram(["cc"]) === undefined) && "needs Linux and cc";
export const lacksPostgres: string | false =
  lacksCompiler || (POSTGRES.findProgram() === undefined && "needs postgres");
export const lacksRedis: string | false = lacksCompiler || (REDIS.findProgram() === undefined && "needs redis-server");

export const POSTGRES_URL = "postgres://postgres@db/app";
/** One run without faults. */
export const CALM = {
  nodes: 0,
  faults: [],
  seeds: 1,
  seconds: 0,
  settleSeconds: 0,
  shrinkSeconds: 0,
  print() {},
} as const;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export async function connectPostgres(url: string = POSTGRES_URL, options = {}): Promise<pg.Client> {
  // A pending query fails with the same error.
  const client = new pg.Client({ connectionString: url, ...options }).on("error", () => undefined);
  await client.connect();
  return client;
}

export function connectRedis(url: string = "redis://db", options = {}): Redis {
  return new Redis(url, { retryStrategy: () => null, ...options }).on("error", () => undefined);
}

/** Returns the rows of a statement, which has a connection of its own. */
export async function query(sql: string, url: string = POSTGRES_URL): Promise<pg.QueryResultRow[]> {
  const client = await connectPostgres(url);
  try {
    return (await client.query(sql)).rows;
  } finally {
    await client.end();
  }
}

/** Returns what `work` returns as the only client of a run without faults. */
export async function runOnce<T>(
  db: Database,
  work: () => Promise<T>,
  options: Partial<SimulationOptions> = {},
): Promise<T> {
  let result: T;
  const client = async () => void (result = await work());
  const { failure } = await findFailure({ ...CALM, processes: { db }, clients: [client], ...options });
  assert.equal(failure?.text, undefined);
  return result!;
}

/** Returns how `work` has ended, and after how many virtual seconds, rounded to a tenth. */
export async function timed(work: () => Promise<unknown>): Promise<[outcome: unknown, seconds: number]> {
  const startMs = performance.now();
  const outcome = await work().catch((error: { code: string }) => error.code);
  return [outcome, Math.round((performance.now() - startMs) / 100) / 10];
}
