import type { Verdict } from "@quorate/check";
import { Coverage, MODELS, nameWork } from "../world/facts/coverage.ts";
import { keepFaults, scheduleOf } from "../faults/schedule.ts";
import type { Violation } from "../world/facts/catalogue.ts";
import type { ShrinkBudget } from "./shrink/attempts.ts";
import { type RecordedFailure, recordFailure } from "./report/record-failure.ts";
import type { FailingCase } from "./shrink/shrink.ts";
import type { Plan } from "./facts/config.ts";
import { runOnce } from "./run/run.ts";
import { caseOf, namedPlanOf, planOf } from "./scenarios/draw.ts";
import { type Course, Steering } from "./steering.ts";
import { findMissed, type JudgedOptions } from "./work.ts";

/** Every 25th run is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;

/** Limits for shrinking one failure, that is, for repeating its run with fewer faults. */
export interface CampaignShrink extends Pick<ShrinkBudget, "runsMax" | "simplify" | "progress"> {
  /** Limit on the CPU time for shrinking, in milliseconds. By default, there is no limit. */
  readonly cpuMsMax?: number;
}

/**
 * A part of a campaign: the run with the number `index`, counted from 0, and every `shareCount`-th
 * run after it.
 */
export interface Share {
  readonly index: number;
  readonly shareCount: number;
}

/** Options of {@link runCampaign}. */
export interface CampaignOptions extends JudgedOptions {
  /** The seed of the first run. Each run after it uses the next seed. */
  readonly seed: number;
  /** The number of seeds. With `Infinity`, the campaign runs until a time limit ends it. */
  readonly seeds: number;
  /** The share of these seeds that this process runs. The default is all. */
  readonly share?: Share;
  /** Wall time limit in milliseconds; `Infinity` for none. */
  readonly forMs: number;
  /** Limit on the CPU time of this process, in milliseconds. By default, there is no limit. */
  readonly cpuMsMax?: number;
  /** The campaign ends after this many failures. By default, there is no limit. */
  readonly failuresMax?: number;
  /** Limits for shrinking one failure. */
  readonly shrink: CampaignShrink;
  /** Called after each run, with the totals so far. */
  readonly progress: (runs: number, simulatedSeconds: number, violations: number) => void;
  /**
   * Called when a run violates an invariant, before that run is shrunk. `runs` is the number of
   * seeds before the failing one.
   */
  readonly violationFound?: (violation: Violation, runs: number) => void;
  /** Called with each failure after it was shrunk. By default, failures are neither shrunk nor traced. */
  readonly failed?: (recorded: RecordedFailure) => void;
  /** Whether every 25th run is repeated. The default is true. */
  readonly repeatsRuns?: boolean;
  /** By default, only the runs of this call steer. */
  readonly steering?: Steering;
  /** One of `SCENARIO_NAMES`, which every run then gets. */
  readonly scenario?: string | undefined;
  /** Returns whether to leave out a run, given its plan. That of a run with models is null. */
  readonly skips?: (plan: Plan | null) => boolean;
}

/** The result of a campaign. The command line prints it as its last line with `--json`. */
export interface CampaignResult {
  readonly runs: number;
  readonly simulatedSeconds: number;
  readonly wallSeconds: number;
  /**
   * The CPU time of the runs of each scenario, of each workload and with models, without repetitions and shrinking. The
   * workloads of a run get equal parts of its time.
   */
  readonly cpuSeconds: Readonly<Record<string, number>>;
  readonly events: number;
  readonly operations: number;
  readonly violations: number;
  /** Number of runs that were repeated. */
  readonly repeatedRuns: number;
  /** Number of repeated runs that were not deterministic: the two runs had different hashes. */
  readonly divergedRuns: number;
  /**
   * For some runs, the simulator searches for a linearizable order of the client calls. This is the
   * number of runs with each verdict of the search.
   */
  readonly searched: Readonly<Record<Verdict, number>>;
  readonly coverage: Readonly<Record<string, number>>;
  /** The work and the rare conditions that a campaign of this length owes. Empty if nothing is missing. */
  readonly missed: readonly string[];
}

/** Returns null for a run with models. */
function choosePlan(seed: number, options: CampaignOptions): Plan | null {
  const { scenario, seconds, calmSeconds, nodes, without, plant, aim, isPlain = false } = options;
  if (scenario !== undefined) return namedPlanOf(scenario, seed);
  const isFree = seconds + nodes + without.length === 0 && plant === "none" && !isPlain;
  return isFree && aim === undefined && calmSeconds === undefined ? planOf(seed) : null;
}

