/**
 * `npm run sim:mutants -- --json` plants each bug of the kill table into a copy of the sources, and
 * simulates that copy until an invariant is violated.
 *
 * The last line of output is `{"killed":…,"total":…,"survivors":[…]}`. With `--only`, it counts
 * only the selected rows.
 *
 * Exit codes:
 * - 0: every mutant was killed, no control run had an unexpected violation, and the unmodified
 *   sources had no violation.
 * - 1: one of these conditions is not met, or a step failed with an error.
 * - 2: wrong usage.
 */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { FAULT_KINDS } from "../../world/facts/fault.ts";
import { hunt, HUNT_SECONDS, runUnmodified, type HuntOptions, type HuntResult, runControl } from "./hunt.ts";
import { type Mutant, rowOf } from "./mutant.ts";
import { MUTANTS } from "./patches/index.ts";
import { isAsExpected, nextStep, type Step, type PlanOptions } from "./plan.ts";
import { readResults, type Results, withResult, writeResults } from "./results.ts";
import { missingOf, summaryOf, tableOf } from "./table.ts";
import { Workers } from "./workers.ts";

const USAGE = `npm run sim:mutants -- [options]
  --only 7,12b,20-29  rows or single mutants to hunt, in this order (default: all); "clean": the unmodified sources;
                      "guarantees": the bugs that break one
  --seed S            seed of the first run (default 1)
  --seconds T         simulated seconds of load and faults in each run (default ${HUNT_SECONDS}; 0: drawn from the seed, as by npm run sim)
  --cpu-minutes M     maximum CPU time for finding one bug, in minutes (default 30)
  --shrink S          maximum CPU time for shrinking a failure, in seconds (default 120)
  --quick             skips shrinking and control runs
  --jobs N            number of mutants to work on at the same time (default 1)
  --resume FILE       saves each result to this file, and skips steps whose result it already has;
                      a survivor is hunted again if --cpu-minutes has grown
  --anew              ignores earlier results of the selected mutants
  --table FILE        writes the kill table of all results, with runs and CPU times; "-" prints it
  --json              prints results as JSON lines`;

/** The function that carries out each step of the work on a mutant. */
const STEPS: Readonly<
  Record<Step, (mutant: Mutant, result: HuntResult | undefined, options: HuntOptions) => Promise<HuntResult>>
> = {
  hunt: (mutant, _, options) => hunt(mutant, options),
  // A steered run depends on those before it.
  shrink: (mutant, _, options) => hunt(mutant, options),
  control: (mutant, result, options) => runControl(mutant, result!, options),
};

/** Wrong usage of the command line. The message is shown with the usage text. */
class UsageError extends Error {}

function parseNumber(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (text !== "" && value >= min && value <= max) return value;
  throw new UsageError(`--${name} must be a number from ${min} to ${max}, not "${text}"`);
}

/** Describes a result in one line. */
function describeResult({ id, runs, cpuSeconds, kill, control }: HuntResult): string {
  if (kill === null) return `${id} SURVIVED ${runs} runs, ${cpuSeconds} s of CPU`;
  if (control === null) {
    const small = `${kill.faultsBefore} faults, ${kill.faults.length} left after ${kill.shrinkRuns} runs and ${kill.shrinkCpuSeconds} s${kill.minimal ? "" : " (NOT MINIMAL)"}`;
    return `${id} killed by ${kill.invariant} in run ${kill.seeds}, ${kill.cpuSeconds} s of CPU; ${kill.isSmall ? small : "not made small"}`;
  }
  const without = control.without.length === FAULT_KINDS.length ? "any fault" : control.without.join(", ");
  const shownResult = control.violation === null ? "survives" : `breaks ${control.violation.invariant} in run`;
  return `${id} without ${without} ${shownResult} ${control.seeds}, ${control.cpuSeconds} s of CPU${control.complete || control.violation !== null ? "" : " (time was over)"}`;
}

