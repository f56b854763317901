import { connect, startTestCluster, type TestCluster } from "quorate";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { familyCpuMicros } from "./cpu-time.ts";
import { KEYED_VALUES_FILE, keyedValues } from "./keyed-values.ts";
import { fileSystemOf, syncsPerSecond } from "./sync-rate.ts";

/** Options of {@link runKeyedLoad}. */
export interface KeyedLoad {
  /** Number of groups that share the keys. */
  readonly groups: number;
  readonly keys: number;
  readonly callers: number;
  readonly connections: number;
  readonly seconds: number;
  readonly valueBytes: number;
  readonly folder: string;
  /** Whether a node is killed in the middle of the measurement. */
  readonly killsNode: boolean;
}

/** Milliseconds under load before the measurement. In this time, Node compiles the hot code. */
const WARM_UP_MS = 5_000;
const SYNC_TEST_SECONDS = 1;
const SYNC_BYTES = 4_096;

/**
 * Measures calls to a keyed machine, on a cluster of three separate processes. Each call writes a
 * value. `longestMs` is the duration of the slowest call. If a node is killed, that is how long its
 * keys could not be written.
 */
export async function runKeyedLoad(load: KeyedLoad): Promise<Record<string, string | number>> {
  const { groups, keys, callers, connections, seconds, valueBytes, folder, killsNode } = load;
  const before = syncsPerSecond(folder, SYNC_BYTES, SYNC_TEST_SECONDS);
  const cluster = await startTestCluster({ folder, groups, machines: [KEYED_VALUES_FILE] });
  try {
    const clients = Array.from({ length: connections }, () => connect(cluster.endpoints));
    const machines = clients.map((client) => client.keyed(keyedValues));
    const value = "x".repeat(valueBytes);
    // The first call waits until the groups serve. On a busy machine, that may take a while.
    await machines[0]!.at("key-0").call(value, { timeoutMs: 0 });
    const callerLoad = new Load(callers, (caller, index) =>
      machines[caller % connections]!.at(`key-${(caller + index * callers) % keys}`).call(value),
    );
    await pause(WARM_UP_MS);
    const cpuBefore = cpuOf(cluster);
    const killed = killsNode ? pause(seconds * 500).then(() => cluster.kill(cluster.nodes[0]!)) : null;
    const { count, failed, firstError, percentileMs, ...measured } = await callerLoad.measure(seconds * 1_000);
    const cpuAfter = cpuOf(cluster);
    await killed;
    await callerLoad.stop();
    if (firstError !== null) process.stderr.write(`first failure: ${(firstError as Error).message}\n`);
    await Promise.all(clients.map((client) => client.close()));
    const after = syncsPerSecond(folder, SYNC_BYTES, SYNC_TEST_SECONDS);
    return {
      groups,
      keys,
      callers,
      connections,
      valueBytes,
      seconds: Math.round(measured.seconds * 10) / 10,
      opsPerSecond: Math.round(count / measured.seconds),
      p50Ms: percentileMs(50),
      p99Ms: percentileMs(99),
      longestMs: percentileMs(100),
      failed,
      ...(killsNode ? {} : { cpuMicrosPerOp: Math.round(((cpuAfter - cpuBefore) / count) * 10) / 10 }),
      fileSystem: fileSystemOf(folder),
      syncsPerSecondBefore: before,
      syncsPerSecondAfter: after,
    };
  } finally {
    await cluster.stop();
  }
}

/**
 * Returns the processor time that the nodes and the clients have used so far, in microseconds; NaN
 * if the system has no `/proc`.
 */
export function cpuOf(cluster: TestCluster): number {
  const { user, system } = process.cpuUsage();
  return cluster.nodes.reduce((sum, node) => sum + (familyCpuMicros(cluster.pid(node)) ?? NaN), user + system);
}
