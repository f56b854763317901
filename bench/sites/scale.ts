import { Load, pause } from "../../packages/cli/src/load.ts";
import { cpuMicros } from "../cpu-time.ts";
import { LocalSites } from "./local-sites.ts";

/** Options of {@link measureScale}. */
export interface ScaleOptions {
  readonly folder: string;
  readonly sizes: readonly number[];
  readonly groups: number;
  /** Calls a second for each node. */
  readonly rate: number;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** Each caller makes two calls a second, so the rate holds unless calls take over half a second. */
const CALLER_INTERVAL_MS = 500;
const KEYS = 10_000;

/**
 * Runs clusters of several sizes with the same load per node. On separate machines, the busiest node bounds the
 * rate. So calls per processor second of that node show how the rate grows, even though all nodes share one machine.
 */
export async function measureScale(options: ScaleOptions): Promise<object> {
  const rows = [];
  for (const nodes of options.sizes) rows.push(await measureSize(options, nodes));
  const first = rows[0]!.callsPerCpuSecond;
  return {
    groups: options.groups,
    offeredPerNode: options.rate,
    sizes: rows.map((row) => ({ ...row, timesTheFirst: Number((row.callsPerCpuSecond / first).toFixed(2)) })),
  };
}

async function measureSize(
  { folder, groups, rate, warmUpSeconds, seconds }: ScaleOptions,
  nodes: number,
): Promise<Record<string, number> & { readonly callsPerCpuSecond: number }> {
  await using cluster = await LocalSites.start({ folder, sites: `here=${nodes}`, groups });
  const callers = Math.ceil((rate * nodes * CALLER_INTERVAL_MS) / 1_000);
  const call = (caller: number, index: number): Promise<unknown> =>
    cluster.write(`key-${(caller + index * callers) % KEYS}`);
  const load = new Load(callers, call, CALLER_INTERVAL_MS);
  await pause(warmUpSeconds * 1_000);
  const readCpu = (): number[] => cluster.processes.replicas.map(({ process }) => cpuMicros(process.pid!) ?? NaN);
  const before = readCpu();
  const measured = await load.measure(seconds * 1_000);
  const cpuSeconds = readCpu().map((micros, index) => (micros - before[index]!) / 1e6);
  await load.stop();
  const busiest = Math.max(...cpuSeconds);
  return {
    nodes,
    callsPerSecond: Math.round(measured.count / measured.seconds),
    failed: measured.failed,
    p50Ms: Math.round(measured.percentileMs(50)),
    busiestToMean: Number(((busiest * nodes) / cpuSeconds.reduce((sum, each) => sum + each)).toFixed(2)),
    callsPerCpuSecond: Math.round(measured.count / busiest),
  };
}
