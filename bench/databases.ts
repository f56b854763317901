/** The runs a second of a simulated bank on a real Postgres, the memory over many runs, and the time of a default search. */
import { findFailure } from "quorate/sim";
import { collectGarbage } from "../test/collect-garbage.ts";
import { bankOptions, startBankDatabase } from "../test/sim/databases/bank.ts";

const BATCHES = 4;
const MEBI = 1 << 20;

export interface DatabaseFigures {
  /** Consecutive seeds, with the memory after a garbage collection at their end. */
  readonly batches: readonly { runs: number; runsPerSecond: number; heapMiB: number; residentMiB: number }[];
  readonly defaultSearch?: { runs: number; seconds: number };
}

/** @param only - "batches" leaves out the default search. */
export async function measureDatabases(runs: number, only: string | undefined): Promise<DatabaseFigures> {
  await using db = await startBankDatabase();

  async function search(seeds: { seed?: number; seeds?: number }): Promise<{ runs: number; seconds: number }> {
    const startMs = performance.now();
    const result = await findFailure({ ...bankOptions(db, "FOR UPDATE"), ...seeds });
    if (result.failure !== null) throw new Error(result.failure.text);
    return { runs: result.runs, seconds: (performance.now() - startMs) / 1000 };
  }

  const seeds = Math.ceil(runs / BATCHES);
  const batches: DatabaseFigures["batches"][number][] = [];
  for (let index = 0; index < BATCHES; index++) {
    const { seconds } = await search({ seed: 1 + index * seeds, seeds });
    await collectGarbage();
    const { heapUsed, rss } = process.memoryUsage();
    batches.push({ runs: seeds, runsPerSecond: seeds / seconds, heapMiB: heapUsed / MEBI, residentMiB: rss / MEBI });
  }
  return only === "batches" ? { batches } : { batches, defaultSearch: await search({}) };
}
