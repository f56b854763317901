/**
 * Tries seeds, and keeps count of what their runs have shown. Its caller chooses the seeds, and decides when to stop:
 * `simulate` at the first failure, and a job of `quorate simulate` when its time is up.
 */
import { hasClusterFault, hasSchedule, planRun } from "../faults/plan.ts";
import { explainUnstruck } from "../faults/unstruck.ts";
import type { AnyOptions, ApplicationFault, ApplicationRun } from "../options.ts";
import { printToStderr } from "../platform/real-process.ts";
import type { RunOutcome } from "../run/run.ts";
import { CallTally } from "../story/call-tally.ts";
import { describeOtherReply } from "../story/statements/exchange.ts";
import { COUNTED_IF_USED, showEvent } from "../story/story.ts";
import { kindOf } from "./failure-kinds.ts";
import { shrinkAcrossSeeds } from "./fewer-kinds.ts";
import { addCounts, describeFailure, summarize, type WholeFailure, zeroCounts } from "./report.ts";
import { runSaved } from "./run-saved.ts";
import { listGains, SETUP_EVENTS, type ShrinkLimits } from "./shrink-budget.ts";

/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;
/** Each seed may find the same mistake at another index. */
const WARNINGS_MAX = 10;
/** `fc.pre` may skip this many runs at the start, and this many more for each run that it does not skip. */
const SKIPS_MAX = { atFirst: 20, perRun: 10 };

/** A run with a violation. */
export interface Finding {
  readonly outcome: RunOutcome;
  /** Its seed with all calls and faults. Null if it cannot be shrunk: it is a replay, or the violation needs several runs. */
  readonly run: ApplicationRun | null;
}

export class Search {
  /** Without those that `fc.pre` has skipped. */
  runs = 0;
  simulatedSeconds = 0;
  /** The work of the counted runs, in a unit that is the same on all machines. */
  events = 0;
  readonly #options: AnyOptions;
  readonly #counts: Record<string, number>;
  readonly #countsUnderClusterFaults: Record<string, number> = {};
  readonly #tally = new CallTally();
  readonly #struck = new Set<ApplicationFault>();
  readonly #warned = new Set<string>();
  #last: RunOutcome | null = null;

  constructor(options: AnyOptions) {
    this.#options = options;
    this.#counts = zeroCounts(options);
  }

