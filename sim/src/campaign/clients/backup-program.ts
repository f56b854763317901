import { QuorateError } from "@quorate/base";
import { KV_NAME, kvMachine } from "@quorate/kv";
import { MemoryDisk } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import { restoreFolders, toSavedCluster } from "@quorate/server/portable";
import { keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import { RESTORED_CLUSTER, RESTORED_MEMBER, startRestoredNode } from "../model/restored-node.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { STUCK_MS } from "../../world/facts/patience.ts";
import { openBackup, saveBackup } from "./backup-file.ts";
import { queriesOfGroup } from "./keyed-program.ts";
import type { Program } from "./program.ts";
import { TALLY_MACHINE } from "./tally-machine.ts";

const PAUSE_MS_MAX = 4000;
const TIMEOUT_MS = 2000;
/** The wall clock at a restore (in the year 2030), from which the new cluster takes its revisions. */
const RESTORED_AT_MS = 1_900_000_000_000;

const ALL_KEYS = kvMachine().codecs.query.encode({
  kind: "range",
  range: { kind: "prefix", from: "", end: "" },
  after: "",
  limit: 0,
  flags: 0,
  atRevision: 0,
});

/** Saves a backup now and then, and restores it. Under faults, saving may fail. */
export const backupProgram: Program = async (world, client, number) => {
  // A download may wait for minutes, so the program does not wait for its last one.
  const loadEnded = new Promise<void>((resolve) => world.whenLoadEnds(resolve));
  for (let count = 1; world.isLoaded; count++) {
    const saveLater = async (): Promise<void> => {
      await client.sleep(PAUSE_MS_MAX * keyedFraction(world.seed, Purpose.program, number, count, 1));
      if (world.isLoaded) await saveAndRestore(world, client, true);
    };
    await Promise.race([saveLater(), loadEnded]);
  }
};

/**
 * Saves a backup as `quorate snapshot save` does, and starts a new cluster from it (S1, S2).
 *
 * @param mayFail - whether the function resolves if the cluster refuses to send its snapshots.
 */
export async function saveAndRestore(
  world: ModelCluster,
  client: SimulatedClient,
  mayFail: boolean = false,
): Promise<void> {
  const acknowledged = world.groups.map(({ checks }) => checks?.sessions.highestAnswered ?? 0);
  let bytes: Uint8Array;
  try {
    bytes = await download(client, mayFail ? TIMEOUT_MS : STUCK_MS);
  } catch (error) {
    if (mayFail && error instanceof QuorateError) return;
    throw error;
  }
  world.coverage.hit(world.areFaultsActive ? "backup saved during faults" : "backup saved after healing");
  const read = await openBackup(bytes, client.process.clock);
  const main = toSavedCluster(await read());
  const revisions = new Map([main, ...main.keyedGroups].map(({ head }) => [head.group, head.revision]));
  for (const [index, revision] of acknowledged.entries()) {
    const saved = revisions.get(MAIN_GROUP + index) ?? 0;
    const lacks = `has group ${MAIN_GROUP + index} at revision ${saved}, but ${revision} was acknowledged before it began`;
    if (saved < revision) world.report("S1", `the backup of client ${client.id} ${lacks}`);
  }
  const disk = new MemoryDisk({ runLater: (run) => client.process.clock.endOfTurn(run) });
  const cluster = { cluster: RESTORED_CLUSTER, members: [RESTORED_MEMBER], groupCount: revisions.size - MAIN_GROUP };
  await restoreFolders({ ...cluster, nowMs: RESTORED_AT_MS, diskOf: () => disk, read });
  const opened = new Set<number>();
  await startRestoredNode(world, client.process.clock, disk, (group, composite) => {
    opened.add(group);
    // The backup may be older than the keyed groups, which the new cluster then creates.
    if (revisions.has(group)) checkState(world, group, composite, revisions.get(group)!);
  });
  for (const group of revisions.keys())
    if (!opened.has(group)) world.report("S2", `the node that was restored from a backup does not open group ${group}`);
}

async function download(client: SimulatedClient, timeoutMs: number): Promise<Uint8Array> {
  const quorate = client.connect();
  try {
    return await saveBackup(quorate, client.process.clock, client.endpoints, timeoutMs);
  } finally {
    await quorate.close();
  }
}

/** Compares the restored state of a group with the model, at the revision at which it was saved. */
function checkState(world: ModelCluster, group: number, composite: Composite, revision: number): void {
  const { checks } = world.groups[group - MAIN_GROUP]!;
  const [machine, queries] =
    group === MAIN_GROUP ? [KV_NAME, [ALL_KEYS]] : [TALLY_MACHINE, queriesOfGroup(world, group)];
  if (!composite.versions.has(machine)) return;
  for (const query of queries) {
    const reply = { revision, logTimeMs: composite.logTimeMs, bytes: composite.query(machine, query) };
    checks?.queryAnswered("the node that was restored from a backup", machine, query, reply);
  }
}
