/** The search of `simulate` and `findFailure`, which ends at the first failure. */
import type { Repro } from "../../search/repro.ts";
import { findDatabases } from "../databases/database.ts";
import type { AnyOptions, ApplicationResult, ApplicationRun } from "../options.ts";
import { cpuSeconds, printToStderr } from "../platform/real-process.ts";
import { repeatSavedRun } from "./replay.ts";
import { withHiddenTrace, withStatesAsD5 } from "./report.ts";
import { explain, type Finding, Search } from "./search.ts";

const SEEDS = 20;
/**
 * Without nodes, runs are far cheaper, and bugs need rarer coincidences. So the default search goes on for this many events,
 * which take 30 to 60 CPU seconds. A limit in seconds would give each machine another result.
 */
const EVENTS_WITHOUT_NODES = 2_500_000;
/** A statement may cost a server any amount of work. So with a database, CPU time bounds both phases of the default search. */
const SECONDS_WITH_DATABASE = { seeds: 45, clusterFaults: 15 };

/** Repeats the option `replay`, or searches for a failure. Prints the summary if there is none. */
export async function simulateApplication(options: AnyOptions): Promise<ApplicationResult> {
  const { replay, print = printToStderr } = options;
  const search = new Search(options);
  const replayed = replay === undefined ? null : await replayApplication(options, search, replay);
  const { finding } = replayed ?? { finding: await searchSeeds(options, search) };
  const failure = finding && withHiddenTrace(withStatesAsD5(await explain(options, finding)));
  if (failure === null) print(search.summarize(replayed === null));
  return { runs: search.runs, simulatedSeconds: search.simulatedSeconds, counts: search.counts, failure };
}

/** Returns null if the replay has shown nothing, so that a search must take its place. */
async function replayApplication(
  options: AnyOptions,
  search: Search,
  saved: ApplicationRun | Repro,
): Promise<{ readonly finding: Finding | null } | null> {
  const repeated = await repeatSavedRun(options, saved);
  if (repeated === null) return null;
  const { run, outcome } = repeated;
  search.count(outcome);
  if (outcome.violation !== null) return { finding: { outcome, run: null } };
  return { finding: search.judgeAllRuns() ?? (await search.repeat(run, outcome)) };
}

async function searchSeeds(options: AnyOptions, search: Search): Promise<Finding | null> {
  const { seed: firstSeed = 1, seeds = SEEDS } = options;
  const eventsMin = options.nodes === 0 && options.seeds === undefined ? EVENTS_WITHOUT_NODES : 0;
  let endSeconds = findEndSeconds(options, "seeds");
  let nextSeed = firstSeed;
  while (search.runs < seeds || search.events < eventsMin) {
    const finding = await search.trySeed(nextSeed++);
    const isTimeUp = cpuSeconds() >= endSeconds;
    const isDue = search.runs === seeds || search.skipsNearlyAll || isTimeUp;
    const failed = finding ?? (isDue ? search.judgeAllRuns() : null);
    if (failed !== null) return failed;
    if (isTimeUp) break;
  }
  endSeconds = findEndSeconds(options, "clusterFaults");
  for (let seed = firstSeed; seed < nextSeed && cpuSeconds() < endSeconds; seed++) {
    const finding = await search.tryUnderClusterFaults(seed);
    if (finding !== null) return finding;
  }
  return null;
}

/** Returns the CPU time at which a phase that begins now starts no further run. */
function findEndSeconds(options: AnyOptions, phase: keyof typeof SECONDS_WITH_DATABASE): number {
  const isTimed = options.seeds === undefined && findDatabases(options).size > 0;
  return isTimed ? cpuSeconds() + SECONDS_WITH_DATABASE[phase] : Infinity;
}
