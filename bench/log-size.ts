import { join } from "node:path";
import { connect, startTestCluster, type TestCluster } from "quorate";
import { bytesIn } from "./folder-size.ts";
import { areWhole, type KeyedGroups, waitForCatchUp, waitForGroups } from "./keyed-groups.ts";
import { KEYED_VALUES_FILE } from "./keyed-values.ts";
import { KeyedWriter } from "./keyed-writer.ts";
import { secondsSince } from "./seconds-since.ts";

/** How large the log of a node with many busy groups becomes, and how long a restart takes. */
export interface LogSize {
  readonly groups: number;
  readonly keys: number;
  readonly writes: number;
  readonly valueBytes: number;
  /** Size of all values, and of everything that was written. */
  readonly stateMiB: number;
  readonly writtenMiB: number;
  /** The largest size that the log of any node had on disk during the writes. */
  readonly logMiBMost: number;
  /** From the start of a killed node until it has all entries again. Nobody writes then. */
  readonly restartSeconds: number;
  /**
   * The same for a node that was down while every key was written again. Clients write all the time,
   * so the logs of the others are as large as they may be.
   */
  readonly restoreSeconds: number;
  readonly logMiBMostDuringRestore: number;
}

const MIB = 1024 * 1024;
const SAMPLE_MS = 500;

/** Writes all keys `writes / keys` times to a cluster of three separate processes. */
export async function measureLogSize(
  folder: string,
  groups: number,
  keys: number,
  writes: number,
  valueBytes: number,
): Promise<LogSize> {
  await using cluster = await startTestCluster({ folder, groups, machines: [KEYED_VALUES_FILE] });
  await using quorate = connect(cluster.endpoints);
  await using writer = new KeyedWriter(cluster.endpoints, keys, valueBytes);
  const rounds = Math.max(1, Math.round(writes / keys));
  const logBytesMost = await watchLogs(cluster, () => writer.writeAll(rounds));
  await cluster.kill(1);
  const restartSeconds = await measureStart(cluster, 1, () =>
    waitForGroups(quorate, (keyed) => haveAllEntries(keyed, groups)),
  );

  await cluster.kill(1);
  await writer.writeAll(1);
  const load = writer.start();
  let restoreSeconds = 0;
  const restoreBytesMost = await watchLogs(cluster, async () => {
    restoreSeconds = await measureStart(cluster, 1, () => waitForCatchUp(quorate, 1, groups));
  });
  await load.stop();
  return {
    groups,
    keys: writer.keys,
    writes: rounds * writer.keys,
    valueBytes,
    stateMiB: Math.round((writer.keys * valueBytes) / MIB),
    writtenMiB: Math.round((rounds * writer.keys * valueBytes) / MIB),
    logMiBMost: Math.round(logBytesMost / MIB),
    restartSeconds,
    restoreSeconds,
    logMiBMostDuringRestore: Math.round(restoreBytesMost / MIB),
  };
}

/** Returns the largest size that the log of any node has while `work` runs. */
async function watchLogs({ folder, nodes }: TestCluster, work: () => Promise<void>): Promise<number> {
  let most = 0;
  const sample = (): void => {
    for (const node of nodes) most = Math.max(most, bytesIn(join(folder, String(node), "wal")));
  };
  const timer = setInterval(sample, SAMPLE_MS);
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
  sample();
  return most;
}

async function measureStart(
  cluster: TestCluster,
  node: number,
  waitUntilDone: () => Promise<unknown>,
): Promise<number> {
  const startedMs = performance.now();
  await cluster.start(node);
  await waitUntilDone();
  return secondsSince(startedMs);
}

/** Returns whether all replicas know the same entries to be chosen. */
function haveAllEntries(keyed: KeyedGroups, count: number): boolean {
  const reports = keyed.view.nodes.flatMap(({ report }) => report?.groups ?? []);
  const lastSlots = new Map(keyed.groups.map(({ group }) => [group, 0]));
  for (const { group, chosenTo } of reports)
    if (lastSlots.has(group)) lastSlots.set(group, Math.max(chosenTo, lastSlots.get(group)!));
  return (
    areWhole(keyed, count) &&
    reports.every(({ group, chosenTo }) => !lastSlots.has(group) || chosenTo === lastSlots.get(group))
  );
}
