import type { Repro } from "../../search/repro.ts";
import { findDatabases } from "../databases/database.ts";
import { hasClusterFault, hasSchedule, planRun } from "../faults/plan.ts";
import { explainUnstruck } from "../faults/unstruck.ts";
import { describeOtherReply } from "../story/statements/exchange.ts";
import { CallTally } from "../story/call-tally.ts";
import type { AnyOptions, ApplicationFault, ApplicationResult, ApplicationRun } from "../options.ts";
import { cpuSeconds, printToStderr } from "../platform/real-process.ts";
import { repeatSavedRun } from "./replay.ts";
import {
  addCounts,
  describeFailure,
  summarize,
  type WholeFailure,
  withHiddenTrace,
  withStatesAsD5,
  zeroCounts,
} from "./report.ts";
import { runApplication, type RunOutcome } from "../run/run.ts";
import { shrinkAcrossSeeds } from "./fewer-kinds.ts";
import { runSaved } from "./run-saved.ts";
import { listGains, SETUP_EVENTS } from "./shrink-budget.ts";
import { COUNTED_IF_USED, showEvent } from "../story/story.ts";

const SEEDS = 20;
/**
 * Without nodes, runs are far cheaper, and bugs need rarer coincidences. So the default search goes on for this many events,
 * which take 30 to 60 CPU seconds. A limit in seconds would give each machine another result.
 */
const EVENTS_WITHOUT_NODES = 2_500_000;
/** A statement may cost a server any amount of work. So with a database, CPU time bounds both phases of the default search. */
const SECONDS_WITH_DATABASE = { seeds: 45, clusterFaults: 15 };
/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;
/** Each seed may find the same mistake at another index. */
const WARNINGS_MAX = 10;
/** Stands for all warnings about files, among those that were printed. */
const ANY_FILE = "file";

interface WholeResult extends ApplicationResult {
  readonly failure: WholeFailure | null;
  readonly tally: CallTally;
  /** Why listed faults have not struck in a search without a failure. */
  readonly unstruck?: readonly string[];
}

/** Repeats the option `replay`, or searches for a failure. Prints the summary if there is none. */
export async function simulateApplication(options: AnyOptions): Promise<ApplicationResult> {
  const { replay, print = printToStderr } = options;
  const replayed = replay === undefined ? null : await replayApplication(options, replay);
  const { tally, unstruck, failure, ...result } = replayed ?? (await searchApplication(options));
  if (failure === null) print(summarize(result.runs, result.counts, tally, options.clients !== undefined, unstruck));
  return { ...result, failure: failure && withHiddenTrace(withStatesAsD5(failure)) };
}

/** Returns null if the replay has shown nothing, so that a search must take its place. */
async function replayApplication(options: AnyOptions, saved: ApplicationRun | Repro): Promise<WholeResult | null> {
  const repeated = await repeatSavedRun(options, saved);
  if (repeated === null) return null;
  const { run, outcome } = repeated;
  const counts = zeroCounts(options);
  addCounts(counts, outcome.story.counts);
  printWarnings(options, outcome, new Set());
  const { tally } = outcome.story;
  const failed =
    outcome.violation === null
      ? (judgeTally(options, tally, outcome) ?? compareRuns(outcome, await runSaved(options, run)))
      : outcome;
  const failure = failed && (await describeFailure(options, failed, listGains(failed, failed)));
  return { runs: 1, simulatedSeconds: outcome.simulatedMs / 1000, counts, tally, failure };
}

async function searchApplication(options: AnyOptions): Promise<WholeResult> {
  const struck = new Set<ApplicationFault>();
  let result = await searchSeeds(options, struck);
  if (options.machines !== undefined || options.app !== undefined || options.faults !== undefined)
    result = await searchUnderClusterFaults(options, result, struck);
  return result.failure === null ? { ...result, unstruck: explainUnstruck(options, struck) } : result;
}

/** Returns the CPU time at which a phase that begins now starts no further run. */
function findEndSeconds(options: AnyOptions, phase: keyof typeof SECONDS_WITH_DATABASE): number {
  const isTimed = options.seeds === undefined && findDatabases(options).size > 0;
  return isTimed ? cpuSeconds() + SECONDS_WITH_DATABASE[phase] : Infinity;
}

