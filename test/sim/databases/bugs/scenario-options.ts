import { AssertionError } from "node:assert/strict";
import { type Database, type SimulationOptions, startPostgres, startRedis } from "quorate/sim";
import { POSTGRES_URL } from "../servers.ts";

type Urls = Readonly<Record<string, string>>;

interface Scenario {
  readonly database: "postgres" | "redis";
  readonly setUp: (url: string) => Promise<void>;
  readonly services: Record<string, { file: string; env: Record<string, string> }>;
  readonly client: (urls: Urls, index: number, notes: unknown[]) => Promise<void>;
  readonly check: (urls: Urls, notes: unknown[]) => Promise<void>;
}

/** Starts the database of a scenario in `programs/`. */
export async function prepareScenario(
  name: string,
  hasBug: boolean,
): Promise<{ db: Database; options: SimulationOptions }> {
  const url = new URL(`programs/${name}/scenario.mjs`, import.meta.url);
  const { database, setUp, services, client, check } = (await import(url.href)) as Scenario;
  const db = await (database === "postgres" ? startPostgres : startRedis)({ setUp });
  const DATABASE_URL = database === "postgres" ? POSTGRES_URL : "redis://db";
  const hosts = Object.keys(services);
  const urls = { ...Object.fromEntries(hosts.map((host) => [host, `http://${host}:3000`])), database: DATABASE_URL };
  const common = { PORT: "3000", DATABASE_URL, BUG: hasBug ? "1" : "0" };
  const processes = Object.entries(services).map(
    ([host, { file, env }]) => [host, { entry: new URL(file, url), env: { ...env, ...common } }] as const,
  );
  let notes: unknown[] = [];
  const options: SimulationOptions = {
    nodes: 0,
    shrinkSeconds: 0,
    print: () => undefined,
    processes: { db, ...Object.fromEntries(processes) },
    begin: () => void (notes = []),
    // A client that starts again needs new ids.
    clients: [0, 1].map(
      (index) =>
        (_q, { number }) =>
          client(urls, 2 * number + index, notes),
    ),
    invariants: [() => check(urls, notes).catch(witnessOf)],
  };
  return { db, options };
}

function witnessOf(error: unknown): string {
  if (error instanceof AssertionError) return error.message;
  throw error;
}
