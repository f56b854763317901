/** Searches and replays in the cluster of Quorate's own models. Only that has all kinds of fault, and replays old files. */
import type { Shape } from "@quorate/machine";
import { FAULT_KINDS } from "../../facts/fault.ts";
import { scheduleOf } from "../../faults/schedule.ts";
import { configOf } from "../../faults/swarm.ts";
import { checkDeterminism, recordRun } from "../../report/divergence.ts";
import { describeInexactReplay, describeOtherOrigin } from "../../report/origin.ts";
import { recordFailure } from "../../report/record-failure.ts";
import { replayRepro } from "../../report/replay-repro.ts";
import type { Repro } from "../../report/repro.ts";
import type { Failure } from "../../report/write-failure.ts";
import { runOnce } from "../../run/run.ts";
import type { FailingCase } from "../../shrink/attempts.ts";
import { withVirtualPlatform } from "../platform/platform.ts";
import { cpuSeconds, printToStderr } from "../platform/real-process.ts";
import { addCounts, zeroCounts } from "../search/report.ts";
import { MACHINE_DEFAULTS, type SimulateOptions, type SimulateResult } from "./machine-options.ts";
import { ModelProgram } from "./model-program.ts";

/** Maximum number of runs for shrinking a failure. */
const SHRINK_RUNS_MAX = 400;
/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;
const REPORT_LINES_MAX = 24;

type SearchResult = Omit<SimulateResult, "isSame">;

/** @param mayLeave - whether the program also runs as an application, so that the search ends if it needs one. */
export async function searchInModels<S extends Shape>(
  options: SimulateOptions<S>,
  mayLeave: boolean,
): Promise<SearchResult> {
  const { print = printToStderr } = options;
  const program = new ModelProgram(options, mayLeave);
  // The runs as an application print this warning themselves.
  const warn = mayLeave ? null : (warning: string): void => print(`simulate: warning: ${warning}`);
  const result = await withVirtualPlatform(() => search(options, program, mayLeave), warn);
  if (result.failure === null && program.need !== null)
    print(`simulate: only the faults of APPLICATION_FAULTS are used, because ${program.need}.`);
  return result;
}

async function search<S extends Shape>(
  options: SimulateOptions<S>,
  program: ModelProgram<S>,
  mayLeave: boolean,
): Promise<SearchResult> {
  const { faults = FAULT_KINDS, seed: seedFrom = 1, nodes = 0, shrinkSeconds = Infinity } = options;
  const { seeds = MACHINE_DEFAULTS.seeds, seconds = MACHINE_DEFAULTS.seconds } = options;
  const without = FAULT_KINDS.filter((kind) => !faults.includes(kind));
  const result = { runs: 0, simulatedSeconds: 0, counts: zeroCounts(options) };
  while (result.runs < seeds) {
    const seed = seedFrom + result.runs;
    const config = { ...configOf(seed, { seconds, nodes, without, plant: "none" }), groups: 1 };
    const failing = { config, seed, schedule: scheduleOf(seed, config.kinds, seconds, config.gapMs) };
    const recorded = result.runs % REPEAT_EVERY === 0 ? await recordRun(failing, () => program) : null;
    const { simulatedMs, violation } = recorded?.result ?? (await runOnce(config, seed, failing.schedule, program));
    result.runs += 1;
    result.simulatedSeconds += simulatedMs / 1000;
    addCounts(result.counts, program.hits);
    if (violation !== null && mayLeave && program.need === null && (await dependsOnUpgrade(options, failing)))
      program.need = "the clients or invariants rely on a complete upgrade to next";
    if (program.need !== null) break;
    if (violation !== null) {
      const endSeconds = cpuSeconds() + shrinkSeconds;
      const budget = { runsMax: SHRINK_RUNS_MAX, isOver: () => cpuSeconds() >= endSeconds };
      const { failure } = await recordFailure(failing, violation, budget, () => program);
      return { ...result, failure: withText(failure, program.notes) };
    }
    const failure = recorded === null ? null : await checkDeterminism(failing, recorded, () => program);
    if (failure !== null) return { ...result, failure: withText(failure, []) };
  }
  return { ...result, failure: null };
}

/**
 * An application completes its upgrade before the invariants. The models may never begin theirs. So a program that relies on
 * the upgrade fails even without faults, unless the nodes start with the next release.
 */
async function dependsOnUpgrade<S extends Shape>(
  options: SimulateOptions<S>,
  { config, seed }: FailingCase,
): Promise<boolean> {
  const { machine, next } = options;
  if (next === undefined) return false;
  const holdsWith = async (first: typeof machine): Promise<boolean> => {
    const program = new ModelProgram({ ...options, machine: first }, true);
    return (await runOnce({ ...config, kinds: [] }, seed, [], program)).violation === null;
  };
  return !(await holdsWith(machine)) && (await holdsWith(next));
}

/** Returns null if the replay has shown nothing, so that a search must take its place. */
export async function replayInModels<S extends Shape>(
  options: SimulateOptions<S>,
  repro: Repro,
  mayLeave: boolean,
): Promise<SimulateResult | null> {
  const { print = printToStderr } = options;
  const program = new ModelProgram(options, mayLeave);
  const { failure, isSame, simulatedMs } = await withVirtualPlatform(
    () => replayRepro(repro, () => program),
    (warning) => print(`simulate: warning: ${warning}`),
  );
  const hasFailed = failure !== null && program.need === null;
  const reason = program.need ?? (isSame ? null : describeOtherOrigin(repro));
  if (reason !== null) print(`simulate: ${describeInexactReplay(reason, hasFailed)}`);
  if (reason !== null && !hasFailed) return null;
  const counts = zeroCounts(options);
  addCounts(counts, program.hits);
  const result = { runs: 1, simulatedSeconds: simulatedMs / 1000, counts, isSame };
  return { ...result, failure: failure && withText(failure, program.notes) };
}

/** Adds the report: the witness, the faults, and the last calls and notes. */
function withText(failure: Failure, notes: ModelProgram<Shape>["notes"]): Failure {
  const { invariant, seed, witness, faultList, trace } = failure;
  const calls = trace.events
    .filter(({ kind }) => kind === "call" || kind === "answer")
    .map(({ kind, atMs, lane, text }) => {
      const who = trace.lanes.find(({ id }) => id === lane)?.name ?? "a client";
      return { atMs, text: `${who}${kind === "call" ? ":" : " gets"} ${text}` };
    });
  const steps = [...calls.slice(-REPORT_LINES_MAX), ...notes.slice(-REPORT_LINES_MAX)]
    .sort((one, other) => one.atMs - other.atMs)
    .map(({ atMs, text }) => `${(atMs / 1000).toFixed(3)} s: ${text}`);
  const lines = [...faultList, ...steps].map((line) => `  ${line}`);
  return { ...failure, text: [`${invariant} in seed ${seed}: ${witness}`, ...lines].join("\n") };
}