async function drawCase(
  seed: number,
  plan: Plan | null,
  steering: Steering,
  options: CampaignOptions,
): Promise<FailingCase & Course> {
  if (plan !== null) {
    const { config, schedule } = caseOf(seed, plan);
    const { onlyFaults } = options;
    return { seed, config, schedule: onlyFaults === undefined ? schedule : keepFaults(schedule, onlyFaults) };
  }
  const course = await steering.courseOf(seed - options.seed, seed, options);
  const { kinds, seconds, gapMs, faultsFromMs } = course.config;
  return { ...course, seed, schedule: scheduleOf(seed, kinds, seconds, gapMs, faultsFromMs) };
}

/**
 * Simulates seed after seed until a limit of the options is reached, and shrinks each failure. The seeds draw from all
 * scenarios too, unless an option sets the length, the nodes, the faults or the aim of the runs.
 */
export async function runCampaign(options: CampaignOptions): Promise<CampaignResult> {
  const { steering = new Steering() } = options;
  const coverage = new Map(Object.entries(new Coverage().all()));
  const add = (name: string, count: number): void => void coverage.set(name, (coverage.get(name) ?? 0) + count);
  const cpuSeconds: Record<string, number> = {};
  const beganMs = performance.now();
  const searched: Record<Verdict, number> = { linearizable: 0, "not-linearizable": 0, unknown: 0 };
  const totals = { runs: 0, events: 0, operations: 0, violations: 0, repeatedRuns: 0, divergedRuns: 0 };
  let simulatedMs = 0;
  const { cpuMsMax = Infinity, failuresMax = Infinity, share = { index: 0, shareCount: 1 } } = options;
  const isOver = (): boolean =>
    totals.violations >= failuresMax || performance.now() - beganMs >= options.forMs || cpuMs() >= cpuMsMax;
  for (let index = share.index; index < options.seeds && !isOver(); index += share.shareCount) {
    const plan = choosePlan(options.seed + index, options);
    if (options.skips?.(plan) === true) continue;
    const { seed, schedule, ...course } = await drawCase(options.seed + index, plan, steering, options);
    const { config } = course;
    const cpuMsBefore = cpuMs();
    const result = await runOnce(config, seed, schedule);
    addCpuTime(cpuSeconds, plan, (cpuMs() - cpuMsBefore) / 1000);
    steering.report(index, course, result.coverage);
    if (index % REPEAT_EVERY === 0 && options.repeatsRuns !== false) {
      totals.repeatedRuns += 1;
      if ((await runOnce(config, seed, schedule)).hash !== result.hash) totals.divergedRuns += 1;
    }
    if (result.searchVerdict !== null) searched[result.searchVerdict] += 1;
    totals.runs += 1;
    // A sum of whole numbers has no rounding errors. So the total does not depend on the number of
    // processes that share the runs.
    simulatedMs += Math.round(result.simulatedMs);
    totals.events += result.events;
    totals.operations += result.operations;
    for (const [name, count] of Object.entries(result.coverage)) add(name, count);
    for (const part of plan === null ? [MODELS] : [plan.scenario, ...plan.workloads]) add(nameWork("runs", part), 1);
    if (plan !== null) add(nameWork("faults", plan.scenario), result.faultLines!.size);
    if (result.violation !== null) {
      totals.violations += 1;
      options.violationFound?.(result.violation, index);
      options.failed?.(await recordFailure({ config, seed, schedule }, result.violation, budgetOf(options.shrink)));
    }
    options.progress(totals.runs, simulatedMs / 1000, totals.violations);
  }
  const { runs, ...counts } = totals;
  const length = { runs, simulatedSeconds: simulatedMs / 1000 };
  const wallSeconds = Math.round(performance.now() - beganMs) / 1000;
  const reached = Object.fromEntries(coverage);
  return {
    ...length,
    wallSeconds,
    cpuSeconds,
    ...counts,
    searched,
    coverage: reached,
    missed: findMissed(reached, length, options),
  };
}

function addCpuTime(totals: Record<string, number>, plan: Plan | null, seconds: number): void {
  const { scenario = MODELS, workloads = [] } = plan ?? {};
  totals[scenario] = (totals[scenario] ?? 0) + seconds;
  for (const name of workloads) totals[name] = (totals[name] ?? 0) + seconds / workloads.length;
}

function budgetOf(shrink: CampaignShrink): ShrinkBudget {
  const { runsMax, cpuMsMax = Infinity, simplify = true, progress = () => undefined } = shrink;
  const beganMs = cpuMs();
  return { runsMax, simplify, progress, isOver: () => cpuMs() - beganMs >= cpuMsMax };
}

/** CPU time that this process has used, in milliseconds. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
