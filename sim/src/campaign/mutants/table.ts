import { FAULT_KINDS } from "../../world/facts/fault.ts";
import type { Kill } from "./child.ts";
import { checksumOf, type HuntResult } from "./hunt.ts";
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

/** Creates the kill table in Markdown. */
export function tableOf(mutants: readonly Mutant[], results: Results): string {
  const currentResults = resultsOf(mutants, results);
  const { killed, survivors } = summaryOf(mutants, results);
  return `| Row | What is wrong | Runs | CPU s | Invariant | Faults | Control |
| --- | --- | --- | --- | --- | --- | --- |
${mutants.map((mutant) => lineOf(mutant, currentResults.get(mutant.id))).join("\n")}

${killed} of ${ROWS} rows are killed${survivors.length === 0 ? "" : `; not killed: ${survivors.join(", ")}`}.
`;
}
