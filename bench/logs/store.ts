import { fork } from "node:child_process";
import { once } from "node:events";
import { statSync } from "node:fs";
import { join } from "node:path";
import { connect, type Quorate, startTestCluster } from "quorate";
import { Load } from "../../packages/cli/src/tools/bench/load.ts";
import { roundToHundredths } from "../idle-cost.ts";
import { median } from "../median.ts";
import { measureBankMix, type MixPlan } from "./bank-mix.ts";
import { measureContendedRow } from "./contended-row.ts";

interface Figures {
  readonly ms: number;
}

interface StorePlan extends MixPlan {
  readonly megabytes: number;
  readonly only: string | undefined;
}

/** Measures quorate/sqlite: its ORMs, a contended row, its restart after a kill, and the saving and loading of its snapshot. */
export async function measureStore(plan: StorePlan): Promise<object> {
  const { folder, megabytes, rounds, only } = plan;
  if (only !== undefined && only !== "mix") throw new Error(`--only ${only}: only "mix" runs alone`);
  const mix = await measureBankMix(plan);
  if (only === "mix") return { mix };
  await using cluster = await startTestCluster({ folder, groups: 1 });
  await using q = connect(cluster.endpoints);
  const { endpoints } = cluster;
  const contendedRow = await measureContendedRow(endpoints, cluster.folder, rounds);
  const small = { endpoints, log: "small", file: join(cluster.folder, "small.db"), megabytes: 1 };
  const large = { endpoints, log: "large", file: join(cluster.folder, "large.db"), megabytes };
  await runReplica("fill", small);
  await runReplica("fill", large);
  const smallMs: number[] = [];
  const largeMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    smallMs.push((await runReplica("restart", small)).ms);
    largeMs.push((await runReplica("restart", large)).ms);
  }
  return {
    mix,
    contendedRow,
    restart: { smallMs, largeMs, ratio: roundToHundredths(median(largeMs) / median(smallMs)) },
    save: await withBystander(q, () => runReplica("save", large)),
    load: await withBystander(q, () => runReplica("load", { ...large, file: join(cluster.folder, "new.db") })),
    fileBytes: statSync(large.file).size,
  };
}

async function runReplica(task: "fill" | "restart" | "save" | "load", database: object): Promise<Figures> {
  const child = fork(new URL("sqlite-replica.mjs", import.meta.url), [JSON.stringify({ task, ...database })]);
  let figures = null as Figures | null;
  child.once("message", (message: Figures) => {
    figures = message;
    child.kill("SIGKILL");
  });
  await once(child, "exit");
  if (figures === null) throw new Error(`the replica has failed at its task "${task}"`);
  return figures;
}

/** Writes to another keyspace of the same group meanwhile. One watch keeps up, and one resumes only afterwards. */
async function withBystander(q: Quorate, run: () => Promise<Figures>): Promise<object> {
  const keys = q.keyspace("bystander");
  const cursor = await keys.watch({ prefix: "" }).started();
  async function seesLastPut(): Promise<boolean> {
    for await (const event of keys.watch({ prefix: "" }, { cursor })) {
      if (event.kind === "compacted") break;
      if (event.kind === "changes" && event.changes.some(({ key }) => key === "last")) return true;
    }
    return false;
  }
  const watching = seesLastPut();
  const load = new Load(1, () => keys.put("key", "value"), 100);
  const running = run();
  let puts;
  try {
    puts = await load.measure(running);
  } finally {
    await load.stop();
  }
  await keys.put("last", "");
  const endedWatches = [await watching, await seesLastPut()].filter((hasSeen) => !hasSeen).length;
  const slowestMs = Math.round(puts.percentileMs(100));
  return { ...(await running), bystander: { puts: puts.count, failed: puts.failed, slowestMs, endedWatches } };
}
