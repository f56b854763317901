import type { Verdict } from "@quorate/check";
import { Coverage, uncoveredEvents } from "../facts/coverage.ts";
import { scheduleOf } from "../faults/schedule.ts";
import type { Violation } from "../facts/catalogue.ts";
import type { ShrinkBudget } from "../shrink/attempts.ts";
import { type RecordedFailure, recordFailure } from "../report/record-failure.ts";
import type { FailingCase } from "../shrink/shrink.ts";
import type { ConfigOptions } from "../facts/config.ts";
import { type RunResult, runOnce } from "../run/run.ts";
import { Steering } from "./steering.ts";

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
export interface CampaignOptions extends ConfigOptions {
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
  /** Called with each failure after it was shrunk. */
  readonly failed: (recorded: RecordedFailure) => void;
}

/** The result of a campaign. The command line prints it as its last line with `--json`. */
export interface CampaignResult {
  readonly runs: number;
  readonly simulatedSeconds: number;
  readonly wallSeconds: number;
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
  /** Events that a campaign of this length must cover but did not. Empty if none is missing. */
  readonly missed: readonly string[];
}

/** The options of a campaign that only the simulator's own commands set. */
export interface DefaultCampaignOptions extends Omit<CampaignOptions, "failed"> {
  /** By default, failures are neither shrunk nor traced. */
  readonly failed?: CampaignOptions["failed"];
  /** Whether every 25th run is repeated. The default is true. */
  readonly repeatsRuns?: boolean;
  /** By default, only the runs of this call steer. */
  readonly steering?: Steering;
}

/** Simulates seed after seed until a limit of the options is reached, and shrinks each failure. */
export function runCampaign(options: CampaignOptions): Promise<CampaignResult> {
  return runDefaultCampaign(options);
}

export async function runDefaultCampaign(options: DefaultCampaignOptions): Promise<CampaignResult> {
  const { steering = new Steering(), failed } = options;
  let last: FailingCase | null = null;
  const result = await runSeeds(
    options,
    async (seed) => {
      if (last?.seed === seed) return runOnce(last.config, seed, last.schedule);
      const course = await steering.courseOf(seed - options.seed, seed, options);
      const { config } = course;
      const schedule = scheduleOf(seed, config.kinds, config.seconds, config.gapMs, config.faultsFromMs);
      last = { config, seed, schedule };
      const run = await runOnce(config, seed, schedule);
      steering.report(seed - options.seed, course, run.coverage);
      return run;
    },
    async (seed, { violation }) => {
      options.violationFound?.(violation!, seed - options.seed);
      if (failed !== undefined) failed(await recordFailure(last!, violation!, budgetOf(options.shrink)));
    },
  );
  const coverage = { ...new Coverage().all(), ...result.coverage };
  const missed = uncoveredEvents(new Map(Object.entries(coverage)), result.simulatedSeconds, options);
  return { ...result, coverage, missed };
}

/** What a campaign needs to know about a run. */
type CountedRun = Omit<RunResult, "violation" | "calls"> & { readonly violation: object | null };

/** Runs seed after seed until a limit of the options is reached, and sums up the results. Leaves `missed` empty. */
export async function runSeeds<Result extends CountedRun>(
  options: Omit<DefaultCampaignOptions, "failed" | "violationFound">,
  run: (seed: number) => Promise<Result>,
  handleFailure: (seed: number, result: Result) => Promise<void>,
): Promise<CampaignResult> {
  const coverage = new Map<string, number>();
  const beganMs = performance.now();
  const searched: Record<Verdict, number> = { linearizable: 0, "not-linearizable": 0, unknown: 0 };
  let runs = 0;
  let simulatedMs = 0;
  let events = 0;
  let operations = 0;
  let violations = 0;
  let repeatedRuns = 0;
  let divergedRuns = 0;
  const { cpuMsMax = Infinity, failuresMax = Infinity, share = { index: 0, shareCount: 1 } } = options;
  let index = share.index;
  while (
    index < options.seeds &&
    violations < failuresMax &&
    performance.now() - beganMs < options.forMs &&
    cpuMs() < cpuMsMax
  ) {
    const seed = options.seed + index;
    const result = await run(seed);
    if (index % REPEAT_EVERY === 0 && options.repeatsRuns !== false) {
      repeatedRuns += 1;
      if ((await run(seed)).hash !== result.hash) divergedRuns += 1;
    }
    if (result.searchVerdict !== null) searched[result.searchVerdict] += 1;
    runs += 1;
    // A sum of whole numbers has no rounding errors. So the total does not depend on the number of
    // processes that share the runs.
    simulatedMs += Math.round(result.simulatedMs);
    events += result.events;
    operations += result.operations;
    for (const [name, count] of Object.entries(result.coverage)) coverage.set(name, (coverage.get(name) ?? 0) + count);
    if (result.violation !== null) {
      violations += 1;
      await handleFailure(seed, result);
    }
    index += share.shareCount;
    options.progress(runs, simulatedMs / 1000, violations);
  }
  const simulatedSeconds = simulatedMs / 1000;
  return {
    runs,
    simulatedSeconds,
    wallSeconds: Math.round(performance.now() - beganMs) / 1000,
    events,
    operations,
    violations,
    repeatedRuns,
    divergedRuns,
    searched,
    coverage: Object.fromEntries(coverage),
    missed: [],
  };
}

export function budgetOf(shrink: CampaignShrink): ShrinkBudget {
  const { runsMax, cpuMsMax = Infinity, simplify = true, progress = () => undefined } = shrink;
  const beganMs = cpuMs();
  return { runsMax, simplify, progress, isOver: () => cpuMs() - beganMs >= cpuMsMax };
}

/** CPU time that this process has used, in milliseconds. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
