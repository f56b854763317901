/** Judges by the counts of a campaign whether its runs have done enough work, and have reached the rare conditions. */
import { showTable } from "@quorate/base/table";
import type { ConfigOptions } from "./facts/config.ts";
import { COVERAGE_EVENTS, MODELS, MOMENT_PREFIX, nameWork, type Work, WORK } from "../world/facts/coverage.ts";
import { RARE_MOMENTS, STEPS } from "../world/facts/steps.ts";
import { MOMENTS } from "./faults/aims.ts";
import { SCENARIOS } from "./scenarios/index.ts";
import { CALLS_UNDER_FAULTS_MIN } from "./scenarios/mix/load-quota.ts";
import { WORKLOADS } from "./scenarios/workloads/index.ts";

type Counts = Readonly<Record<string, number>>;

const SCENARIO_NAMES = SCENARIOS.map(({ name }) => name);
const PARTS = [MODELS, ...SCENARIO_NAMES, ...Object.keys(WORKLOADS)];
/** Faults may rightly stop all calls of a few runs, so the first runs of a workload owe only one call. */
const FREE_RUNS = 3;
/** Less than half of the usual mean. The lists must do more, because they judge serializability. */
const CALLS_PER_RUN_MIN = { lists: 80, others: 15 };
/** A campaign of this length must reach every condition: with scenarios, or of runs with models alone. */
const LONG_CAMPAIGN = { runs: 2000, simulatedSeconds: 5000 };

export interface JudgedOptions extends ConfigOptions {
  /** The numbers of the faults that may strike, from 1. By default, all may. */
  readonly onlyFaults?: readonly number[] | undefined;
}

function read(counts: Counts, work: Work, part: string): number {
  return counts[nameWork(work, part)] ?? 0;
}

function findPartsRun(counts: Counts): readonly string[] {
  return PARTS.filter((part) => read(counts, "runs", part) > 0);
}

/** Returns a table with a line for each scenario and workload that has run, and one for all workloads together. */
export function describeWork(counts: Counts, cpuSeconds: Counts): string {
  const parts = findPartsRun(counts);
  const workloads = parts.filter((part) => Object.hasOwn(WORKLOADS, part));
  const describe = (name: string, summed: readonly string[]): readonly (string | number)[] => {
    const sum = (valueOf: (part: string) => number): number => summed.reduce((all, part) => all + valueOf(part), 0);
    const seconds = sum((part) => cpuSeconds[part] ?? 0);
    const calls = sum((part) => read(counts, "calls under faults", part));
    // A run may have several workloads, so their runs do not add up.
    const work = WORK.map((each) =>
      each === "runs" && summed.length > 1 ? 0 : sum((part) => read(counts, each, part)),
    );
    return [
      `  ${name}`,
      ...work.map((count) => count || "-"),
      seconds.toFixed(1),
      calls > 0 ? (calls / seconds).toFixed(1) : "-",
    ];
  };
  const columns = [...WORK, "CPU s", "under faults per CPU s"];
  const rows = parts.map((part) => describe(part, [part]));
  if (workloads.length > 1) rows.push(describe("all workloads", workloads));
  return showTable([["", ...columns], ...rows], ["l", ...columns.map(() => "r" as const)]);
}

/** Returns the rare conditions that the scenarios and workloads which have run can reach, but never have. */
export function findUnreached(counts: Counts): readonly string[] {
  const parts = findPartsRun(counts);
  const wishes = [...SCENARIOS.map((each) => [each.name, each] as const), ...Object.entries(WORKLOADS)];
  const conditions = [
    ...(parts.includes(MODELS)
      ? [...COVERAGE_EVENTS, ...Object.keys(MOMENTS).map((name) => MOMENT_PREFIX + name)]
      : []),
    ...(parts.length === PARTS.length ? [...STEPS, ...RARE_MOMENTS].map((name) => MOMENT_PREFIX + name) : []),
    ...wishes.flatMap(([name, { events }]) => (parts.includes(name) ? events : [])),
  ];
  return [...new Set(conditions)].filter((name) => (counts[name] ?? 0) === 0);
}

/** Returns what a campaign of its length should have done, but has not. One with restricted runs owes nothing. */
export function findMissed(counts: Counts, length: typeof LONG_CAMPAIGN, options: JudgedOptions): readonly string[] {
  const { nodes, without, plant, aim, isPlain = false, onlyFaults } = options;
  if (nodes + without.length > 0 || plant !== "none" || (aim ?? onlyFaults) !== undefined || isPlain) return [];
  const parts = findPartsRun(counts);
  const measure = parts.join() === MODELS ? "simulatedSeconds" : "runs";
  return [
    ...parts.flatMap((part) => findShortfalls(counts, part)),
    ...(length[measure] >= LONG_CAMPAIGN[measure] ? findUnreached(counts) : []),
  ];
}

function findShortfalls(counts: Counts, part: string): readonly string[] {
  const runs = read(counts, "runs", part);
  const floors: Partial<Record<Work, number>> = SCENARIO_NAMES.includes(part)
    ? { faults: 1 }
    : {
        calls: CALLS_PER_RUN_MIN[part === "lists" ? part : "others"],
        "calls under faults": CALLS_UNDER_FAULTS_MIN,
      };
  return WORK.flatMap((work) => {
    const [count, floor] = [read(counts, work, part), floors[work] ?? 0];
    const min = Math.max(floor * (runs - FREE_RUNS), work === "calls" && floor > 0 ? 1 : 0);
    return count < min ? [`${part} has had ${count} ${work} in ${runs} runs, but needs ${min}`] : [];
  });
}
