/** Runs Quorate, the bare program, etcd, Postgres, Redlock and hashicorp/raft in turn, and compares them cold and warm. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { THIS_CHECKOUT } from "../checkout.ts";
import { rounded } from "../rounded.ts";
import { findBest, planSearch } from "./best-rate.ts";
import { compareLibraries, LIBRARY_CASES, type LibraryOptions } from "./library/compare.ts";
import { compareLocks, findLockPeer, LOCK_CASES } from "./locks.ts";
import { plotOf } from "./plot.ts";
import { findPostgres } from "./postgres.ts";
import {
  bare,
  bareGrpcOf,
  faceOf,
  findEtcd,
  type Load,
  measure,
  quorateOf,
  type StepResult,
  type System,
} from "./systems.ts";
import { compareTails, TAIL_CASES, type TailOptions } from "./tail.ts";

export interface PeersOptions extends TailOptions {
  /** Names of the loads to run; all if empty. "library" stands for all of its loads. */
  readonly only: readonly string[];
  /** Names of the peers to run. The default is all, or none if there is another checkout. */
  readonly peers: readonly string[] | undefined;
  /** Another built checkout of Quorate. */
  readonly against: string | undefined;
  /** The SVG file that gets latency against throughput. */
  readonly plot: string | undefined;
  readonly library: LibraryOptions;
}

const PEERS: readonly string[] = ["bare", "etcd", "Postgres", "Redlock", "raft"];

interface Case extends Pick<Load, "operation" | "connections" | "groups" | "tenants"> {
  /** With "best", each system gets the number with which it is fastest. */
  readonly callers: number | "best";
  readonly peers: readonly string[];
  readonly isColdOnly?: boolean;
  /** The system whose figures are reported, if it is not Quorate under its own client. */
  readonly subject?: string;
}

const CASES: Readonly<Record<string, Case>> = {
  "put-1": { operation: "put", callers: 1, connections: 1, peers: ["bare", "etcd"] },
  "put-256": { operation: "put", callers: 256, connections: 8, peers: ["bare", "etcd"] },
  "put-256-connections": { operation: "put", callers: 256, connections: 256, peers: ["etcd"], isColdOnly: true },
  "get-256": { operation: "get", callers: 256, connections: 8, peers: ["etcd"], isColdOnly: true },
  "lock-64": { operation: "lock", callers: 64, connections: 8, peers: ["etcd"], isColdOnly: true },
  "face-put-1": { operation: "put", callers: 1, connections: 1, subject: "face", peers: ["etcd"] },
  "face-put-256": { operation: "put", callers: 256, connections: 8, subject: "face", peers: ["etcd"] },
  "face-get-256": { operation: "get", callers: 256, connections: 8, subject: "face", peers: ["etcd", "bare gRPC"] },
  "face-watch-1": { operation: "watch", callers: 1, connections: 1, subject: "face", peers: ["etcd"] },
  "call-1-group": { operation: "call", callers: 256, connections: 8, groups: 1, peers: [] },
  "call-64-groups": { operation: "call", callers: 256, connections: 8, groups: 64, peers: [] },
  change: { operation: "change", callers: "best", connections: 8, peers: ["Postgres"] },
  transfer: { operation: "transfer", callers: "best", connections: 8, peers: ["Postgres"] },
  "transfer-2-groups": { operation: "transfer", callers: "best", connections: 8, groups: 2, peers: [] },
  "transfer-1": { operation: "transfer", callers: 1, connections: 1, peers: ["Postgres"] },
  insert: { operation: "insert", callers: "best", connections: 8, tenants: 64, peers: ["Postgres"] },
  update: { operation: "update", callers: "best", connections: 8, tenants: 64, peers: ["Postgres"] },
};
/** Loads that are compared with another load of Quorate. */
const BASELINES: Readonly<Record<string, string>> = {
  "call-1-group": "put-256",
  "call-64-groups": "call-1-group",
  "transfer-2-groups": "transfer",
};

/** Cold is seconds 5 to 10. V8 needs about 20 s to compile a node's code, so warm is 25 to 30. */
const STEP_SECONDS = [5, 5, 15, 5];
const PHASES = { cold: 1, warm: 3 };
/** The last round of this load goes on with these numbers of callers, for the plot. */
const CURVE = { name: "put-256", callers: [1, 4, 16, 64, 256, 1_024], seconds: 2 };

/** The results of each round, by load and system. */
type Runs = Map<string, Map<string, StepResult[][]>>;