/** Simulates one seed after the other, and shrinks the first failure. */
async function searchSeeds(options: AnyOptions, struck: Set<ApplicationFault>): Promise<WholeResult> {
  const { seed = 1, seeds = SEEDS } = options;
  let eventsLeft = options.nodes === 0 && options.seeds === undefined ? EVENTS_WITHOUT_NODES : 0;
  const result = { runs: 0, simulatedSeconds: 0, counts: zeroCounts(options), tally: new CallTally() };
  const warned = new Set<string>();
  const endSeconds = findEndSeconds(options, "seeds");
  while (result.runs < seeds || eventsLeft > 0) {
    const run = { seed: seed + result.runs, faults: null, calls: null, aimed: null };
    const outcome = await runApplication(options, run);
    printWarnings(options, outcome, warned);
    for (const name of outcome.struckNames) struck.add(name);
    result.runs += 1;
    eventsLeft -= SETUP_EVENTS + outcome.events;
    result.simulatedSeconds += outcome.simulatedMs / 1000;
    addCounts(result.counts, outcome.story.counts);
    result.tally.add(outcome.story.tally);
    const judged = await judgeAgain(options, run, outcome);
    if (judged.violation !== null) return { ...result, failure: await shrinkFailure(options, judged) };
    const differing =
      result.runs % REPEAT_EVERY === 1 ? compareRuns(outcome, await runApplication(options, run)) : null;
    const isTimeUp = cpuSeconds() >= endSeconds;
    const failed = differing ?? (result.runs === seeds || isTimeUp ? judgeTally(options, result.tally, outcome) : null);
    if (failed !== null) return { ...result, failure: await describeFailure(options, failed, []) };
    if (isTimeUp) break;
  }
  return { ...result, failure: null };
}

/**
 * Most seeds have only aimed faults, because other faults would hide their harm. But the user's machines must also survive
 * power losses, failing disks and moves, and so must a program that lists them. So these seeds run once more, with only
 * such faults. These runs count only the conditions that the first ones never met.
 */
async function searchUnderClusterFaults(
  options: AnyOptions,
  before: WholeResult,
  struck: Set<ApplicationFault>,
): Promise<WholeResult> {
  const { seed = 1, seconds } = options;
  if (before.failure !== null || seconds === 0) return before;
  const counts = { ...before.counts };
  let { simulatedSeconds } = before;
  const endSeconds = findEndSeconds(options, "clusterFaults");
  for (let index = 0; index < before.runs && cpuSeconds() < endSeconds; index++) {
    const run = { seed: seed + index, faults: null, calls: null, aimed: [] };
    const { mode, names, nodes } = planRun(run, options);
    if (hasSchedule(mode) || !hasClusterFault(names, nodes)) continue;
    const scheduled = { ...run, hasSchedule: true };
    const outcome = await judgeAgain(options, scheduled, await runApplication(options, scheduled));
    simulatedSeconds += outcome.simulatedMs / 1000;
    for (const name of outcome.struckNames) struck.add(name);
    addCounts(counts, new Map([...outcome.story.counts].filter(([name]) => (before.counts[name] ?? 0) === 0)));
    if (outcome.violation !== null)
      return { ...before, counts, simulatedSeconds, failure: await shrinkFailure(options, outcome) };
  }
  return { ...before, counts, simulatedSeconds };
}

/**
 * Repeats a run whose invariants could not judge it: without compaction if that fault has made one skip, and with more
 * patience if one has failed while an entry was still at its top level. That entry may be slow, and not endless.
 */
async function judgeAgain(options: AnyOptions, run: ApplicationRun, outcome: RunOutcome): Promise<RunOutcome> {
  if (outcome.violation !== null && outcome.hasUnfinishedEntry) {
    const patientRun = { ...run, awaitsEntries: true };
    const patient = await runApplication(options, patientRun);
    return patient.hasUnfinishedEntry ? outcome : judgeAgain(options, patientRun, patient);
  }
  const skipped = outcome.story.counts.get(COUNTED_IF_USED.invariantsSkipped) ?? 0;
  if (outcome.violation !== null || skipped === 0) return outcome;
  return runApplication(options, { ...run, keepsHistory: true });
}

async function shrinkFailure(options: AnyOptions, failed: RunOutcome): Promise<WholeFailure> {
  const best = await shrinkAcrossSeeds(options, failed);
  return describeFailure(options, best, listGains(failed, best));
}

function printWarnings(
  { print = printToStderr }: AnyOptions,
  { warnings, fileWarning }: RunOutcome,
  warned: Set<string>,
): void {
  // Each run may write to another file.
  if (fileWarning !== null && !warned.has(ANY_FILE)) {
    print(`simulate: warning: ${fileWarning}`);
    warned.add(ANY_FILE);
  }
  for (const warning of warnings) {
    if (!warned.has(warning) && warned.size < WARNINGS_MAX) print(`simulate: warning: ${warning}`);
    warned.add(warning);
  }
}

/** Returns `last` with a violation if nothing was tested. A script without random faults may expect only errors. */
function judgeTally({ faults }: AnyOptions, tally: CallTally, last: RunOutcome): RunOutcome | null {
  const witness = faults?.length === 0 ? null : tally.describeTotalMiss();
  if (witness === null) return null;
  return { ...last, story: { ...last.story, events: [] }, violation: { invariant: "U13", witness, atMs: 0 } };
}

/** Returns `first` with a violation if its repetition differs. */
function compareRuns(first: RunOutcome, second: RunOutcome): RunOutcome | null {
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
  const witness = `the same seed gave two different runs. ${why}`;
  return { ...first, story: { ...first.story, events: [] }, violation: { invariant: "L1", witness, atMs: 0 } };
}
