/**
 * Measures what a cluster with default settings does when it is offered more than it can take. For each workload:
 * 1. A closed loop finds the capacity, and a light load the normal latency.
 * 2. An open loop offers a multiple of the capacity for one phase. Successes count in the last third of the phase, when
 *    the backlog is older than the timeout of a call.
 * 3. The load falls to the light one, until latencies are normal again. Then the next multiple follows.
 *
 * During all steps, a polite client holds a lock and makes a few calls. If the calls are cheap, the nodes get only a
 * share of a core after the warm-up. Otherwise, the generator would reach its limit before they do.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { drawPlot, linearAxis, logAxis } from "../plot.ts";
import {
  type Call,
  countFailures,
  findRecoveryMs,
  OpenLoop,
  percentileMs,
  SUCCESS,
  successesPerSecond,
} from "./open-loop.ts";
import type { PoliteReport } from "./polite/main.ts";
import { WORKLOADS } from "./workloads.ts";

export interface OverloadOptions {
  readonly folder: string;
  /** Names of the workloads to run; all if empty. */
  readonly only: readonly string[];
  /** Multiples of the capacity. */
  readonly loads: readonly number[];
  /** The length of a phase. The other steps are shares of it. */
  readonly seconds: number;
  /** The number of greedy clients. */
  readonly connections: number;
  /** The share of a core that each node gets, in the workloads that bound it. */
  readonly cpuPercent: number;
  /** The SVG file that gets successes against the offered load. */
  readonly plot: string | undefined;
}

export interface Row {
  readonly workload: string;
  readonly load: number;
  /** Calls a second. */
  readonly capacity: number;
  /** The multiple of the capacity that the generator has really offered. */
  readonly offered: number;
  /** Successes a second, as a percentage of the capacity. */
  readonly successPercent: number;
  readonly failures: Readonly<Record<string, number>>;
  /** How many locks the greedy clients were granted, and lost before they had finished their work. */
  readonly locksLost: number;
  readonly polite: PoliteReport;
  /** Null if latencies were not normal by the end of the fall. The next load then meets the rest of the backlog. */
  readonly recoverySeconds: number | null;
  /** The share of a core that the generator has taken during the phase. */
  readonly generatorCpuPercent: number;
}

interface Baseline {
  readonly capacity: number;
  /** A call that takes longer is slow. */
  readonly normalMs: number;
}

/**
 * The lengths of the steps, in phases. A load below the capacity builds no backlog, so it needs less time. The rate
 * of nodes with a share of a core varies widely between seconds, so their capacity needs more.
 */
const PHASES = { warmUp: 0.4, capacity: 0.3, boundedCapacity: 1, baseline: 0.1, belowCapacity: 0.5, fallMax: 0.55 };
/** A fall must have time for the quiet period that ends it. */
const FALL_MS_MIN = 3_000;
const CAPACITY_CALLERS = 64;
/** As a multiple of the capacity. */
const LIGHT_LOAD = 0.25;
/** Normal is up to three times the 90th percentile under the light load, but no less than this. */
const NORMAL_MS_MIN = 100;

