import { cpus } from "node:os";
import { Load, pause } from "../../packages/cli/src/load.ts";
import { CpuLimit, cpuMsOf } from "../cpu-limit.ts";
import { LocalSites, until } from "./local-sites.ts";

/** Options of {@link measureScale}. */
export interface ScaleOptions {
  readonly folder: string;
  readonly sizes: readonly number[];
  readonly groupsPerNode: number;
  readonly callersPerNode: number;
  /** The share of a core that each node gets, in percent. */
  readonly cpuPercent: number;
  /** The CPU time that a node spends under load before it is bounded, so that V8 has compiled each size equally far. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** How much of each resource a measurement has used, from 0 to 1. */
export interface Usage {
  /** Of each node's bound. */
  readonly nodes: readonly number[];
  /** Of all cores, by any process. */
  readonly machine: number;
  /** Of the event loop that sends the calls, and pauses the nodes. */
  readonly load: number;
}

type Row = Record<string, number> & { readonly callsPerSecond: number };

const KEYS_PER_NODE = 1_000;
const SETTLE_MS = 3_000;
const ELECTION_TIMEOUT_MS = 300;
const BOUND_TOLERANCE = 0.05;
const SHARED_USAGE_MAX = 0.9;

/** Measures the highest sustained rate of clusters whose nodes all have the same, small share of a core. */
export async function measureScale(options: ScaleOptions): Promise<object> {
  const rows = [];
  for (const nodes of options.sizes) {
    rows.push(await measureSize(options, nodes));
    process.stderr.write(`${nodes} nodes: ${rows.at(-1)!.callsPerSecond} calls a second\n`);
  }
  const { cpuPercent, groupsPerNode, callersPerNode } = options;
  const first = rows[0]!.callsPerSecond;
  const sizes = rows.map((row) => ({ ...row, timesTheFirst: Number((row.callsPerSecond / first).toFixed(2)) }));
  return { cpuPercent, groupsPerNode, callersPerNode, sizes };
}

/** Returns why a rate is not that of the bounded nodes; null if it is. */
export function findOtherLimit({ nodes, machine, load }: Usage): string | null {
  const busiest = Math.max(...nodes);
  if (machine > SHARED_USAGE_MAX) return `the machine was ${percent(machine)} % busy. Lower --cpu-percent`;
  if (load > SHARED_USAGE_MAX) return `the process of the load was ${percent(load)} % busy. Lower --cpu-percent`;
  if (Math.abs(busiest - 1) <= BOUND_TOLERANCE) return null;
  const advice = busiest < 1 ? "Raise --callers, or use a faster disk" : "Raise --seconds";
  return `the busiest node used ${percent(busiest)} % of its bound. ${advice}`;
}

/**
 * Runs as many clusters of one size at once as have the nodes of the largest, and returns their mean rate. The CPU time
 * of a call depends on how busy the machine is, so a small cluster must not have it to itself.
 */
async function measureSize(options: ScaleOptions, nodes: number): Promise<Row> {
  const { folder, sizes, groupsPerNode, cpuPercent } = options;
  // Time is slowed like the nodes. Otherwise pauses would cause elections, and heartbeats would eat the small share.
  const args = ["--election-timeout", `${Math.round((100 * ELECTION_TIMEOUT_MS) / cpuPercent)}ms`];
  const starts = Array.from({ length: Math.floor(Math.max(...sizes) / nodes) }, () =>
    LocalSites.start({ folder, sites: `here=${nodes}`, groups: Math.ceil(nodes * groupsPerNode), args }),
  );
  try {
    return await measureClusters(options, await Promise.all(starts), nodes);
  } finally {
    await Promise.allSettled(starts.map(async (start) => (await start)[Symbol.asyncDispose]()));
  }
}

async function measureClusters(options: ScaleOptions, clusters: readonly LocalSites[], nodes: number): Promise<Row> {
  const { callersPerNode, cpuPercent, warmUpSeconds, seconds } = options;
  const children = clusters.flatMap(({ processes }) => processes.replicas.map(({ process }) => process));
  const callers = nodes * callersPerNode;
  const load = new Load(clusters.length * callers, (caller, index) =>
    clusters[Math.floor(caller / callers)]!.write(`key-${(caller + index * callers) % (nodes * KEYS_PER_NODE)}`),
  );
  try {
    const meanCpuMs = (): number => children.reduce((sum, child) => sum + cpuMsOf(child), 0) / children.length;
    const warmMs = meanCpuMs() + warmUpSeconds * 1_000;
    await until("the warm-up", () => meanCpuMs() >= warmMs);
    using _limit = new CpuLimit(children, cpuPercent / 100);
    await pause(SETTLE_MS);
    const [beforeMs, idleBeforeMs, loopBefore] = [
      children.map(cpuMsOf),
      readIdleMs(),
      performance.eventLoopUtilization(),
    ];
    const measured = await load.measure(seconds * 1_000);
    const ms = measured.seconds * 1_000;
    const used = children.map((child, at) => (cpuMsOf(child) - beforeMs[at]!) / ((ms * cpuPercent) / 100));
    const shared = {
      machine: 1 - (readIdleMs() - idleBeforeMs) / ms,
      load: performance.eventLoopUtilization(loopBefore).utilization,
    };
    const [why] = [
      ...(measured.failed > 0 ? [`calls failed: ${String(measured.firstError)}`] : []),
      ...clusters.flatMap(
        (_, at) => findOtherLimit({ ...shared, nodes: used.slice(at * nodes, (at + 1) * nodes) }) ?? [],
      ),
    ];
    if (why !== undefined) throw new Error(`no rate for ${nodes} nodes, because ${why}`);
    return {
      nodes,
      clusters: clusters.length,
      callsPerSecond: Math.round(measured.count / measured.seconds / clusters.length),
      p50Ms: Math.round(measured.percentileMs(50)),
      idlestNodePercent: percent(Math.min(...used)),
      machinePercent: percent(shared.machine),
    };
  } finally {
    await load.stop();
  }
}

/** Returns the mean idle time of the cores. */
function readIdleMs(): number {
  const cores = cpus();
  return cores.reduce((sum, { times }) => sum + times.idle, 0) / cores.length;
}

function percent(share: number): number {
  return Math.round(100 * share);
}
