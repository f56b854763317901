/** Runs Quorate, the bare program and etcd in turn, and compares them cold and warm. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { THIS_CHECKOUT } from "../checkout.ts";
import { plotOf } from "./plot.ts";
import { bare, faceOf, findEtcd, type Load, measure, quorateOf, type StepResult, type System } from "./systems.ts";

export interface PeersOptions {
  readonly folder: string;
  readonly rounds: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** Names of the loads to run; all if empty. */
  readonly only: readonly string[];
  /** Another built checkout of Quorate. It takes the place of etcd and the bare program. */
  readonly against: string | undefined;
  /** The SVG file that gets latency against throughput. */
  readonly plot: string | undefined;
}

interface Case extends Pick<Load, "operation" | "connections" | "groups"> {
  readonly callers: number;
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
  "face-get-256": { operation: "get", callers: 256, connections: 8, subject: "face", peers: ["etcd"] },
  "face-watch-1": { operation: "watch", callers: 1, connections: 1, subject: "face", peers: ["etcd"] },
  "call-1-group": { operation: "call", callers: 256, connections: 8, groups: 1, peers: [] },
  "call-64-groups": { operation: "call", callers: 256, connections: 8, groups: 64, peers: [] },
};
/** Loads that are compared with another load of Quorate. */
const BASELINES: Readonly<Record<string, string>> = { "call-1-group": "put-256", "call-64-groups": "call-1-group" };

/** Cold is seconds 5 to 10. V8 needs about 20 s to compile a node's code, so warm is 25 to 30. */
const STEP_SECONDS = [5, 5, 15, 5];
const PHASES = { cold: 1, warm: 3 };
/** The last round of this load goes on with these numbers of callers, for the plot. */
const CURVE = { name: "put-256", callers: [1, 4, 16, 64, 256, 1_024], seconds: 2 };

/** The results of each round, by load and system. */
type Runs = Map<string, Map<string, StepResult[][]>>;

export async function comparePeers(options: PeersOptions): Promise<object> {
  const unknown = options.only.find((name) => !Object.hasOwn(CASES, name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the loads are ${Object.keys(CASES).join(", ")}`);
  const folder = mkdtempSync(join(resolve(options.folder), "quorate-test-peers-"));
  try {
    const systems = new Map([["Quorate", quorateOf(THIS_CHECKOUT)]]);
    if (options.against === undefined) {
      systems.set("bare", bare);
      const etcd = findEtcd(folder);
      if (typeof etcd === "string") process.stderr.write(`etcd is left out, because ${etcd}\n`);
      else systems.set("etcd", etcd).set("face", faceOf(THIS_CHECKOUT, etcd));
    } else systems.set("other", quorateOf(resolve(options.against)));
    const runs = await runAll(systems, { ...options, folder });
    if (options.plot !== undefined) {
      const ofCurve = [...(runs.get(CURVE.name) ?? [])];
      const curves = ofCurve.map(([system, rounds]) => [system, rounds.at(-1)!.slice(STEP_SECONDS.length)] as const);
      writeFileSync(options.plot, plotOf(new Map(curves)));
    }
    return { rounds: options.rounds, rows: rowsOf(runs) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function runAll(systems: ReadonlyMap<string, System>, options: PeersOptions): Promise<Runs> {
  const { rounds, only, keys, valueBytes, plot } = options;
  const isChosen = (name: string): boolean =>
    only.length === 0 || only.includes(name) || (plot !== undefined && name === CURVE.name);
  const runs: Runs = new Map();
  for (let round = 1; round <= rounds; round++) {
    for (const [name, { callers, peers, isColdOnly, subject = "Quorate", ...load }] of Object.entries(CASES)) {
      if (!isChosen(name) || !systems.has(subject)) continue;
      const steps = STEP_SECONDS.slice(0, isColdOnly ? PHASES.cold + 1 : undefined).map((seconds) => ({
        callers,
        seconds,
      }));
      if (plot !== undefined && name === CURVE.name && round === rounds)
        steps.push(...CURVE.callers.map((each) => ({ callers: each, seconds: CURVE.seconds })));
      const bySystem = runs.get(name) ?? new Map<string, StepResult[][]>();
      runs.set(name, bySystem);
      for (const [systemName, system] of systems) {
        if (![subject, "other", ...peers].includes(systemName)) continue;
        const data = mkdtempSync(join(options.folder, "data-"));
        const results = await measure(system, { ...load, keys, valueBytes, steps }, data);
        rmSync(data, { recursive: true });
        bySystem.set(systemName, [...(bySystem.get(systemName) ?? []), results]);
        process.stderr.write(
          `round ${round}, ${name}, ${systemName}: ${results.map(({ opsPerSecond }) => Math.round(opsPerSecond)).join(" ")}\n`,
        );
      }
    }
  }
  return runs;
}

/** Returns the medians over all rounds. A ratio is Quorate's figure divided by the other one. */
function rowsOf(runs: Runs): object[] {
  return [...runs].flatMap(([load, bySystem]) =>
    Object.entries(PHASES).flatMap(([phase, step]) => {
      const own = bySystem.get(CASES[load]!.subject ?? "Quorate")!;
      if (step >= own[0]!.length) return [];
      const median = (rounds: StepResult[][], field: keyof StepResult): number =>
        rounds.map((results) => results[step]![field]).sort((one, other) => one - other)[rounds.length >> 1]!;
      const others = [...bySystem].filter(([, rounds]) => rounds !== own);
      const baseline = runs.get(BASELINES[load] ?? "")?.get("Quorate");
      if (baseline !== undefined) others.push([BASELINES[load]!, baseline]);
      const ratios = (field: keyof StepResult): object =>
        Object.fromEntries(others.map(([name, rounds]) => [name, rounded(median(own, field) / median(rounds, field))]));
      const fields = ["opsPerSecond", "p50Ms", "p99Ms", "cpuMicrosPerOp"] as const;
      const figures = Object.fromEntries(fields.map((field) => [field, rounded(median(own, field))]));
      return [{ load, phase, ...figures, rateRatios: ratios("opsPerSecond"), cpuRatios: ratios("cpuMicrosPerOp") }];
    }),
  );
}

function rounded(value: number): number {
  return Number(value.toPrecision(3));
}
