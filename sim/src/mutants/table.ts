import { FAULT_KINDS } from "../facts/fault.ts";
import { type InvariantId, INVARIANTS } from "../facts/catalogue.ts";
import type { Kill } from "./child.ts";
import { checksumOf, HUNT_SECONDS, type HuntResult } from "./hunt.ts";
import { type Mutant, rowOf } from "./mutant.ts";
import { MUTANTS } from "./patches/index.ts";
import type { Results } from "./results.ts";

/** Number of rows in the kill table. */
export const ROWS: number = new Set(MUTANTS.map(({ id }) => rowOf(id))).size;

/** The summary that the command prints as its last line. */
export interface Summary {
  /** Number of rows whose mutants were all killed. */
  readonly killed: number;
  /** Number of selected rows. */
  readonly total: number;
  /** Mutants that were not killed, and rows without any mutant. */
  readonly survivors: readonly string[];
}

/** Returns the results by mutant id. Leaves out results for patches that have changed since. */
function resultsOf(mutants: readonly Mutant[], results: Results): Map<string, HuntResult> {
  const current = new Map(mutants.map((mutant) => [mutant.id, checksumOf(mutant)]));
  const currentResults = results.mutants.filter(({ id, patches }) => current.get(id) === patches);
  return new Map(currentResults.map((result) => [result.id, result]));
}

/** Returns the ids of mutants that have no result for their current patches. */
export function missingOf(mutants: readonly Mutant[], results: Results): readonly string[] {
  const currentResults = resultsOf(mutants, results);
  return mutants.map(({ id }) => id).filter((id) => !currentResults.has(id));
}

const ALL_ROWS = [...new Set(MUTANTS.map(({ id }) => rowOf(id)))];

/** Summarizes how many of `rows` were killed. The default is all rows of the table. */
export function summaryOf(mutants: readonly Mutant[], results: Results, rows: readonly number[] = ALL_ROWS): Summary {
  const currentResults = resultsOf(mutants, results);
  const survivors: string[] = [];
  let killed = 0;
  for (const row of rows) {
    const ofRow = mutants.filter(({ id }) => rowOf(id) === row).map(({ id }) => id);
    const survivingMutants = ofRow.filter((id) => (currentResults.get(id)?.kill ?? null) === null);
    if (ofRow.length === 0) survivors.push(String(row));
    else if (survivingMutants.length === 0) killed += 1;
    survivors.push(...survivingMutants);
  }
  return { killed, total: rows.length, survivors };
}

function medianOf(values: readonly number[]): number {
  const sorted = [...values].sort((one, other) => one - other);
  return sorted[Math.floor(sorted.length / 2)] ?? NaN;
}

function describeControl(mutant: Mutant, { kill, control }: HuntResult): string {
  if (kill === null) return "–";
  if (control === null) return mutant.revealedBy === "contention" ? "needs contention; not run" : "not run";
  const { violation, seeds, complete } = control;
  const isWithoutAny = control.without.length === FAULT_KINDS.length;
  const without = isWithoutAny ? "without any fault" : `without ${control.without.join(", ")}`;
  const survival = `survives ${seeds} runs ${without}${complete ? "" : " (stopped by the time limit)"}`;
  if (mutant.revealedBy !== "contention") {
    return violation === null ? survival : `**${violation.invariant} in run ${seeds} ${without}**`;
  }
  return violation === null
    ? `needs contention, which any fault can cause: ${survival}`
    : `needs only contention between clients: ${violation.invariant} in run ${seeds} ${without}`;
}

function describeFaultCounts({ faultsBefore, faults, kinds, minimal, isSmall }: Kill): string {
  if (!isSmall) return "not shrunk";
  const remainingKinds = faults.length === 0 ? "" : `: ${kinds.join(", ")}`;
  return `${faultsBefore} → ${faults.length}${remainingKinds}${minimal ? "" : " (not minimal)"}`;
}

function lineOf(mutant: Mutant, result: HuntResult | undefined): string {
  const what = mutant.originalBug === undefined ? mutant.what : `${mutant.what} *(stands for ${mutant.originalBug})*`;
  if (result === undefined) return `| ${mutant.id} | ${what} | not hunted | | | | |`;
  const { kill } = result;
  if (kill === null)
    return `| ${mutant.id} | ${what} | **survived ${result.runs}** | ${result.cpuSeconds} | – | – | – |`;
  return `| ${mutant.id} | ${what} | ${kill.seeds} | ${kill.cpuSeconds} | ${kill.invariant} | ${describeFaultCounts(kill)} | ${describeControl(mutant, result)} |`;
}