/** The parsed command line. */
interface Settings {
  readonly options: HuntOptions;
  readonly planOptions: PlanOptions;
  readonly jobs: number;
  /** The values of `--only`; empty for all mutants. */
  readonly only: readonly string[];
  readonly selected: readonly Mutant[];
  /** The file that stores the results; empty if they are not stored. */
  readonly file: string;
  /** Whether the selected mutants are hunted again, even if the file has results for them. */
  readonly ignoresEarlierResults: boolean;
  /** The file for the kill table; empty if it is not written. */
  readonly table: string;
  readonly isJson: boolean;
}

/** Parses the command line. Returns null if it asks for the usage text. */
function parseSettings(): Settings | null {
  const { values } = parseArgs({
    options: {
      only: { type: "string", default: "" },
      seed: { type: "string", default: "1" },
      seconds: { type: "string", default: String(HUNT_SECONDS) },
      "cpu-minutes": { type: "string", default: "30" },
      shrink: { type: "string", default: "120" },
      jobs: { type: "string", default: "1" },
      resume: { type: "string", default: "" },
      table: { type: "string", default: "" },
      anew: { type: "boolean", default: false },
      quick: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const options: HuntOptions = {
    seed: parseNumber("seed", values.seed, 0, 2 ** 31 - 1),
    seconds: parseNumber("seconds", values.seconds, 0, 3600),
    cpuMinutes: parseNumber("cpu-minutes", values["cpu-minutes"], 0.01, 600),
    shrinkCpuSecondsMax: values.quick ? 0 : parseNumber("shrink", values.shrink, 0, 1e6),
  };
  const only = values.only === "" ? [] : values.only.split(",");
  return {
    options,
    planOptions: { ...options, control: !values.quick },
    jobs: parseNumber("jobs", values.jobs, 1, 64),
    only,
    selected: only.length === 0 ? MUTANTS : only.flatMap(mutantsNamed),
    file: values.resume === "" ? "" : resolve(values.resume),
    ignoresEarlierResults: values.anew,
    table: values.table,
    isJson: values.json,
  };
}

/** The hunts that the command line asks for, and their results. */
class Campaign {
  results: Results;
  /** Ids of the mutants for which a step threw an error. */
  readonly failed: string[] = [];
  readonly #settings: Settings;
  readonly #options: HuntOptions;
  /**
   * Mutants that no job may work on next: a job works on them now, or one of their steps threw an
   * error.
   */
  readonly #unavailable = new Set<Mutant>();

  constructor(settings: Settings, workers: Workers) {
    const { file, ignoresEarlierResults, selected } = settings;
    const results = readResults(file);
    const others = results.mutants.filter(({ id }) => !selected.some((each) => each.id === id));
    this.#settings = settings;
    this.#options = { ...settings.options, workers };
    this.results = ignoresEarlierResults ? { ...results, mutants: others } : results;
  }

  resultOf(mutant: Mutant): HuntResult | undefined {
    return this.results.mutants.find(({ id }) => id === mutant.id);
  }

  /** Runs all steps of the selected mutants, in several parallel jobs. */
  async hunt(): Promise<void> {
    await Promise.all(Array.from({ length: this.#settings.jobs }, () => this.#work()));
  }

  /**
   * Simulates the unmodified sources, with at least as many seeds as the longest successful hunt.
   * Does nothing if an earlier result already covers that many seeds.
   */
  async runUnmodified(): Promise<void> {
    const { file, ignoresEarlierResults, isJson } = this.#settings;
    const seeds = Math.max(50, ...MUTANTS.map((mutant) => this.resultOf(mutant)?.kill?.seeds ?? 0));
    if (!ignoresEarlierResults && this.results.clean !== null && this.results.clean.seeds >= seeds) return;
    const clean = await runUnmodified(seeds, this.#options);
    this.results = { ...this.results, clean };
    writeResults(file, this.results);
    const found = clean.violation === null ? "nothing" : `${clean.violation.invariant} (${clean.violation.witness})`;
    console.log(isJson ? JSON.stringify({ clean }) : `no patch: ${found} in ${clean.seeds} runs`);
  }

  async #work(): Promise<void> {
    const { file, isJson } = this.#settings;
    for (let task = this.#nextTask(); task !== null; task = this.#nextTask()) {
      const [mutant, step] = task;
      this.#unavailable.add(mutant);
      try {
        const result = await STEPS[step](mutant, this.resultOf(mutant), this.#options);
        this.results = withResult(this.results, result);
        writeResults(file, this.results);
        console.log(isJson ? JSON.stringify(result) : describeResult(result));
        this.#unavailable.delete(mutant);
      } catch (error) {
        this.failed.push(mutant.id);
        console.error(`${mutant.id}: ${step}: ${(error as Error).message}`);
      }
    }
  }

  /**
   * Returns the next task, or null if there is none. Control runs come last, and the shortest of
   * them first. So most of the kill table is complete even if the command is interrupted.
   */
  #nextTask(): readonly [Mutant, Step] | null {
    const openTasks = this.#settings.selected.flatMap((mutant) => {
      const step = this.#unavailable.has(mutant)
        ? null
        : nextStep(mutant, this.resultOf(mutant), this.#settings.planOptions);
      return step === null ? [] : [[mutant, step] as const];
    });
    const runsOf = (mutant: Mutant): number => this.resultOf(mutant)?.kill?.seeds ?? 0;
    const shortestFirst = [...openTasks].sort(([one], [other]) => runsOf(one) - runsOf(other));
    return openTasks.find(([, step]) => step !== "control") ?? shortestFirst[0] ?? null;
  }
}

async function main(): Promise<number> {
  const settings = parseSettings();
  if (settings === null) {
    console.log(USAGE);
    return 0;
  }
  const { selected, only, table } = settings;
  const workers = new Workers(selected.map(({ patches }) => patches));
  process.on("exit", () => workers.close());
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
  const campaign = new Campaign(settings, workers);
  await campaign.hunt();
  if (only.length === 0 || only.includes("clean")) await campaign.runUnmodified();
  workers.close();
  const { results, failed } = campaign;
  if (table === "-") console.log(tableOf(MUTANTS, results));
  else if (table !== "") writeFileSync(table, tableOf(MUTANTS, results));
  const summary =
    only.length > 0
      ? summaryOf(selected, results, [...new Set(selected.map(({ id }) => rowOf(id)))])
      : summaryOf(MUTANTS, results);
  const unhuntedMutants = missingOf(MUTANTS, results);
  if (unhuntedMutants.length > 0 && only.length === 0) console.error(`not hunted: ${unhuntedMutants.join(", ")}`);
  const cpuSeconds = selected.reduce((sum, mutant) => sum + (campaign.resultOf(mutant)?.cpuSeconds ?? 0), 0);
  console.error(`the hunts took ${cpuSeconds.toFixed(0)} s of CPU`);
  console.log(JSON.stringify(summary));
  const violationWithoutPatches = results.clean?.violation ?? null;
  const unexpectedlyKilled = selected
    .filter((mutant) => !isAsExpected(mutant, campaign.resultOf(mutant)?.control ?? null))
    .map(({ id }) => id);
  if (unexpectedlyKilled.length > 0)
    console.error(`killed even without the faults that should reveal them: ${unexpectedlyKilled.join(", ")}`);
  return failed.length + unexpectedlyKilled.length + summary.survivors.length === 0 && violationWithoutPatches === null
    ? 0
    : 1;
}

function mutantsNamed(name: string): readonly Mutant[] {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/u.exec(name) ?? [];
  const namedMutants = MUTANTS.filter(
    ({ id, guarantee }) =>
      id === name ||
      (name === "guarantees" && guarantee !== undefined) ||
      (rowOf(id) >= Number(first) && rowOf(id) <= Number(last)),
  );
  if (namedMutants.length === 0 && name !== "clean")
    throw new UsageError(`--only ${name}: there is no such row or mutant`);
  return namedMutants;
}

try {
  process.exitCode = await main();
} catch (error) {
  const isUsage =
    error instanceof UsageError || (error as { code?: string }).code?.startsWith("ERR_PARSE_ARGS") === true;
  if (!isUsage) throw error;
  console.error(`${(error as Error).message}\n\n${USAGE}`);
  process.exitCode = 2;
}
