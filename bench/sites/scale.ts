import type { ChildProcess } from "node:child_process";
import { cpus } from "node:os";
import { fileURLToPath } from "node:url";
import { RangeOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { RANGE_LIMITS } from "@quorate/placement";
import { Load, pause } from "../../packages/cli/src/load.ts";
import { CpuLimit, cpuMsOf } from "../cpu-limit.ts";
import { KEYED_VALUES_FILE } from "../keyed-values.ts";
import { LIMIT, LocalSites, until } from "./local-sites.ts";

/** Options of {@link measureScale}. */
export interface ScaleOptions {
  readonly folder: string;
  readonly sizes: readonly number[];
  /** 0 leaves the number of groups to the cluster. */
  readonly groupsPerNode: number;
  readonly callersPerNode: number;
  /** The share of a core that each node gets, in percent. */
  readonly cpuPercent: number;
  /** The CPU time that a node spends under load before it is first bounded, so that V8 compiles its code. */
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

interface Layout {
  readonly atMs: number;
  /** Of each group that has keys. */
  readonly leaders: readonly number[];
  readonly busyMs: ReadonlyMap<number, number>;
  /** Changes with each new group and each move. */
  readonly version: string;
  readonly isMoving: boolean;
}

type Row = Record<string, number> & { readonly callsPerSecond: number; readonly loadedSeconds: number };

const KEYS_PER_NODE = 1_000;
const SETTLE_MS = 3_000;
/** Shorter than the default, which would only add a minute of waiting to each size. */
const SPLIT_AFTER_MS = 10_000;
/** A pause that begins while a node waits for input counts as idle time, so a node at its bound seems less busy. */
const SPLIT_BUSY_PERCENT = 50;
/** Moves make V8 discard compiled code, and new leaders have none yet. Compiling it would use up a bounded node. */
const RECOMPILE_SECONDS = 7;
const POLL_MS = 5_000;
/** A cluster gets so many polls under the bound to decide whether it needs more groups. */
const OVERLOAD_POLLS = 6;
/** The groups have settled after so many polls without a change. */
const STILL_POLLS = 3;
const POLLS_MAX = 60;
const ELECTION_TIMEOUT_MS = 300;
/** In one sample, a cluster may miss its bound by chance, for example because its leader changes. */
const SAMPLES_MAX = 4;
const BOUND_TOLERANCE = 0.05;
const SHARED_USAGE_MAX = 0.9;

/** Measures the highest sustained rate of clusters whose nodes all have the same, small share of a core. */
export async function measureScale(options: ScaleOptions): Promise<object> {
  const rows: Row[] = [];
  // The largest size needs the longest to settle. The others get as much CPU time, so that V8 compiles them equally far.
  for (const nodes of options.sizes.toSorted((one, other) => other - one)) {
    rows.push(await measureSize(options, nodes, rows[0]?.loadedSeconds ?? 0));
    process.stderr.write(`${nodes} nodes: ${rows.at(-1)!.callsPerSecond} calls a second\n`);
  }
  const { cpuPercent, groupsPerNode, callersPerNode } = options;
  rows.reverse();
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
async function measureSize(options: ScaleOptions, nodes: number, loadedSecondsMin: number): Promise<Row> {
  const { folder, sizes, groupsPerNode, cpuPercent } = options;
  // Time is slowed like the nodes. Otherwise pauses would cause elections, and heartbeats would eat the small share.
  const args = ["--election-timeout", `${Math.round((100 * ELECTION_TIMEOUT_MS) / cpuPercent)}ms`];
  const quietRate = Math.ceil((RANGE_LIMITS.mergeCommandsPerSecond * cpuPercent) / 100);
  args.push(
    "--limit",
    `splitAfterMs=${SPLIT_AFTER_MS},splitBusyPercent=${SPLIT_BUSY_PERCENT},mergeCommandsPerSecond=${quietRate}`,
  );
  if (groupsPerNode === 0) args.push("--machine", fileURLToPath(KEYED_VALUES_FILE));
  const starts = Array.from({ length: Math.floor(Math.max(...sizes) / nodes) }, () =>
    LocalSites.start({ folder, sites: `here=${nodes}`, groups: Math.ceil(nodes * groupsPerNode), args }),
  );
  try {
    return await measureClusters(options, await Promise.all(starts), nodes, loadedSecondsMin);
  } finally {
    await Promise.allSettled(starts.map(async (start) => (await start)[Symbol.asyncDispose]()));
  }
}

async function measureClusters(
  options: ScaleOptions,
  clusters: readonly LocalSites[],
  nodes: number,
  loadedSecondsMin: number,
): Promise<Row> {
  const { callersPerNode, cpuPercent } = options;
  const children = clusters.flatMap(({ processes }) => processes.replicas.map(({ process }) => process));
  const callers = nodes * callersPerNode;
  await Promise.all(clusters.map((cluster) => cluster.write("key")));
  const load = new Load(clusters.length * callers, (caller, index) =>
    clusters[Math.floor(caller / callers)]!.write(`key-${(caller + index * callers) % (nodes * KEYS_PER_NODE)}`),
  );
  try {
    const loadedSeconds = await prepare(options, { cluster: clusters[0]!, children, load }, loadedSecondsMin);
    using _limit = new CpuLimit(children, cpuPercent / 100);
    await pause(SETTLE_MS);
    for (let samples = 1; ; samples++) {
      const { callsPerSecond, p50Ms, usage } = await takeSample(options, children, load);
      const [why] = clusters.flatMap(
        (_, at) => findOtherLimit({ ...usage, nodes: usage.nodes.slice(at * nodes, (at + 1) * nodes) }) ?? [],
      );
      if (why !== undefined && samples < SAMPLES_MAX) continue;
      if (why !== undefined) throw new Error(`no rate for ${nodes} nodes, because ${why}`);
      const { leaders } = await readLayout(clusters[0]!);
      return {
        nodes,
        clusters: clusters.length,
        loadedSeconds,
        groups: leaders.length,
        leadingNodes: new Set(leaders).size,
        callsPerSecond: Math.round(callsPerSecond / clusters.length),
        p50Ms,
        idlestNodePercent: percent(Math.min(...usage.nodes)),
        machinePercent: percent(usage.machine),
      };
    }
  } finally {
    await load.stop();
  }
}

/** Measures all clusters together. */
async function takeSample(
  { cpuPercent, seconds }: ScaleOptions,
  children: readonly ChildProcess[],
  load: Load,
): Promise<{ callsPerSecond: number; p50Ms: number; usage: Usage }> {
  const beforeMs = children.map(cpuMsOf);
  const idleBeforeMs = readIdleMs();
  const loopBefore = performance.eventLoopUtilization();
  const measured = await load.measure(seconds * 1_000);
  if (measured.failed > 0) throw new Error(`no rate, because calls failed: ${String(measured.firstError)}`);
  const ms = measured.seconds * 1_000;
  const usage = {
    nodes: children.map((child, at) => (cpuMsOf(child) - beforeMs[at]!) / ((ms * cpuPercent) / 100)),
    machine: 1 - (readIdleMs() - idleBeforeMs) / ms,
    load: performance.eventLoopUtilization(loopBefore).utilization,
  };
  const callsPerSecond = Math.round(measured.count / measured.seconds);
  process.stderr.write(
    `${callsPerSecond} calls a second in all; percent of each bound ${usage.nodes.map(percent).join(" ")}\n`,
  );
  return { callsPerSecond, p50Ms: Math.round(measured.percentileMs(50)), usage };
}

/** Warms the nodes up, and lets them spread their leaders. Returns the CPU seconds that the mean node has spent on that. */
async function prepare(
  { cpuPercent, warmUpSeconds }: ScaleOptions,
  { cluster, children, load }: { cluster: LocalSites; children: readonly ChildProcess[]; load: Load },
  loadedSecondsMin: number,
): Promise<number> {
  const coldSeconds = meanCpuSeconds(children);
  const warmUp = (cpuSeconds: number): Promise<void> =>
    until("the warm-up", () => meanCpuSeconds(children) - coldSeconds >= cpuSeconds);
  const first = await readLayout(cluster);
  await warmUp(warmUpSeconds);
  let layout = await readLayout(cluster);
  {
    using _overload = new CpuLimit(children, cpuPercent / 100);
    for (let polls = 0; polls < OVERLOAD_POLLS && layout.version === first.version; polls++)
      layout = await poll(cluster, load, layout);
  }
  // Under the bound, the moves would take minutes.
  if (layout.version !== first.version) {
    await settle(cluster, load, layout);
    await warmUp(meanCpuSeconds(children) - coldSeconds + RECOMPILE_SECONDS);
  }
  await warmUp(loadedSecondsMin);
  return Number((meanCpuSeconds(children) - coldSeconds).toFixed(1));
}

function meanCpuSeconds(children: readonly ChildProcess[]): number {
  return children.reduce((sum, child) => sum + cpuMsOf(child), 0) / children.length / 1_000;
}

/** Waits until the cluster has adapted its groups to the load. */
async function settle(cluster: LocalSites, load: Load, first: Layout): Promise<void> {
  let last = first;
  for (let polls = 0, stillPolls = 0; stillPolls < STILL_POLLS; polls++) {
    if (polls === POLLS_MAX) throw new Error("no rate, because ranges keep moving");
    const next = await poll(cluster, load, last);
    stillPolls = next.isMoving || next.version !== last.version ? 0 : stillPolls + 1;
    last = next;
  }
}

/** Waits for `POLL_MS`, and prints what the cluster has done meanwhile. */
async function poll(cluster: LocalSites, load: Load, last: Layout): Promise<Layout> {
  const { count, seconds } = await load.measure(POLL_MS);
  const next = await readLayout(cluster);
  const busy = [...next.busyMs].map(([node, ms]) => (ms - (last.busyMs.get(node) ?? ms)) / (next.atMs - last.atMs));
  const rate = `${Math.round(count / seconds)} calls a second in all`;
  process.stderr.write(`${rate}; leaders ${next.leaders.join(" ")}; percent busy ${busy.map(percent).join(" ")}\n`);
  return next;
}

async function readLayout({ quorate }: LocalSites): Promise<Layout> {
  const { catalog, groups, reports } = await new RangeOperator(quorate, { clock: createNodeClock(), ...LIMIT }).read();
  return {
    atMs: performance.now(),
    leaders: groups.filter(({ ranges }) => ranges.length > 0).map(({ leader }) => leader),
    busyMs: new Map(reports.toSorted((one, other) => one.node - other.node).map(({ node, busyMs }) => [node, busyMs])),
    version: `${catalog.groups.length} ${catalog.ranges?.changedAt ?? 0}`,
    isMoving: (catalog.ranges?.moves.length ?? 0) > 0,
  };
}

/** Returns the mean idle time of the cores. */
function readIdleMs(): number {
  const cores = cpus();
  return cores.reduce((sum, { times }) => sum + times.idle, 0) / cores.length;
}

function percent(share: number): number {
  return Math.round(100 * share);
}
