import { argument, QuorateError } from "@quorate/base";
import { loadModule } from "./deploys.ts";
import { APPLICATION_FAULTS, type ApplicationFailure, type AnyOptions, type ApplicationResult } from "./options.ts";
import { runApplication, type RunOutcome } from "./run.ts";
import { type FailedRun, shrinkApplication } from "./shrink.ts";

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
    replay: (value) =>
      typeof (value as { readonly seed?: unknown } | null)?.seed === "number" ? "" : "the replay of a failure",
  }),
};

/** Implements `simulate` with the option `machines` or `app`. */
export async function simulateApplication(options: AnyOptions): Promise<ApplicationResult> {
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
  const { seed = 1, seeds = 20 } = options;
  const runsMax = options.replay === undefined ? seeds : 1;
  let simulatedSeconds = 0;
  for (let runs = 1; runs <= runsMax; runs++) {
    const replay = options.replay ?? { seed: seed + runs - 1, faults: null, calls: null };
    let outcome = await runApplication(options, replay);
    simulatedSeconds += outcome.simulatedMs / 1000;
    if (outcome.violation !== null) {
      const failed = { replay, outcome };
      const shrunk = options.replay === undefined ? await shrinkApplication(options, failed) : failed;
      return { runs, simulatedSeconds, failure: describeFailure(shrunk) };
    }
    if (runs > 1) continue;
    outcome = compareRuns(outcome, await runApplication(options, replay));
    if (outcome.violation !== null) return { runs, simulatedSeconds, failure: describeFailure({ replay, outcome }) };
  }
  return { runs: runsMax, simulatedSeconds, failure: null };
}

/** Returns `first`, with a violation if its repetition differs. */
function compareRuns(first: RunOutcome, second: RunOutcome): RunOutcome {
  const index = first.calls.findIndex(({ line }, place) => line !== second.calls[place]?.line);
  if (index < 0 && first.hash === second.hash && second.violation === null) return first;
  const difference =
    index < 0 ? "" : ` First: ${first.calls[index]!.line}. Then: ${second.calls[index]?.line ?? "nothing"}.`;
  const witness = `the same seed gave two different runs. Reset all variables in begin.${difference}`;
  return { ...first, calls: [], faults: [], upgrades: [], violation: { invariant: "L1", witness, atMs: 0 } };
}

function describeFailure({ replay, outcome }: FailedRun): ApplicationFailure {
  const { invariant, witness } = outcome.violation!;
  const calls = outcome.calls.map(({ line }) => line);
  const faults = [...outcome.faults.map(({ description }) => description), ...outcome.upgrades];
  // Each line begins with its time.
  const events = [...calls, ...faults].sort((one, other) => Number.parseFloat(one) - Number.parseFloat(other));
  const text = [`${invariant} in seed ${replay.seed}: ${witness}`, ...events.map((line) => `  ${line}`)].join("\n");
  return { invariant, witness, calls, faults, text, replay };
}
