import { argument, QuorateError } from "@quorate/base";
import type { Repro } from "../report/repro.ts";
import { loadModule } from "./deploys.ts";
import { type AnyOptions, APPLICATION_FAULTS, type ApplicationResult, type ApplicationRun } from "./options.ts";
import { printToStderr } from "./platform/real-process.ts";
import { describeFailure, summarize, type WholeFailure } from "./report.ts";
import { runApplication, type RunOutcome } from "./run.ts";
import { Shrinker } from "./shrink.ts";
import { COUNTED, showEvent } from "./story.ts";

const isMachine = (value: unknown): boolean =>
  typeof (value as { readonly create?: unknown } | null)?.create === "function";
const machines = argument.listOf((value) => (isMachine(value) ? "" : "a state machine"));
const seconds: argument.ArgumentRule = (value) =>
  typeof value === "number" && value >= 0 && value <= 200 ? "" : "a number from 0 to 200";

const ARGUMENTS = {
  options: argument.options({
    machines,
    machine: () => "absent, because machines or app is given",
    next: machines,
    app: argument.fields({}),
    deploys: argument.listOf(argument.fields({})),
    begin: argument.callback,
    clients: argument.listOf(argument.callback),
    invariants: argument.listOf(argument.callback),
    faults: argument.listOf(argument.oneOf(...APPLICATION_FAULTS)),
    seed: argument.wholeNumber(0),
    seeds: argument.wholeNumber(1),
    seconds,
    settleSeconds: seconds,
    nodes: argument.wholeNumber(1, 9),
    conditions: argument.listOf(argument.text(1)),
    shrinkSeconds: (value) => (typeof value === "number" && value >= 0 ? "" : "a number of 0 or more"),
    print: argument.callback,
    replay: (value) =>
      typeof (value as { readonly seed?: unknown } | null)?.seed === "number" ? "" : "the replay of a failure",
  }),
};

/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;
/** Each seed may find the same mistake at another index. */
const WARNINGS_MAX = 10;

export function checkOptions(options: AnyOptions): void {
  argument.checkArguments("simulate", ARGUMENTS, [options]);
  if (options.clients === undefined)
    throw new QuorateError("BAD_OPTION", "not-applied", "simulate: clients is missing.");
  if (options.deploys !== undefined && options.app === undefined)
    throw new QuorateError("BAD_OPTION", "not-applied", "simulate: deploys needs app, the first release.");
  // A mistake in a release is the caller's, and no finding of a run.
  for (const module of options.app === undefined ? [] : [options.app, ...(options.deploys ?? [])]) loadModule(module);
  const { machines: first = [], next = first } = options;
  const dropped = first.find(({ name }) => !next.some((machine) => machine.name === name));
  if (dropped !== undefined) {
    const message = `simulate: next lacks the machine "${dropped.name}". List all machines, also those that do not change.`;
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  }
}

/** Simulates one seed after the other, and shrinks the first failure. */
export async function simulateApplication(
  options: AnyOptions,
): Promise<ApplicationResult & { readonly failure: WholeFailure | null }> {
  const { seed = 1, seeds = 20, conditions = [], print = printToStderr } = options;
  const saved = options.replay === undefined ? undefined : findRun(options.replay);
  const counts = Object.fromEntries([...Object.values(COUNTED), ...conditions].map((name) => [name, 0]));
  const result = { runs: 0, simulatedSeconds: 0, counts };
  const warned = new Set<string>();
  while (result.runs < (saved === undefined ? seeds : 1)) {
    const run = saved ?? { seed: seed + result.runs, faults: null, calls: null, aimed: null };
    const outcome = await runApplication(options, run);
    for (const warning of outcome.warnings) {
      if (!warned.has(warning) && warned.size < WARNINGS_MAX) print(`simulate: warning: ${warning}`);
      warned.add(warning);
    }
    result.runs += 1;
    result.simulatedSeconds += outcome.simulatedMs / 1000;
    for (const [name, count] of outcome.story.counts) counts[name] = (counts[name] ?? 0) + count;
    if (outcome.violation !== null) {
      const shrinker = new Shrinker(options, outcome, print);
      if (saved === undefined) await shrinker.shrink();
      return { ...result, failure: await describeFailure(options, shrinker.best, shrinker.log) };
    }
    const differing =
      result.runs % REPEAT_EVERY === 1 ? compareRuns(outcome, await runApplication(options, run)) : null;
    if (differing !== null) return { ...result, failure: await describeFailure(options, differing, []) };
  }
  print(summarize(result.runs, counts));
  return { ...result, failure: null };
}

function findRun(replay: ApplicationRun | (Repro & { readonly replay?: ApplicationRun })): ApplicationRun {
  const run = "format" in replay ? replay.replay : replay;
  if (run !== undefined) return run;
  throw new QuorateError(
    "BAD_OPTION",
    "not-applied",
    "simulate: this saved run needs the option machine, with which it was found.",
  );
}

/** Returns `first` with a violation if its repetition differs. */
function compareRuns(first: RunOutcome, second: RunOutcome): RunOutcome | null {
  const [before, after] = [first, second].map(({ story }) => story.events.map(showEvent)) as [string[], string[]];
  const index = before.findIndex((line, place) => line !== after[place]);
  if (index < 0 && first.hash === second.hash && second.violation === null) return null;
  const difference = index < 0 ? "" : `\n  first: ${before[index]}\n  then:  ${after[index] ?? "nothing"}`;
  const witness = `the same seed gave two different runs. Reset all variables in begin.${difference}`;
  return { ...first, story: { ...first.story, events: [] }, violation: { invariant: "L1", witness, atMs: 0 } };
}
