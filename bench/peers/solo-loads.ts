/** The loads for which each system runs alone: pgbench cannot take turns of half a second, and a server at rest needs none. */
import { THIS_CHECKOUT } from "../checkout.ts";
import { median } from "../median.ts";
import { rounded } from "../rounded.ts";
import { findBest, planSearch } from "./best-rate.ts";
import { type Comparison, findSystems, type ServerCase, sizesOf } from "./comparison.ts";
import { measure, type StepResult } from "./server-run.ts";
import { quorateOf, type Step, type System } from "./systems.ts";

interface SoloCase extends ServerCase {
  stepsOf(system: System): readonly Step[];
  /** Each finds the result of a phase among those of the steps. */
  readonly phases: Readonly<Record<string, (results: readonly StepResult[]) => StepResult>>;
  /** The first is divided by that of each other side. */
  readonly fields: readonly [keyof StepResult, ...(keyof StepResult)[]];
  /** Another load, with which Quorate takes part a second time. */
  readonly baseline?: string;
}

export const SOLO_ROUNDS = 3;

/** Each system gets the number of callers with which it is fastest. */
const BEST = {
  connections: 8,
  rivals: ["Postgres"],
  stepsOf: planSearch,
  phases: { best: findBest },
  fields: ["opsPerSecond", "callers", "p50Ms", "p99Ms", "cpuMicrosPerOp"],
} as const;

export const SOLO_CASES: Readonly<Record<string, SoloCase>> = {
  change: { ...BEST, operation: "change" },
  transfer: { ...BEST, operation: "transfer" },
  "transfer-2-groups": { ...BEST, operation: "transfer", groups: 2, rivals: [], baseline: "transfer" },
  "transfer-1": {
    ...BEST,
    operation: "transfer",
    connections: 1,
    stepsOf: () => [5, 5, 15, 5].map((seconds) => ({ callers: 1, seconds })),
    phases: { cold: (results) => results[1]!, warm: (results) => results[3]! },
  },
  insert: { ...BEST, operation: "insert", tenants: 64 },
  update: { ...BEST, operation: "update", tenants: 64 },
  rest: {
    operation: "lock",
    connections: 1,
    rivals: ["Redlock", "etcd3"],
    // The client takes one lock, and stays connected.
    stepsOf: () => [
      { callers: 1, seconds: 1, pauseMs: 1_000 },
      { callers: 0, seconds: 9 },
      { callers: 0, seconds: 15 },
    ],
    phases: { idle: (results) => results[2]! },
    fields: ["serverCpuPercent", "residentMiB"],
  },
};

/** Returns a row for each phase and side, with the medians over all rounds, and Quorate's ratios to the others. */
export async function compareSolo(name: string, comparison: Comparison): Promise<{ rows: object[]; ratios: object[] }> {
  const load = SOLO_CASES[name]!;
  const { phases, fields, baseline } = load;
  const [compared] = fields;
  const sides = [...findSystems(load, comparison)].map(([side, system]) => ({ side, system, load }));
  if (baseline !== undefined)
    sides.push({ side: baseline, system: quorateOf(THIS_CHECKOUT), load: SOLO_CASES[baseline]! });
  const runs = new Map<string, StepResult[][]>();
  for (let round = 1; round <= (comparison.rounds ?? SOLO_ROUNDS); round++) {
    for (const { side, system, load: own } of sides) {
      const results = await measure(system, { ...own, ...sizesOf(comparison) }, own.stepsOf(system), comparison.folder);
      runs.getOrInsert(side, []).push(results);
      process.stderr.write(
        `round ${round}, ${name}, ${side}: ${results.map((each) => rounded(each[compared])).join(" ")}\n`,
      );
    }
  }
  const [rows, ratios]: [object[], object[]] = [[], []];
  for (const [phase, find] of Object.entries(phases)) {
    const medianOf = (side: string, field: keyof StepResult): number =>
      median(runs.get(side)!.map((results) => find(results)[field]));
    for (const side of runs.keys()) {
      const figures = fields.map((field) => [field, rounded(medianOf(side, field))]);
      rows.push({ load: name, phase, side, ...Object.fromEntries(figures) });
      const ratio = rounded(medianOf("Quorate", compared) / medianOf(side, compared));
      if (side !== "Quorate") ratios.push({ load: name, phase, sides: `Quorate / ${side}`, [compared]: ratio });
    }
  }
  return { rows, ratios };
}
