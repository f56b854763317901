import type { TestCluster } from "quorate";
import { pause } from "../packages/cli/src/tools/bench/load.ts";
import { cpuMicros } from "./cpu-time.ts";
import { residentMiB } from "./resident-memory.ts";

/** What a node needs while nobody uses it. */
export interface IdleCost {
  /** The mean of all running nodes. */
  readonly residentMiB: number;
  /** The mean of all running nodes, in percent of a core. */
  readonly cpuPercent: number;
  /** The same for the node that needed most: usually the one that controls the placement. */
  readonly cpuPercentMost: number;
}

/**
 * Measures the running nodes of a cluster that nobody uses.
 *
 * @param restSeconds - time before the measurement, so that each node can free memory.
 */
export async function measureIdleCost(cluster: TestCluster, restSeconds: number, seconds: number): Promise<IdleCost> {
  const pids = cluster.nodes.map((node) => cluster.pid(node)).filter((pid) => pid !== 0);
  const cpuMicrosOfAll = (): readonly number[] => pids.map((pid) => cpuMicros(pid) ?? NaN);
  await pause(restSeconds * 1_000);
  const before = cpuMicrosOfAll();
  await pause(seconds * 1_000);
  const percents = cpuMicrosOfAll().map((micros, index) => (micros - before[index]!) / seconds / 10_000);
  return {
    residentMiB: Math.round(mean(pids.map(residentMiB))),
    cpuPercent: roundToHundredths(mean(percents)),
    cpuPercentMost: roundToHundredths(Math.max(...percents)),
  };
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

export function roundToHundredths(value: number): number {
  return Math.round(value * 100) / 100;
}
