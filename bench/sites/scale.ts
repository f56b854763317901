/**
 * Measures the highest rates of clusters of several sizes on one machine.
 *
 * 1. All clusters run at the same time, because the CPU time of a call depends on what else the machine and its host do.
 * 2. They run under load until V8 has compiled their code, and they have spread their leaders.
 * 3. Each node is then bounded to a small share of a core. Its time is slowed to match (see slow-time.ts).
 * 4. The rounds measure two patterns of calls in turn.
 *
 * Rates and latencies are in slowed time. All other durations in this file are real.
 */
import type { ChildProcess } from "node:child_process";
import { randomInt } from "node:crypto";
import { cpus } from "node:os";
import { fileURLToPath } from "node:url";
import { RangeOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { Load, pause } from "../../packages/cli/src/tools/bench/load.ts";
import { CpuLimit, cpuMsOf } from "../cpu-limit.ts";
import { KEYED_VALUES_FILE } from "../keyed-values.ts";
import { LIMIT, LocalSites } from "./local-sites.ts";

/** Options of {@link measureScale}. */
export interface ScaleOptions {
  readonly folder: string;
  readonly sizes: readonly number[];
  /** 0 leaves the number of groups to the cluster. */
  readonly groupsPerNode: number;
  readonly callersPerNode: number;
  /** The share of a core that each node gets, in percent. With 0, they have `ALL_NODES_PERCENT` together. */
  readonly cpuPercent: number;
  /** The CPU time that a node spends under load before it is first bounded, so that V8 compiles its code. */
  readonly warmUpSeconds: number;
  readonly rounds: number;
  /** Of each pattern in each round. */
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

/**
 * With `any room`, each call draws a room. Callers then gather at a leader that stalls, and the other groups run dry.
 * With `own room`, each caller keeps to one room, so all groups stay busy.
 */
const PATTERNS = ["any room", "own room"] as const;
type Pattern = (typeof PATTERNS)[number];

interface LoadedCluster {
  readonly cluster: LocalSites;
  readonly children: readonly ChildProcess[];
  readonly load: Load;
  usePattern(pattern: Pattern): void;
}

interface Layout {
  /** Of each group that has keys. */
  readonly leaders: readonly number[];
  /** Changes with each new group, move and leader. */
  readonly version: string;
  readonly isMoving: boolean;
}

interface Sample {
  readonly callsPerSecond: number;
  readonly p50Ms: number;
  readonly usage: Usage;
}

/** One sample of each cluster, all from the same time. */
type Round = readonly Sample[];

const KEYS_PER_NODE = 1_000;
/** Leaves enough of two cores for the load. */
const ALL_NODES_PERCENT = 75;
/** In slowed time, the default waits before a spread would take a quarter of an hour. */
const SHORT_WAITS = "splitAfterMs=2000,rangeRoundMs=1000";
/** Moves make V8 discard compiled code, and new leaders have none yet. */
const RECOMPILE_CPU_SECONDS = 7;
const POLL_MS = 5_000;
const POLLS_MAX = 240;
const SETTLE_MS = 3_000;
const BOUND_TOLERANCE = 0.05;
const SHARED_USAGE_MAX = 0.9;

export async function measureScale(given: ScaleOptions): Promise<object> {
  const { folder, sizes, groupsPerNode, callersPerNode } = given;
  const cpuPercent = given.cpuPercent || ALL_NODES_PERCENT / sizes.reduce((sum, nodes) => sum + nodes);
  const slowTime = { factor: 100 / cpuPercent, epochMs: Date.now() };
  const args = ["--limit", SHORT_WAITS];
  if (groupsPerNode === 0) args.push("--machine", fileURLToPath(KEYED_VALUES_FILE));
  const starts = sizes.map((nodes) =>
    LocalSites.start({ folder, sites: `here=${nodes}`, groups: Math.ceil(nodes * groupsPerNode), args, slowTime }),
  );
  let loaded: readonly LoadedCluster[] = [];
  try {
    const clusters = await Promise.all(starts);
    await Promise.all(clusters.map((cluster) => cluster.write("key")));
    loaded = clusters.map((cluster) => startLoad(cluster, callersPerNode));
    await Promise.all(loaded.map((each) => warmUp(each, given.warmUpSeconds)));
    return { cpuPercent, groupsPerNode, callersPerNode, sizes: await measureBounded({ ...given, cpuPercent }, loaded) };
  } finally {
    await Promise.all(loaded.map(({ load }) => load.stop()));
    await Promise.allSettled(starts.map(async (start) => (await start)[Symbol.asyncDispose]()));
  }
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

function startLoad(cluster: LocalSites, callersPerNode: number): LoadedCluster {
  const children = cluster.processes.replicas.map(({ process }) => process);
  const keys = children.length * KEYS_PER_NODE;
  let pattern: Pattern = "any room";
  const load = new Load(children.length * callersPerNode, (caller) =>
    cluster.write(`key-${pattern === "any room" ? randomInt(keys) : caller % keys}`),
  );
  return { cluster, children, load, usePattern: (next) => void (pattern = next) };
}

/** Waits until the busiest node has worked for `cpuSeconds`, and for `RECOMPILE_CPU_SECONDS` since the layout last changed. */
async function warmUp({ cluster, children }: LoadedCluster, cpuSeconds: number): Promise<void> {
  let warmAtSeconds = mostCpuSeconds(children) + cpuSeconds;
  let last = await readLayout(cluster);
  for (let polls = 0; mostCpuSeconds(children) < warmAtSeconds; polls++) {
    if (polls === POLLS_MAX) throw new Error("no rate, because ranges or leaders keep moving");
    await pause(POLL_MS);
    const layout = await readLayout(cluster);
    if (!layout.isMoving && layout.version === last.version) continue;
    process.stderr.write(`${children.length} nodes: the leaders are ${layout.leaders.join(" ")}\n`);
    warmAtSeconds = Math.max(warmAtSeconds, mostCpuSeconds(children) + RECOMPILE_CPU_SECONDS);
    last = layout;
  }
}

/** Returns a row for each pattern and cluster. */
async function measureBounded(options: ScaleOptions, loaded: readonly LoadedCluster[]): Promise<readonly object[]> {
  const readLayouts = (): Promise<Layout[]> => Promise.all(loaded.map(({ cluster }) => readLayout(cluster)));
  const layouts = await readLayouts();
  const allChildren = loaded.flatMap(({ children }) => children);
  using _limit = new CpuLimit(allChildren, options.cpuPercent / 100);
  const byPattern = new Map<Pattern, Round[]>(PATTERNS.map((pattern) => [pattern, []]));
  for (let round = 1; round <= options.rounds; round++) {
    for (const [pattern, rounds] of byPattern) {
      process.stderr.write(`round ${round}, ${pattern}\n`);
      for (const each of loaded) each.usePattern(pattern);
      await pause(SETTLE_MS);
      rounds.push(await Promise.all(loaded.map((each) => takeSample(options, each))));
    }
  }
  if ((await readLayouts()).some(({ version }, index) => version !== layouts[index]!.version))
    throw new Error("no rate, because ranges or leaders have moved during the rounds. Raise --warm-up");
  return [...byPattern].flatMap(([pattern, rounds]) =>
    layouts.map((layout, index) => ({ pattern, ...summarize(rounds, index, layout) })),
  );
}

/**
 * Returns the means of the cluster at `index`. A median would drop the round in which a lone leader has stalled.
 * Throws if anything but its nodes has limited its rate.
 */
function summarize(rounds: readonly Round[], index: number, { leaders }: Layout): object {
  const meanOf = (read: (sample: Sample) => number, cluster: number = index): number =>
    rounds.reduce((sum, round) => sum + read(round[cluster]!), 0) / rounds.length;
  const nodes = rounds[0]![index]!.usage.nodes.map((_, node) => meanOf(({ usage }) => usage.nodes[node]!));
  const machine = meanOf(({ usage }) => usage.machine);
  const why = findOtherLimit({ nodes, machine, load: meanOf(({ usage }) => usage.load) });
  if (why !== null) throw new Error(`no rate for ${nodes.length} nodes, because ${why}`);
  const rateOf = (cluster: number): number => meanOf(({ callsPerSecond }) => callsPerSecond, cluster);
  return {
    nodes: nodes.length,
    groups: leaders.length,
    leadingNodes: new Set(leaders).size,
    callsPerSecond: Math.round(rateOf(index)),
    p50Ms: Math.round(meanOf(({ p50Ms }) => p50Ms)),
    idlestNodePercent: percent(Math.min(...nodes)),
    machinePercent: percent(machine),
    timesTheFirst: Number((rateOf(index) / rateOf(0)).toFixed(2)),
  };
}

async function takeSample({ cpuPercent, seconds }: ScaleOptions, { children, load }: LoadedCluster): Promise<Sample> {
  const share = cpuPercent / 100;
  const beforeMs = children.map(cpuMsOf);
  const idleBeforeMs = readIdleMs();
  const loopBefore = performance.eventLoopUtilization();
  const measured = await load.measure(seconds * 1_000);
  if (measured.failed > 0) throw new Error(`no rate, because calls failed: ${String(measured.firstError)}`);
  const ms = measured.seconds * 1_000;
  const usage = {
    nodes: children.map((child, at) => (cpuMsOf(child) - beforeMs[at]!) / (ms * share)),
    machine: 1 - (readIdleMs() - idleBeforeMs) / ms,
    load: performance.eventLoopUtilization(loopBefore).utilization,
  };
  const callsPerSecond = Math.round(measured.count / (measured.seconds * share));
  process.stderr.write(
    `${children.length} nodes: ${callsPerSecond} calls a second; percent of each bound ${usage.nodes.map(percent).join(" ")}\n`,
  );
  return { callsPerSecond, p50Ms: Math.round(measured.percentileMs(50) * share), usage };
}

function mostCpuSeconds(children: readonly ChildProcess[]): number {
  return Math.max(...children.map(cpuMsOf)) / 1_000;
}

async function readLayout({ quorate }: LocalSites): Promise<Layout> {
  const { catalog, groups } = await new RangeOperator(quorate, { clock: createNodeClock(), ...LIMIT }).read();
  const leaders = groups.filter(({ ranges }) => ranges.length > 0).map(({ leader }) => leader);
  return {
    leaders,
    version: `${catalog.groups.length} ${catalog.ranges?.changedAt ?? 0} ${leaders.join()}`,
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