export async function measureOverload(options: OverloadOptions): Promise<{ readonly rows: readonly Row[] }> {
  const { only, loads, seconds, plot } = options;
  const names = Object.keys(WORKLOADS);
  const unknown = only.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the workloads are ${names.join(", ")}`);
  if (
    ![...loads, seconds, options.connections, options.cpuPercent].every((value) => Number.isFinite(value) && value > 0)
  )
    throw new Error("--loads, --seconds, --connections and --cpu-percent take positive numbers");
  const rows: Row[] = [];
  for (const name of only.length === 0 ? names : only) {
    const obstacle = WORKLOADS[name]!.findObstacle?.() ?? null;
    if (obstacle === null) rows.push(...(await measureWorkload(name, options)));
    else process.stderr.write(`${name} is left out, because ${obstacle}\n`);
  }
  if (plot !== undefined && rows.length > 0) writeFileSync(plot, plotOf(rows));
  return { rows };
}

async function measureWorkload(name: string, options: OverloadOptions): Promise<Row[]> {
  const workload = WORKLOADS[name]!;
  const phaseMs = 1_000 * options.seconds;
  const folder = mkdtempSync(join(resolve(options.folder), "quorate-test-overload-"));
  const cleanUps: (() => unknown)[] = [() => rmSync(folder, { recursive: true, force: true })];
  try {
    const nodes = await workload.start(folder);
    cleanUps.push(() => nodes.stop());
    const execArgv = ["--import", import.meta.resolve("tsx")];
    const polite = fork(new URL("polite/main.ts", import.meta.url), [name, ...nodes.endpoints], { execArgv });
    cleanUps.push(() => polite.kill());
    const clients = await Promise.all(
      Array.from({ length: options.connections }, () => workload.connectGreedy(nodes.endpoints)),
    );
    cleanUps.push(() => Promise.all(clients.map((client) => client.close())));
    const call: Call = (index) => clients[index % clients.length]!.call(index);
    const { callers = CAPACITY_CALLERS } = workload;
    // The start of the polite client's process must not take the CPU from the warm-up.
    await ask(polite);
    await measureClosedLoop(call, callers, PHASES.warmUp * phaseMs);
    if (nodes.boundedPids !== undefined) {
      const limits = [options.cpuPercent / 100, ...nodes.boundedPids].map(String);
      const limiter = fork(new URL("limiter/main.ts", import.meta.url), limits, { execArgv });
      cleanUps.push(() => limiter.kill() && once(limiter, "exit"));
      await ask(limiter);
    }
    const capacityPhases = nodes.boundedPids === undefined ? PHASES.capacity : PHASES.boundedCapacity;
    const baseline = await measureBaseline(call, callers, capacityPhases * phaseMs, PHASES.baseline * phaseMs);
    await ask(polite);
    const rows: Row[] = [];
    for (const load of options.loads) {
      await ask(polite);
      const figures = await offer(call, baseline, load, phaseMs);
      rows.push({ workload: name, load, ...figures, polite: (await ask(polite)) as PoliteReport });
      process.stderr.write(`${name}, ${load} times the capacity: ${figures.successPercent} %\n`);
    }
    return rows;
  } finally {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  }
}

function ask(child: ChildProcess): Promise<unknown> {
  return new Promise((answered, failed) => {
    const ended = (): void => failed(new Error(`the process ${child.spawnargs.join(" ")} has ended`));
    child.once("exit", ended).once("message", (answer) => {
      child.off("exit", ended);
      answered(answer);
    });
    child.send("next", (error) => error !== null && ended());
  });
}

/** Returns the calls a second. The time includes the last calls, because a whole batch of them ends at once. */
async function measureClosedLoop(call: Call, callers: number, ms: number): Promise<number> {
  const beganMs = performance.now();
  let calls = 0;
  const repeat = async (): Promise<void> => {
    while (performance.now() < beganMs + ms) {
      const result = await call(calls++);
      if (result !== SUCCESS) throw new Error(`a call has failed with ${result} while the capacity was measured`);
    }
  };
  await Promise.all(Array.from({ length: callers }, repeat));
  return (1_000 * calls) / (performance.now() - beganMs);
}

async function measureBaseline(call: Call, callers: number, capacityMs: number, lightMs: number): Promise<Baseline> {
  const capacity = await measureClosedLoop(call, callers, capacityMs);
  const light = new OpenLoop(call, LIGHT_LOAD * capacity);
  await pause(lightMs);
  await light.stop();
  return { capacity, normalMs: Math.max(NORMAL_MS_MIN, 3 * percentileMs(light.samples, 0.9)) };
}

async function offer(
  call: Call,
  { capacity, normalMs }: Baseline,
  load: number,
  phaseMs: number,
): Promise<Omit<Row, "workload" | "load" | "polite">> {
  const cpuBefore = process.cpuUsage();
  const heavy = new OpenLoop(call, load * capacity);
  await pause((load < 1 ? PHASES.belowCapacity : 1) * phaseMs);
  const heavyEnded = heavy.stop();
  const { user, system } = process.cpuUsage(cpuBefore);
  const light = new OpenLoop(call, LIGHT_LOAD * capacity);
  const fellMs = light.beganMs;
  const endMs = fellMs + Math.max(FALL_MS_MIN, PHASES.fallMax * phaseMs);
  let recoveryMs: number | null = null;
  while (recoveryMs === null && performance.now() < endMs) {
    await pause(100);
    // Younger calls may still be open although they are not slow.
    recoveryMs = findRecoveryMs(light.samples, normalMs, fellMs, performance.now() - normalMs);
  }
  await Promise.all([heavyEnded, light.stop()]);
  const lengthMs = fellMs - heavy.beganMs;
  return {
    capacity: Math.round(capacity),
    offered: Number(((1_000 * heavy.samples.length) / lengthMs / capacity).toFixed(2)),
    successPercent: Math.round((100 * successesPerSecond(heavy.samples, fellMs - lengthMs / 3, fellMs)) / capacity),
    failures: countFailures(heavy.samples),
    locksLost: [...heavy.samples, ...light.samples].filter(({ result }) => result.startsWith("LOCK_LOST")).length,
    recoverySeconds: recoveryMs === null ? null : recoveryMs / 1_000,
    generatorCpuPercent: Math.round((user + system) / (10 * lengthMs)),
  };
}

/** Returns an SVG of successes against the load that was really offered, with a line for each workload. */
export function plotOf(rows: readonly Pick<Row, "workload" | "load" | "offered" | "successPercent">[]): string {
  const lines = new Map<string, (readonly [number, number])[]>();
  for (const { workload, offered, successPercent } of rows.toSorted((one, other) => one.load - other.load)) {
    const { label } = WORKLOADS[workload]!;
    lines.getOrInsert(label, []).push([offered, successPercent]);
  }
  const loads = [...new Set(rows.map(({ load }) => load))];
  const [lowest, highest] = [Math.min(...loads, ...rows.map(({ offered }) => offered)), Math.max(...loads)];
  return drawPlot({
    x: { ...logAxis("offered load, as a multiple of the capacity", lowest / 1.2, highest * 1.2), ticks: loads },
    // The legend needs the room above 100 %.
    y: linearAxis(
      "successes a second, in % of the capacity",
      1.4 * Math.max(100, ...rows.map(({ successPercent }) => successPercent)),
      20,
    ),
    lines,
  });
}
