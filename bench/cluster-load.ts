import { connect, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { Load as CallerLoad, pause } from "../packages/cli/src/tools/bench/load.ts";
import { cpuMicros } from "./cpu-time.ts";
import { fileSystemOf, syncsPerSecond } from "./sync-rate.ts";

/** One load: the operation, the number of concurrent callers and connections, and the duration. */
export interface Load {
  readonly name: "put" | "get" | "lock";
  readonly callers: number;
  readonly connections: number;
  readonly seconds: number;
  readonly valueBytes: number;
  readonly folder: string;
  /**
   * Whether all clients connect to the same follower, which passes their calls on to the leader.
   */
  readonly oneNode: boolean;
}

/** Milliseconds under load before the measurement. In this time, Node compiles the hot code. */
const WARM_UP_MS = 5_000;
const SYNC_TEST_SECONDS = 1;
const SYNC_BYTES = 4_096;
const KEYS = 10_000;

/**
 * Runs a load on a cluster of three separate processes, which write to the disk of `load.folder`.
 */
export async function runLoad(load: Load): Promise<Record<string, string | number>> {
  const { name, callers, connections, seconds, folder } = load;
  const before = syncsPerSecond(folder, SYNC_BYTES, SYNC_TEST_SECONDS);
  const cluster = await startTestCluster({ folder });
  try {
    const endpoints = load.oneNode ? [await findFollower(cluster.endpoints)] : cluster.endpoints;
    const clients = Array.from({ length: connections }, () => connect({ endpoints, staysAtOneNode: load.oneNode }));
    const call = createOperation(load);
    const callerLoad = new CallerLoad(callers, (caller, index) => call(clients[caller % connections]!, caller, index));
    await pause(WARM_UP_MS);
    const { leader, ballot } = await readLeader(clients[0]!, cluster.endpoints);
    const cpuBefore = cpuOf(cluster, leader);
    const measured = await callerLoad.measure(seconds * 1_000);
    const cpuAfter = cpuOf(cluster, leader);
    await callerLoad.stop();
    const { count, failed, firstError, percentileMs } = measured;
    if (firstError !== null) process.stderr.write(`first failure: ${(firstError as Error).message}\n`);
    const { ballot: ballotAfter } = await readLeader(clients[0]!, cluster.endpoints);
    await Promise.all(clients.map((client) => client.close()));
    const after = syncsPerSecond(folder, SYNC_BYTES, SYNC_TEST_SECONDS);
    const opsPerSecond = Math.round(count / measured.seconds);
    const syncs = (before + after) / 2;
    return {
      bench: name,
      oneNode: String(load.oneNode),
      callers,
      connections,
      valueBytes: load.valueBytes,
      seconds: Math.round(measured.seconds * 10) / 10,
      opsPerSecond,
      p50Ms: percentileMs(50),
      p99Ms: percentileMs(99),
      p999Ms: percentileMs(99.9),
      failed,
      ballots: `${ballot} to ${ballotAfter}`,
      ...microsPerOp(cpuBefore, cpuAfter, count),
      fileSystem: fileSystemOf(folder),
      syncsPerSecondBefore: before,
      syncsPerSecondAfter: after,
      opsPerSync: Math.round((opsPerSecond / syncs) * 100) / 100,
    };
  } finally {
    await cluster.stop();
  }
}

/**
 * Processor time in microseconds since each process was started. `client` is the process of the
 * benchmark, which runs all clients. `followers` is the sum of all followers.
 */
interface Cpu {
  readonly client: number;
  readonly leader: number;
  readonly followers: number;
}

/** Returns null if the system has no `/proc`. */
function cpuOf(cluster: TestCluster, leader: number): Cpu | null {
  const ownUsage = process.cpuUsage();
  const times = { client: ownUsage.user + ownUsage.system, leader: 0, followers: 0 };
  for (const node of cluster.nodes) {
    const micros = cpuMicros(cluster.pid(node));
    if (micros === null) return null;
    times[node === leader ? "leader" : "followers"] += micros;
  }
  return times;
}

/**
 * Returns the microseconds of processor time per operation: in total, and for the clients, the
 * leader and the followers. On a busy machine, these numbers are more reliable than the operations
 * per second.
 */
function microsPerOp(before: Cpu | null, after: Cpu | null, count: number): Record<string, number> {
  if (before === null || after === null || count === 0) return {};
  const divideByCount = (micros: number): number => Math.round((micros / count) * 10) / 10;
  const client = after.client - before.client;
  const leader = after.leader - before.leader;
  const followers = after.followers - before.followers;
  return {
    cpuMicrosPerOp: divideByCount(client + leader + followers),
    cpuMicrosPerOpClient: divideByCount(client),
    cpuMicrosPerOpLeader: divideByCount(leader),
    cpuMicrosPerOpFollowers: divideByCount(followers),
  };
}

/**
 * Returns the current leader, and the highest ballot that any node has promised. `runLoad` calls
 * this before and after the measurement. If the ballot has grown, there was an election in between.
 */
async function readLeader(
  { client }: Quorate,
  endpoints: readonly string[],
): Promise<{ readonly leader: number; readonly ballot: string }> {
  const reports = await Promise.all(endpoints.map((endpoint) => client.status(endpoint)));
  const leader = reports.findIndex(({ role }) => role === "leader") + 1;
  const [highest] = reports.toSorted((one, other) => (other.round ?? 0) - (one.round ?? 0));
  return { leader, ballot: highest?.ballot ?? "none" };
}

/** Returns the endpoint of a node that does not lead. */
async function findFollower(endpoints: readonly string[]): Promise<string> {
  await using quorate = connect(endpoints);
  await quorate.kv.put("key-0", "");
  const { leader } = await readLeader(quorate, endpoints);
  return endpoints[leader % endpoints.length]!;
}

function createOperation({
  name,
  valueBytes,
  callers,
}: Load): (client: Quorate, caller: number, index: number) => Promise<unknown> {
  const value = new Uint8Array(valueBytes).fill(120);
  const keyOf = (caller: number, index: number): string => `key-${(caller + index * callers) % KEYS}`;
  switch (name) {
    case "put":
      return ({ kv }, caller, index) => kv.put(keyOf(caller, index), value);
    case "get":
      return ({ kv }, caller, index) => kv.get(keyOf(caller, index));
    case "lock":
      return ({ lock }, caller) => lock.withLock(`lock-${caller}`, () => undefined);
  }
}