  /** The runs under cluster faults count only the conditions that the other runs never met. */
  get counts(): Record<string, number> {
    const onlyThere = Object.entries(this.#countsUnderClusterFaults).filter(([name]) => !this.#counts[name]);
    return { ...this.#counts, ...Object.fromEntries(onlyThere) };
  }

  get skippedRuns(): number {
    return this.#counts[COUNTED_IF_USED.skippedRuns] ?? 0;
  }

  get skipsNearlyAll(): boolean {
    return this.skippedRuns >= SKIPS_MAX.atFirst + SKIPS_MAX.perRun * this.runs;
  }

  async trySeed(seed: number): Promise<Finding | null> {
    const run = { seed, faults: null, calls: null, aimed: null };
    const outcome = await runSaved(this.#options, run);
    this.count(outcome);
    if (outcome.isSkipped) return null;
    const finding = await this.#judge(run, outcome);
    if (finding !== null || this.runs % REPEAT_EVERY !== 1) return finding;
    return this.repeat(run, outcome);
  }

  /**
   * Most seeds have only aimed faults, because other faults would hide their harm. But the user's machines must also survive
   * power losses, failing disks and moves, and so must a program that lists them. So such a seed runs once more, with only
   * those faults.
   */
  async tryUnderClusterFaults(seed: number): Promise<Finding | null> {
    const { machines, app, faults, seconds } = this.#options;
    if ((machines ?? app ?? faults) === undefined || seconds === 0) return null;
    const unaimed = { seed, faults: null, calls: null, aimed: [] };
    const { mode, names, nodes } = planRun(unaimed, this.#options);
    if (hasSchedule(mode) || !hasClusterFault(names, nodes)) return null;
    const run = { ...unaimed, hasSchedule: true };
    const outcome = await runSaved(this.#options, run);
    if (outcome.isSkipped) return null;
    this.simulatedSeconds += outcome.simulatedMs / 1000;
    for (const name of outcome.struckNames) this.#struck.add(name);
    addCounts(this.#countsUnderClusterFaults, outcome.story.counts);
    return this.#judge(run, outcome);
  }

  /** Simulates a run without counting it. */
  async tryAgain(run: ApplicationRun): Promise<Finding | null> {
    return this.#judge(run, await runSaved(this.#options, run));
  }

  count(outcome: RunOutcome): void {
    this.#printWarnings(outcome);
    this.#last = outcome;
    this.events += SETUP_EVENTS + outcome.events;
    if (outcome.isSkipped) return addCounts(this.#counts, new Map([[COUNTED_IF_USED.skippedRuns, 1]]));
    this.runs += 1;
    this.simulatedSeconds += outcome.simulatedMs / 1000;
    for (const name of outcome.struckNames) this.#struck.add(name);
    addCounts(this.#counts, outcome.story.counts);
    this.#tally.add(outcome.story.tally);
  }

  /** Returns a finding if the repetition of a run differs from `first`. */
  async repeat(run: ApplicationRun, first: RunOutcome): Promise<Finding | null> {
    const witness = describeDifference(first, await runSaved(this.#options, run));
    return witness === null ? null : blame(first, "L1", witness);
  }

  /** Returns a finding if the runs so far have tested nothing. A script without random faults may expect only errors. */
  judgeAllRuns(): Finding | null {
    const { runs, skippedRuns } = this;
    if (this.skipsNearlyAll || (runs === 0 && skippedRuns > 0)) {
      const advice = "Draw values that meet the condition, or skip only the step that needs it";
      const witness = `fc.pre has skipped ${skippedRuns} of ${skippedRuns + runs} runs, so next to nothing was tested. ${advice}`;
      return blame(this.#last!, "U13", witness);
    }
    const witness = this.#options.faults?.length === 0 ? null : this.#tally.describeTotalMiss();
    return witness === null ? null : blame(this.#last!, "U13", witness);
  }

  /** @param namesUnstruck - false for a replay, which has only some faults. */
  summarize(namesUnstruck: boolean): string {
    const unstruck = namesUnstruck ? explainUnstruck(this.#options, this.#struck) : [];
    return summarize(this.runs, this.counts, this.#tally, this.#options.clients !== undefined, unstruck);
  }

  async #judge(run: ApplicationRun, first: RunOutcome): Promise<Finding | null> {
    const outcome = await judgeAgain(this.#options, run, first);
    return outcome.violation === null ? null : { outcome, run };
  }

  #printWarnings({ warnings }: RunOutcome): void {
    const { print = printToStderr } = this.#options;
    const warned = this.#warned;
    for (const warning of warnings) {
      if (!warned.has(warning) && warned.size < WARNINGS_MAX) print(`simulate: warning: ${warning}`);
      warned.add(warning);
    }
  }
}

/** Shrinks a finding, and writes its report. */
export async function explain(
  options: AnyOptions,
  { outcome, run }: Finding,
  limits?: ShrinkLimits,
): Promise<WholeFailure> {
  if (run === null) return describeFailure(options, outcome, []);
  const best = await shrinkAcrossSeeds(options, outcome, limits);
  return describeFailure(options, await withAllChecks(options, best), listGains(outcome, best));
}

/** Shrinking may have removed the earlier failures that a run passes over. */
async function withAllChecks(options: AnyOptions, failed: RunOutcome): Promise<RunOutcome> {
  const { passesOver, ...run } = failed.replay;
  if (passesOver === undefined) return failed;
  const checked = await runSaved(options, run);
  return checked.violation !== null && kindOf(checked, options) === kindOf(failed, options) ? checked : failed;
}

/**
 * Repeats a run whose invariants could not judge it: without compaction if that fault has made one skip, and with more
 * patience if one has failed while an entry was still at its top level. That entry may be slow, and not endless.
 */
async function judgeAgain(options: AnyOptions, run: ApplicationRun, outcome: RunOutcome): Promise<RunOutcome> {
  if (outcome.violation !== null && outcome.hasUnfinishedEntry) {
    const patientRun = { ...run, awaitsEntries: true };
    const patient = await runSaved(options, patientRun);
    return patient.hasUnfinishedEntry ? outcome : judgeAgain(options, patientRun, patient);
  }
  const skipped = outcome.story.counts.get(COUNTED_IF_USED.invariantsSkipped) ?? 0;
  if (outcome.violation !== null || skipped === 0) return outcome;
  return runSaved(options, { ...run, keepsHistory: true });
}

/** The story of that one run does not explain such a violation. */
function blame(outcome: RunOutcome, invariant: "L1" | "U13", witness: string): Finding {
  const story = { ...outcome.story, events: [] };
  return { outcome: { ...outcome, story, violation: { invariant, witness, atMs: 0 } }, run: null };
}

function describeDifference(first: RunOutcome, second: RunOutcome): string | null {
  const [before, after] = [first, second].map(({ story }) => story.events.map(showEvent)) as [string[], string[]];
  const index = before.findIndex((line, place) => line !== after[place]);
  if (index < 0 && first.hash === second.hash && second.violation?.invariant === first.violation?.invariant)
    return null;
  const difference = index < 0 ? "" : `\n  first: ${before[index]}\n  then:  ${after[index] ?? "nothing"}`;
  const reply = describeOtherReply(first.story.exchanges, second.story.exchanges);
  const why =
    reply === null
      ? `Reset all variables in begin, and import quorate/sim before any library that stores Date.now or Math.random. A Date constructor that was stored outside of the run reads the real clock.${difference}`
      : `The database gave another reply to ${reply}`;
  return `the same seed gave two different runs. ${why}`;
}
