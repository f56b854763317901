/** The loads on servers that are compared in turns. */
import { THIS_CHECKOUT } from "../checkout.ts";
import { type Comparison, findSystems, type ServerCase, sizesOf } from "./comparison.ts";
import { startServerRun } from "./server-run.ts";
import { quorateOf, type System } from "./systems.ts";
import type { Report } from "./turn-report.ts";
import { compareInTurns, type Phase, type Side } from "./turns.ts";

interface TurnCase extends ServerCase {
  /** They follow each other on the same servers. */
  readonly phases: readonly Phase[];
  /** Another load, with which Quorate takes part a second time. */
  readonly baseline?: string;
}

function cold(callers: number): Phase[] {
  return [
    { callers, seconds: 5 },
    { name: "cold", callers, seconds: 5 },
  ];
}

/** V8 needs about 20 s to compile a node's code. */
function warm(callers: number, warmUpSeconds: number = 20): Phase[] {
  return [
    { callers, seconds: warmUpSeconds },
    { name: "warm", callers, seconds: 10 },
  ];
}

function coldAndWarm(callers: number): Phase[] {
  return [...cold(callers), ...warm(callers, 10)];
}

const PUT = { operation: "put", connections: 8, rivals: ["etcd"] } as const;
const LONE_PUT = { ...PUT, connections: 1, phases: coldAndWarm(1) };
const LITE = { ...PUT, connections: 1, entry: "quorate/lite" } as const;
const CALL = { operation: "call", connections: 8, rivals: [], phases: coldAndWarm(256) } as const;

export const SERVER_CASES: Readonly<Record<string, TurnCase>> = {
  "put-1": { ...LONE_PUT, rivals: ["bare", "etcd"] },
  "put-16": { ...PUT, connections: 1, phases: warm(16) },
  "put-256": { ...PUT, rivals: ["bare", "etcd"], phases: coldAndWarm(256) },
  "put-4096": { ...PUT, connections: 1, phases: warm(4_096) },
  "put-256-connections": { ...PUT, connections: 256, phases: cold(256) },
  "put-curve": {
    ...PUT,
    rivals: ["bare", "etcd"],
    phases: [
      { callers: 256, seconds: 20 },
      ...[1, 4, 16, 64, 256, 1_024].map((callers) => ({ name: `${callers} callers`, callers, seconds: 2 })),
    ],
  },
  "lite-16": { ...LITE, phases: warm(16) },
  "lite-4096": { ...LITE, phases: warm(4_096) },
  "get-256": { ...PUT, operation: "get", phases: cold(256) },
  "lock-64": { operation: "lock", connections: 8, rivals: ["etcd", "Redlock"], phases: warm(64) },
  locks: {
    operation: "lock",
    connections: 8,
    rivals: ["Redlock", "etcd3"],
    phases: [
      // The first call pays for the start of the client.
      { callers: 1, seconds: 0.2, pauseMs: 200 },
      { name: "5 a second", callers: 1, seconds: 8, pauseMs: 200 },
      { name: "1 caller, cold", callers: 1, seconds: 6 },
      { name: "64 callers", callers: 64, seconds: 10 },
      { name: "8 callers, one lock", callers: 8, seconds: 6, isContended: true },
      { name: "1 caller, warm", callers: 1, seconds: 5 },
    ],
  },
  "http-locks": { operation: "http-lock", connections: 64, rivals: ["etcd HTTP", "etcd txn"], phases: coldAndWarm(64) },
  "face-put-1": { ...LONE_PUT, isFace: true },
  "face-put-256": { ...PUT, isFace: true, phases: coldAndWarm(256) },
  "face-get-256": { ...PUT, operation: "get", isFace: true, rivals: ["etcd", "bare gRPC"], phases: coldAndWarm(256) },
  "face-watch-1": { ...LONE_PUT, operation: "watch", isFace: true },
  "call-1-group": { ...CALL, groups: 1, baseline: "put-256" },
  "call-64-groups": { ...CALL, groups: 64, baseline: "call-1-group" },
};

export async function compareServers(name: string, comparison: Comparison): Promise<Report> {
  const sideOf = (system: System, load: ServerCase): Side => ({
    warmUpSecondsMax: system.warmUpSeconds,
    start: () => startServerRun(system, { ...load, ...sizesOf(comparison) }, comparison.folder),
  });
  const { phases, baseline, ...load } = SERVER_CASES[name]!;
  const sides = new Map([...findSystems(load, comparison)].map(([side, system]) => [side, sideOf(system, load)]));
  if (sides.size === 0) return { rows: [], ratios: [] };
  if (baseline !== undefined) sides.set(baseline, sideOf(quorateOf(THIS_CHECKOUT), SERVER_CASES[baseline]!));
  return compareInTurns(name, sides, phases, { ...comparison, rounds: comparison.rounds ?? 1 });
}