function describeShrinking(kills: readonly Kill[]): string {
  const small = kills.filter(({ isSmall }) => isSmall);
  if (small.length === 0) return "No failure was shrunk.";
  const faultCounts = small.map(({ faults }) => faults.length);
  const minimal = small.filter((kill) => kill.minimal).length;
  const seconds = medianOf(small.map((kill) => kill.cpuSeconds + kill.shrinkCpuSeconds));
  return `${small.length} of the failures were shrunk, from a median of ${medianOf(small.map(({ faultsBefore }) => faultsBefore))} faults to ${medianOf(faultCounts)}, and to ${Math.max(...faultCounts)} at most. In ${minimal === small.length ? "all" : minimal} of
them, each remaining fault was shown to be necessary. Including this, the median kill takes ${seconds.toFixed(1)} s.`;
}

function describeUnmodifiedRuns({ clean }: Results): string {
  if (clean === null) return "The unmodified sources were not run.";
  if (clean.violation === null)
    return `The unmodified sources violated no invariant in ${clean.seeds} runs with the same seeds.`;
  return `**The unmodified sources violated ${clean.violation.invariant}** in run ${clean.seeds}: ${clean.violation.witness}`;
}

/**
 * Returns a sentence about the results that were found with other sources than the current ones, or
 * "" if there are none.
 */
function describeOutdatedResults(found: ReadonlyMap<string, HuntResult>, sources: string): string {
  const staleMutants = [...found.values()].filter((result) => result.sources !== sources).map(({ id }) => id);
  if (staleMutants.length === 0) return "";
  return staleMutants.length === found.size
    ? "The sources have changed since then."
    : `The sources have changed since the runs of ${staleMutants.join(", ")}.`;
}

/**
 * Creates the kill table in Markdown.
 *
 * @param sources - digest of the current sources.
 */
export function tableOf(mutants: readonly Mutant[], results: Results, sources: string): string {
  const currentResults = resultsOf(mutants, results);
  const { killed, survivors } = summaryOf(mutants, results);
  const kills = [...currentResults.values()].flatMap(({ kill }) => (kill === null ? [] : [kill]));
  const violatedInvariants = mutants.flatMap(({ id }) => {
    const invariant = currentResults.get(id)?.kill?.invariant;
    return invariant === undefined ? [] : [`- **${invariant}**: ${INVARIANTS[invariant as InvariantId]}`];
  });
  const medianKillSeconds = medianOf(kills.map(({ cpuSeconds }) => cpuSeconds));
  const longestKill = Math.max(0, ...kills.map(({ cpuSeconds }) => cpuSeconds));
  const survived = [...currentResults.values()].filter(({ kill }) => kill === null);
  const longestSurvivalSeconds = Math.max(0, ...survived.map(({ cpuSeconds }) => cpuSeconds));
  const survivorNote =
    survived.length === 0 ? "" : `Each surviving bug was hunted for at most ${longestSurvivalSeconds} s.`;
  return `# The kill table

This table shows which known bugs the simulator finds. Each row is a bug that similar systems have had. A patch
in \`sim/src/mutants/patches\` plants it into a copy of the production sources. Then the simulator runs its
usual campaign, as \`npm run sim\` does, one seed after the other. It has no test that was written for the bug. If a run violates an invariant,
the bug counts as killed.

**${killed} of ${ROWS} rows are killed**${survivors.length === 0 ? "" : `; not killed: ${survivors.join(", ")}`}. This took ${kills.length} of ${mutants.length} patches. The median kill
takes ${medianKillSeconds.toFixed(1)} s of one core, the longest ${longestKill.toFixed(0)} s. ${[survivorNote, describeUnmodifiedRuns(results), describeOutdatedResults(currentResults, sources)].filter((each) => each !== "").join(" ")}

${describeShrinking(kills)}

- **What is wrong**: text in brackets names a common bug that Quorate's design excludes. The row then tests the nearest possible one.
- **Runs**: seeds to the first violation, each ${(results.mutants[0]?.seconds ?? HUNT_SECONDS) || "2 to 30"} simulated seconds of load and faults, then healing.
- **CPU s**: seconds of one core until then. This does not include the shrinking of the failure.
- **Faults**: the number of faults in that run → the number after shrinking, when each remaining one is necessary, and their kinds.
- **Control**: the same campaign without the kinds of faults that reveal the bug. It has twice as many runs as the kill needed, and at least 50.
  The bug must survive it. Some bugs need only contention, for example between candidates. Many kinds of faults can cause
  that, and sometimes busy clients are enough. For those bugs, the control runs without any fault, and either result is fine.

| Row | What is wrong | Runs | CPU s | Invariant | Faults | Control |
| --- | --- | --- | --- | --- | --- | --- |
${mutants.map((mutant) => lineOf(mutant, currentResults.get(mutant.id))).join("\n")}

## Violated invariants

${[...new Set(violatedInvariants)].sort().join("\n")}
`;
}