export async function comparePeers(options: PeersOptions): Promise<object> {
  const { against, peers = against === undefined ? PEERS : [], plot } = options;
  const only = options.only.flatMap((name) => (name === "library" ? Object.keys(LIBRARY_CASES) : name));
  const names = Object.keys({ ...CASES, ...TAIL_CASES, ...LOCK_CASES, ...LIBRARY_CASES });
  const unknown = only.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the loads are ${names.join(", ")}`);
  const unknownPeer = peers.find((name) => !PEERS.includes(name));
  if (unknownPeer !== undefined) throw new Error(`--peers ${unknownPeer}: the peers are ${PEERS.join(", ")}`);
  const choose = (cases: object): string[] =>
    Object.keys(cases).filter((name) => only.length === 0 || only.includes(name));
  const folder = mkdtempSync(join(resolve(options.folder), "quorate-test-peers-"));
  const inFolder = { ...options, peers, folder };
  try {
    const rows: object[] = [];
    if (plot !== undefined || choose({ ...CASES, ...TAIL_CASES }).length > 0) {
      const finders = { bare: () => bare, etcd: () => findEtcd(folder), Postgres: findPostgres };
      const systems = findSystems(inFolder, finders);
      const etcd = systems.get("etcd");
      if (etcd !== undefined) systems.set("face", faceOf(THIS_CHECKOUT, etcd)).set("bare gRPC", bareGrpcOf(etcd));
      const runs = await runAll(systems, inFolder);
      if (plot !== undefined) {
        const ofCurve = [...(runs.get(CURVE.name) ?? [])];
        const curves = ofCurve.map(([system, rounds]) => [system, rounds.at(-1)!.slice(STEP_SECONDS.length)] as const);
        writeFileSync(plot, plotOf(new Map(curves)));
      }
      rows.push(...rowsOf(runs));
      for (const name of choose(TAIL_CASES)) rows.push(...(await compareTails(name, systems, inFolder)));
    }
    for (const name of choose(LOCK_CASES))
      rows.push(...(await compareLocks(name, findLockSystems(name, inFolder), inFolder)));
    for (const name of choose(LIBRARY_CASES)) rows.push(...(await compareLibraries(name, options.library, inFolder)));
    return { rounds: options.rounds, rows };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns Quorate and those of the chosen peers that can run. A finder returns the reason if its peer cannot. */
function findSystems(
  { against, peers }: { readonly against: string | undefined; readonly peers: readonly string[] },
  finders: Readonly<Record<string, () => System | string>>,
): Map<string, System> {
  const systems = new Map([["Quorate", quorateOf(THIS_CHECKOUT)]]);
  if (against !== undefined) systems.set("other", quorateOf(resolve(against)));
  for (const [name, find] of Object.entries(finders).filter(([each]) => peers.includes(each))) {
    const system = find();
    if (typeof system === "string") process.stderr.write(`${name} is left out, because ${system}\n`);
    else systems.set(name, system);
  }
  return systems;
}

function findLockSystems(name: string, options: Parameters<typeof findSystems>[0]): Map<string, System> {
  if (LOCK_CASES[name]!.isOverHttp !== true)
    return findSystems(options, { Redlock: () => findLockPeer("Redlock"), etcd: () => findLockPeer("etcd") });
  const systems = findSystems(options, { etcd: () => findLockPeer("etcd", true) });
  const etcd = systems.get("etcd");
  return etcd === undefined ? systems : systems.set("etcd txn", { ...etcd, lockClient: "etcd txn" });
}

async function runAll(systems: ReadonlyMap<string, System>, options: PeersOptions): Promise<Runs> {
  const { rounds, only, keys, valueBytes, plot } = options;
  const isChosen = (name: string): boolean =>
    only.length === 0 || only.includes(name) || (plot !== undefined && name === CURVE.name);
  const runs: Runs = new Map();
  for (let round = 1; round <= rounds; round++) {
    for (const [name, { callers, peers, isColdOnly = false, subject = "Quorate", ...load }] of Object.entries(CASES)) {
      if (!isChosen(name) || !systems.has(subject)) continue;
      const hasCurve = plot !== undefined && name === CURVE.name && round === rounds;
      const curve = hasCurve ? CURVE.callers.map((each) => ({ callers: each, seconds: CURVE.seconds })) : [];
      const bySystem = runs.getOrInsertComputed(name, () => new Map());
      for (const [systemName, system] of systems) {
        if (![subject, "other", ...peers].includes(systemName)) continue;
        const steps = [...stepsOf(system, callers, isColdOnly), ...curve];
        const results = await measure(system, { ...load, keys, valueBytes, steps }, options.folder);
        bySystem.getOrInsert(systemName, []).push(results);
        process.stderr.write(
          `round ${round}, ${name}, ${systemName}: ${results.map(({ opsPerSecond }) => Math.round(opsPerSecond)).join(" ")}\n`,
        );
      }
    }
  }
  return runs;
}

function stepsOf(system: System, callers: Case["callers"], isColdOnly: boolean): Load["steps"] {
  if (callers === "best") return planSearch(system);
  return STEP_SECONDS.slice(0, isColdOnly ? PHASES.cold + 1 : undefined).map((seconds) => ({ callers, seconds }));
}

/** Returns the phases of a load, each with the function that finds it in the results of one run. */
function phasesOf({ callers, isColdOnly }: Case): Record<string, (results: StepResult[]) => StepResult> {
  if (callers === "best") return { best: findBest };
  const cold = (results: StepResult[]): StepResult => results[PHASES.cold]!;
  return isColdOnly === true ? { cold } : { cold, warm: (results) => results[PHASES.warm]! };
}

/** Returns the medians over all rounds. A ratio is Quorate's figure divided by the other one. */
function rowsOf(runs: Runs): object[] {
  return [...runs].flatMap(([load, bySystem]) =>
    Object.entries(phasesOf(CASES[load]!)).map(([phase, find]) => {
      const own = bySystem.get(CASES[load]!.subject ?? "Quorate")!;
      const median = (rounds: StepResult[][], field: keyof StepResult): number =>
        rounds.map((results) => find(results)[field]).sort((one, other) => one - other)[rounds.length >> 1]!;
      const others = [...bySystem].filter(([, rounds]) => rounds !== own);
      const baseline = runs.get(BASELINES[load] ?? "")?.get("Quorate");
      if (baseline !== undefined) others.push([BASELINES[load]!, baseline]);
      const ratios = (field: keyof StepResult): object =>
        Object.fromEntries(others.map(([name, rounds]) => [name, rounded(median(own, field) / median(rounds, field))]));
      const fields = ["callers", "opsPerSecond", "p50Ms", "p99Ms", "cpuMicrosPerOp"] as const;
      const figures = Object.fromEntries(fields.map((field) => [field, rounded(median(own, field))]));
      return { load, phase, ...figures, rateRatios: ratios("opsPerSecond"), cpuRatios: ratios("cpuMicrosPerOp") };
    }),
  );
}
