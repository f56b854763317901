import { join } from "node:path";
import { connect } from "quorate";
import { replicateSqlite, type SqliteDatabase, type SqlTransaction } from "quorate/sqlite";
import { roundToHundredths } from "../idle-cost.ts";
import { median } from "../median.ts";

const TRANSACTIONS = 300;

/** Compares a lone caller with twelve that read and write one row, on three replicas in this process. A failure throws. */
export async function measureContendedRow(
  endpoints: readonly string[],
  folder: string,
  rounds: number,
): Promise<object> {
  const connections = [1, 2, 3].map(() => connect(endpoints));
  const replicas = await Promise.all(
    connections.map((q, index) => replicateSqlite(q, "row", join(folder, `row-${index}.db`))),
  );
  try {
    await replicas[0]!.exec("CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)");
    const lonePerSecond: number[] = [];
    const twelvePerSecond: number[] = [];
    for (let round = 0; round < rounds; round++) {
      lonePerSecond.push(await measureRate(replicas, 1));
      twelvePerSecond.push(await measureRate(replicas, 12));
    }
    return {
      lonePerSecond,
      twelvePerSecond,
      ratio: roundToHundredths(median(twelvePerSecond) / median(lonePerSecond)),
    };
  } finally {
    await Promise.all(replicas.map((db) => db.close()));
    await Promise.all(connections.map((q) => q.close()));
  }
}

async function measureRate(replicas: readonly SqliteDatabase[], callers: number): Promise<number> {
  const before = await readCounter(replicas[0]!);
  const beganMs = performance.now();
  await Promise.all(
    Array.from({ length: callers }, async (_, caller) => {
      const db = replicas[caller % replicas.length]!;
      for (let done = 0; done < TRANSACTIONS / callers; done++)
        await db.transaction(async (tx) => tx.run("UPDATE counter SET n = ?", [(await readCounter(tx)) + 1]));
    }),
  );
  const ms = performance.now() - beganMs;
  const added = (await readCounter(replicas[0]!)) - before;
  if (added !== TRANSACTIONS) throw new Error(`${TRANSACTIONS} transactions have added ${added}`);
  return Math.round((1000 * TRANSACTIONS) / ms);
}

async function readCounter(source: SqlTransaction): Promise<number> {
  return (await source.read<{ n: number }>("SELECT n FROM counter")).rows[0]!.n;
}
