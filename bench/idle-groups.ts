import { startTestCluster, type TestCluster } from "quorate";
import { pause } from "../packages/cli/src/tools/bench/load.ts";
import { FirstCaller, type FirstCalls } from "./first-calls.ts";
import { type IdleCost, measureIdleCost, roundToHundredths } from "./idle-cost.ts";
import { KEYED_VALUES_FILE } from "./keyed-values.ts";

/** What the idle groups of a cluster cost, and how fast they answer their first call. */
export interface IdleGroupsCost {
  readonly groups: number;
  /** What one node needs more than a node with a single group. */
  readonly added: IdleCost;
  /** The same while one of three nodes is dead. */
  readonly addedNodeDead: IdleCost;
  readonly firstCalls: FirstCalls;
  /** First calls to groups whose leader was killed just before. */
  readonly firstCallsLeaderKilled: FirstCalls;
  /**
   * First calls to groups whose leader has just become silent, with its sockets open, as when its
   * machine loses its network.
   */
  readonly firstCallsLeaderSilent: FirstCalls;
}

/** Measures clusters of three separate processes: one with a single group, and one with `groups`. */
export async function measureIdleGroups(
  folder: string,
  groups: number,
  restSeconds: number,
  seconds: number,
): Promise<IdleGroupsCost> {
  const measure = (cluster: TestCluster): Promise<IdleCost> => measureIdleCost(cluster, restSeconds, seconds);
  const [usual, usualNodeDead] = await measureSingleGroup(folder, measure);

  await using cluster = await startTestCluster({ folder, groups, machines: [KEYED_VALUES_FILE] });
  await using caller = new FirstCaller(cluster.endpoints, groups);
  const all = await measure(cluster);
  const firstCalls = await caller.callOneByOne();
  const firstCallsLeaderKilled = await caller.callGroupsOf(1, () => cluster.kill(1));
  const nodeDead = await measure(cluster);
  await cluster.start(1);
  // The start has delayed heartbeats, so the election timeouts are longer than usual for 30 s.
  await pause(restSeconds * 1_000);
  const pid = cluster.pid(2);
  const firstCallsLeaderSilent = await caller.callGroupsOf(2, () => process.kill(pid, "SIGSTOP"));
  process.kill(pid, "SIGCONT");
  return {
    groups,
    added: subtract(all, usual),
    addedNodeDead: subtract(nodeDead, usualNodeDead),
    firstCalls,
    firstCallsLeaderKilled,
    firstCallsLeaderSilent,
  };
}

/** Returns the cost with all three nodes, and then with one of them dead. */
async function measureSingleGroup(
  folder: string,
  measure: (cluster: TestCluster) => Promise<IdleCost>,
): Promise<readonly [IdleCost, IdleCost]> {
  await using cluster = await startTestCluster({ folder, groups: 1, machines: [KEYED_VALUES_FILE] });
  const all = await measure(cluster);
  await cluster.kill(1);
  return [all, await measure(cluster)];
}

function subtract(one: IdleCost, other: IdleCost): IdleCost {
  return {
    residentMiB: one.residentMiB - other.residentMiB,
    cpuPercent: roundToHundredths(one.cpuPercent - other.cpuPercent),
    cpuPercentMost: roundToHundredths(one.cpuPercentMost - other.cpuPercentMost),
  };
}
