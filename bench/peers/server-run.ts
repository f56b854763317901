/** Runs a load process against new servers: as a side that takes turns, or alone. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Child } from "../child.ts";
import { familyCpuMicros } from "../cpu-time.ts";
import { peakResidentMiB, residentMiB } from "../resident-memory.ts";
import { sum } from "../sum.ts";
import type { Load, Nodes, Plan, Step, System } from "./systems.ts";
import type { Meter, RunningSide } from "./turns.ts";

type Latencies = Readonly<Record<"p50Ms" | "p99Ms" | "p999Ms" | "slowestMs", number>>;

/** The reply of a load process to each kind of request. A failed call ends the process. */
interface LoadReplies {
  step: { readonly calls: number; readonly seconds: number };
  /** Of the calls since the last such request. */
  latencies: Latencies;
}

export interface StepResult extends Latencies {
  readonly callers: number;
  readonly opsPerSecond: number;
  /** Those that one node has completed during the step; NaN unless it and the step before have a fixed rate. */
  readonly checkpoints: number;
  /** Of the nodes and the load together; NaN without `/proc`. */
  readonly cpuMicrosPerOp: number;
  /** The mean of the servers, in percent of a core. */
  readonly serverCpuPercent: number;
  /** The mean of the servers at the end of the step, without their child processes. */
  readonly residentMiB: number;
}

interface ServerRun extends RunningSide {
  readonly nodes: Nodes;
  readonly client: Meter;
  takeFigures(): Promise<Latencies>;
}

function meterOf(pid: number): Meter {
  return { pid, cpuMicros: () => familyCpuMicros(pid) ?? NaN, peakMiB: () => peakResidentMiB(pid) };
}

export async function startServerRun(system: System, load: Load, parentFolder: string): Promise<ServerRun> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(parentFolder, "data-"));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const nodes = await system.start(folder, load);
  stack.defer(async () => {
    await nodes.stop();
  });
  const { checkout, loadCommand, lockClient } = system;
  const plan: Plan = { ...load, endpoints: nodes.endpoints, lockClient, ...(checkout !== undefined && { checkout }) };
  const child = new Child<LoadReplies>(`the load "${load.operation}"`, loadCommand, plan, folder);
  stack.defer(() => child.kill());
  // The process answers once it has connected, and has filled the servers.
  await child.ask("latencies");
  const started = stack.move();
  return {
    nodes,
    client: meterOf(child.pid),
    servers: nodes.pids.map(meterOf),
    takeTurn: (step) => child.ask("step", step),
    takeFigures: () => child.ask("latencies"),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}

/** Runs the steps without a pause, and returns a result for each. Throws if a call fails. */
export async function measure(
  system: System,
  load: Load,
  steps: readonly Step[],
  parentFolder: string,
): Promise<StepResult[]> {
  await using run = await startServerRun(system, load, parentFolder);
  const { nodes, client, servers } = run;
  const readServerMicros = (): number => sum(servers.map((server) => server.cpuMicros()));
  const results: StepResult[] = [];
  let checkpointsBefore = NaN;
  for (const step of steps) {
    const before = { servers: readServerMicros(), client: client.cpuMicros() };
    const { calls, seconds } = await run.takeTurn(step, null);
    const serverMicros = readServerMicros() - before.servers;
    const clientMicros = client.cpuMicros() - before.client;
    const checkpoints = step.rate === undefined ? NaN : (nodes.countCheckpoints?.() ?? NaN);
    results.push({
      callers: step.callers,
      opsPerSecond: calls / seconds,
      ...(await run.takeFigures()),
      checkpoints: checkpoints - checkpointsBefore,
      cpuMicrosPerOp: (serverMicros + clientMicros) / calls,
      serverCpuPercent: serverMicros / servers.length / seconds / 10_000,
      residentMiB: Number.isNaN(serverMicros) ? NaN : sum(nodes.pids.map(residentMiB)) / servers.length,
    });
    checkpointsBefore = checkpoints;
  }
  return results;
}
