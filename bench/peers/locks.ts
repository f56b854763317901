/** Compares the lock service with Redlock and etcd, each through its usual Node client or over HTTP: under load, and at rest. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";
import { median } from "../median.ts";
import { rounded } from "../rounded.ts";
import { until } from "../sites/local-sites.ts";
import {
  measure,
  NODE_LOAD,
  type Nodes,
  nodesOf,
  startEtcd,
  startServer,
  type Step,
  type StepResult,
  type System,
} from "./systems.ts";

interface LockCase {
  readonly isOverHttp?: boolean;
  readonly connections: number;
  /** They follow each other on the same servers. Those without a name are not reported. */
  readonly steps: readonly (Step & { readonly phase?: string })[];
  readonly fields: readonly (keyof StepResult)[];
  /** The field that is divided by that of each peer. */
  readonly compared: keyof StepResult;
}

export const LOCK_CASES: Readonly<Record<string, LockCase>> = {
  locks: {
    connections: 8,
    steps: [
      // The first call pays for the start of the client.
      { callers: 1, seconds: 0.2, pauseMs: 200 },
      { phase: "5 a second", callers: 1, seconds: 8, pauseMs: 200 },
      { phase: "1 caller, cold", callers: 1, seconds: 6 },
      { phase: "64 callers", callers: 64, seconds: 10 },
      { phase: "8 callers, one lock", callers: 8, seconds: 6, isContended: true },
      { phase: "1 caller, warm", callers: 1, seconds: 5 },
    ],
    fields: ["opsPerSecond", "p50Ms", "p99Ms", "cpuMicrosPerOp", "residentMiB"],
    compared: "opsPerSecond",
  },
  "http-locks": {
    isOverHttp: true,
    connections: 64,
    steps: [
      { callers: 64, seconds: 5 },
      { phase: "cold", callers: 64, seconds: 5 },
      { callers: 64, seconds: 15 },
      { phase: "warm", callers: 64, seconds: 5 },
    ],
    fields: ["opsPerSecond", "p50Ms", "p99Ms", "cpuMicrosPerOp"],
    compared: "opsPerSecond",
  },
  rest: {
    connections: 1,
    // The client takes one lock, and stays connected.
    steps: [
      { callers: 1, seconds: 1, pauseMs: 1_000 },
      { callers: 0, seconds: 9 },
      { phase: "idle", callers: 0, seconds: 15 },
    ],
    fields: ["serverCpuPercent", "residentMiB"],
    compared: "serverCpuPercent",
  },
};

const CLIENTS = fileURLToPath(new URL("clients", import.meta.url));

/** Returns the reason instead if the peer's server or client is missing. */
export function findLockPeer(peer: "Redlock" | "etcd", isOverHttp: boolean = false): System | string {
  const { program, debian, start } =
    peer === "etcd"
      ? { program: "etcd", debian: "etcd-server", start: startEtcd }
      : { program: "redis-server", debian: "redis-server", start: startRedis };
  if (spawnSync(program, ["--version"]).status !== 0) return `${program} does not start: install Debian's ${debian}`;
  if (!isOverHttp && !existsSync(join(CLIENTS, "node_modules")))
    return `its client is missing: run npm ci --prefix ${CLIENTS}`;
  return { loadCommand: NODE_LOAD, lockClient: peer, start };
}

/** Three independent servers, each of which syncs a write before it answers. */
async function startRedis(folder: string): Promise<Nodes> {
  const ports = (await freePorts(3)).map(String);
  const children = ports.map((port) => {
    const dir = join(folder, port);
    mkdirSync(dir);
    const flags = { bind: "127.0.0.1", port, dir, appendonly: "yes", appendfsync: "always", save: "" };
    const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    return startServer("redis-server", args, {});
  });
  const endpoints = ports.map((port) => `127.0.0.1:${port}`);
  const nodes = nodesOf(children, endpoints);
  const answers = (port: string): boolean => spawnSync("redis-cli", ["-p", port, "ping"]).status === 0;
  try {
    await until("Redis", () => ports.every(answers));
  } catch (error) {
    await nodes.stop();
    throw error;
  }
  return nodes;
}

/** Returns a row for each phase and system, with the medians over all rounds. Quorate's rows have its ratios to the others. */
export async function compareLocks(
  name: string,
  systems: ReadonlyMap<string, System>,
  { folder, rounds }: { readonly folder: string; readonly rounds: number },
): Promise<object[]> {
  const { isOverHttp = false, connections, steps, fields, compared } = LOCK_CASES[name]!;
  const operation = isOverHttp ? "http-lock" : "lock";
  const runs = new Map([...systems.keys()].map((system) => [system, [] as StepResult[][]]));
  for (let round = 1; round <= rounds; round++) {
    for (const [systemName, system] of systems) {
      const results = await measure(system, { operation, connections, keys: 1, valueBytes: 0, steps }, folder);
      runs.get(systemName)!.push(results);
      const figures = results.filter((_, at) => steps[at]!.phase !== undefined).map((each) => rounded(each[compared]));
      process.stderr.write(`round ${round}, ${name}, ${systemName}: ${figures.join(" ")}\n`);
    }
  }
  return steps.flatMap(({ phase }, at) => {
    if (phase === undefined) return [];
    const medianOf = (system: string, field: keyof StepResult): number =>
      median(runs.get(system)!.map((results) => results[at]![field]));
    const ratios = [...runs.keys()]
      .filter((peer) => peer !== "Quorate")
      .map((peer) => [peer, rounded(medianOf("Quorate", compared) / medianOf(peer, compared))]);
    return [...runs.keys()].map((system) => ({
      load: name,
      phase,
      system,
      ...Object.fromEntries(fields.map((field) => [field, rounded(medianOf(system, field))])),
      ...(system === "Quorate" && { ratios: Object.fromEntries(ratios) }),
    }));
  });
}
