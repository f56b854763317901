import { setTimeout as pause } from "node:timers/promises";
import { checkListAppend } from "@quorate/check";
import { routerOf } from "@quorate/client";
import { decodeReport, RANGES_MACHINE, rangesQueries } from "@quorate/keyed";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { connect, type Quorate, startTestCluster, type TestCluster } from "quorate";

import { quorate } from "../quorate/command.ts";
import { Archive, MEMORY_BYTES_MAX } from "./archive.ts";
import { killUntil } from "./kills.ts";
import { ListAppends } from "./list-appends.ts";
import { Transfers } from "./transfers.ts";

const TELLERS = 6;
const APPENDERS = 4;
const ARCHIVISTS = 2;
const AUDIT_PAUSE_MS = 1_000;
/** How long the groups may take to finish what dead nodes have left. */
const CLEAN_UP_MS = 10_000;

const PLACES = [
  ["--keyspace", "lists"],
  ["--machine", "accounts"],
  ["--keyspace", "ledger"],
];
/** The archive comes last, because its split takes most of a minute. */
const MOVES = [
  ...PLACES.map((place) => ["split", place] as const),
  ...PLACES.map((place) => ["merge", place] as const),
  ["split", ["--keyspace", "archive"]] as const,
];

/**
 * Runs transfers and list appends on three processes for `seconds`, while nodes are killed and ranges
 * split and merge, and the data exceeds the memory. Then judges what the callers saw.
 */
export async function transactionRun(seconds: number, folder: string, random: () => number) {
  const machines = [new URL("../../examples/bank/bank.mjs", import.meta.url)];
  const cluster = await startTestCluster({ folder, machines, groups: 3, limits: { memoryBytesMax: MEMORY_BYTES_MAX } });
  const clients = Array.from({ length: 3 }, () => connect(cluster.endpoints));
  const q = clients[0]!;
  try {
    const transfers = new Transfers(random);
    const appends = new ListAppends(random);
    const archive = new Archive(random);
    const moves = { split: 0, merge: 0, failed: 0 };
    await transfers.open(q);
    await archive.fill(q);
    const endMs = performance.now() + seconds * 1_000;
    const repeat = async (work: (turn: number) => Promise<void>) => {
      for (let turn = 0; performance.now() < endMs; turn++) await work(turn);
    };
    const each = (count: number, work: (client: Quorate, index: number) => Promise<void>) =>
      Array.from({ length: count }, (_, index) => repeat(() => work(clients[index % clients.length]!, index)));
    const [kills] = await Promise.all([
      killUntil(cluster, endMs, random),
      ...each(TELLERS, (client) => transfers.transfer(client)),
      ...each(APPENDERS, (client, index) => appends.run(client, index)),
      ...each(ARCHIVISTS, (client) => archive.passPoint(client)),
      repeat(() => pause(AUDIT_PAUSE_MS).then(() => transfers.audit(q))),
      repeat(async (turn) => {
        moves[await moveRange(cluster, turn)]++;
      }),
    ]);
    const unfinished = await countUnfinished(cluster, q);
    await appends.readAll(q, APPENDERS);
    const { verdict, anomalies } = checkListAppend(appends.history);
    const outcomes = [...transfers.outcomes.values(), ...appends.history.map(({ outcome }) => outcome)];
    const report = {
      acknowledged: outcomes.filter((outcome) => outcome === "ok").length,
      unknown: outcomes.filter((outcome) => outcome === "unknown").length,
      audits: transfers.totals.length,
      total: transfers.totals.at(-1),
      kills: kills.length,
      splits: moves.split,
      merges: moves.merge,
      failedMoves: moves.failed,
      listsChecked: appends.history.length,
      verdict,
      unfinished,
      archiveWrites: archive.acknowledged,
      ...(await measureData(cluster)),
    };
    const complaints = [...(await transfers.judge(q)), ...anomalies.map((anomaly) => JSON.stringify(anomaly))];
    complaints.push(...(await archive.judge(q)));
    if (report.dataMiB < 3 * report.cacheMiB) complaints.push("the data was less than three times the cache");
    if (unfinished > 0) complaints.push(`${unfinished} intents, outcomes, claims or uploads are left`);
    if (report.acknowledged < seconds * 10) complaints.push("fewer than 10 transactions a second were acknowledged");
    if (report.kills < Math.floor(seconds / 10)) complaints.push("fewer than one kill in 10 seconds");
    if (moves.split === 0 || moves.merge === 0) complaints.push("no range was split, or none was merged");
    return { report, complaints };
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  }
}

/** Returns the sums of all nodes. */
async function measureData({ endpoints }: TestCluster) {
  const { stdout } = await quorate(["status", "--json", "--endpoints", endpoints.join(",")]);
  const nodes: Record<string, number>[] = JSON.parse(stdout);
  const mebibytesOf = (field: string) => Math.round(nodes.reduce((sum, node) => sum + node[field]!, 0) / 2 ** 20);
  return { dataMiB: mebibytesOf("dataBytes"), cacheMiB: mebibytesOf("cacheBytes") };
}

/** Makes the next of `MOVES`. A command that moved nothing counts as failed. */
async function moveRange({ endpoints }: TestCluster, turn: number): Promise<"split" | "merge" | "failed"> {
  const [verb, place] = MOVES[turn % MOVES.length]!;
  const command = ["range", verb, ...place];
  const { code, stdout, stderr } = await quorate([...command, "--json", "--endpoints", endpoints.join(",")]);
  if (code === 0 && JSON.parse(stdout).orders.length > 0) return verb;
  process.stderr.write(`${command.join(" ")} moved nothing: ${stderr.trim()}\n`);
  return "failed";
}

/** Returns how much the groups still keep for transactions and moves, once they had time to clean up. */
async function countUnfinished({ endpoints }: TestCluster, q: Quorate): Promise<number> {
  const endMs = performance.now() + CLEAN_UP_MS;
  const listed = await quorate(["group", "list", "--json", "--endpoints", endpoints.join(",")]);
  const groups: number[] = JSON.parse(listed.stdout).map(({ group }: { group: number }) => group);
  for (; ; await pause(100)) {
    let count = 0;
    for (const group of groups.filter((each) => each >= FIRST_KEYED_GROUP)) {
      const { bytes } = await routerOf(q.client)
        .callerOf(group)
        .read(RANGES_MACHINE, rangesQueries.encode({ kind: "status" }));
      const { intents, outcomes, claims, uploads } = decodeReport("status", bytes);
      count += intents + outcomes + claims + uploads;
    }
    if (count === 0 || performance.now() > endMs) return count;
  }
}
