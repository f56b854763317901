import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import { machineNames } from "../clients/program.ts";
import { INVARIANTS, type Violation } from "../../world/facts/catalogue.ts";
import type { FailingCase, ShrinkBudget } from "../shrink/attempts.ts";
import { shrink, type Shrunk } from "../shrink/shrink.ts";
import { runOnce, type RunResult } from "../run/run.ts";
import { ORIGIN } from "../../search/origin.ts";
import { NOT_STRUCK, TraceRecorder } from "../../search/trace-recorder.ts";
import type { Failure } from "../../search/write-failure.ts";
import type { RunConfig } from "../facts/config.ts";
import { showFault } from "./show-fault.ts";

/** A failure after shrinking. */
export interface RecordedFailure {
  readonly failure: Failure<RunConfig>;
  /** Number of faults in the original run. */
  readonly faultsBefore: number;
  readonly shrinkRuns: number;
  /** Whether each remaining fault is known to be necessary. */
  readonly minimal: boolean;
}

/**
 * Shrinks a failing case and runs the result once more to record its trace.
 *
 * @param found - the violation of the original run.
 */
export async function recordFailure(
  failing: FailingCase,
  found: Violation,
  budget: ShrinkBudget,
): Promise<RecordedFailure> {
  const shrunk = await shrink(failing, found.invariant, budget);
  const recorder = new TraceRecorder();
  const { config, seed, schedule, runs, minimal } = shrunk;
  const result = await runOnce(config, seed, schedule, [recorder]);
  const { violation } = result;
  // If the same run succeeds now, it is not deterministic: the failure depends on something outside
  // the run.
  const shrinkLog =
    violation === null ? [...shrunk.shrinkLog, "run once more, IT HOLDS: it is not deterministic"] : shrunk.shrinkLog;
  const finalViolation = violation ?? found;
  return {
    failure: failureOf({ ...shrunk, shrinkLog }, finalViolation, result, recorder),
    faultsBefore: failing.schedule.length,
    shrinkRuns: runs,
    minimal: minimal && violation?.invariant === found.invariant,
  };
}

/** Creates the saved form and the trace of a recorded run that ends with `violation`. */
export function failureOf(
  shrunk: Pick<Shrunk, "seed" | "config" | "schedule" | "shrinkLog" | "whyNecessary">,
  violation: Violation,
  { hash, faultLines }: Pick<RunResult, "hash" | "faultLines">,
  recorder: TraceRecorder,
): Failure<RunConfig> {
  const { seed, config, schedule, shrinkLog, whyNecessary } = shrunk;
  const systemUnderTest = quorateUnderTest(config);
  const nodeCount = config.nodes + config.spares;
  const clients = systemUnderTest.programs.length;
  let atMs = 0;
  const faultList = schedule.map((fault, index) => {
    // In a scenario, only the run knows when each fault has struck, and what it has hit.
    if (faultLines !== undefined) return faultLines.get(index) ?? `${fault.kind} ${NOT_STRUCK}`;
    atMs += fault.gapMs;
    return showFault(fault, atMs, nodeCount, clients, recorder.faultOutcomes.get(index) ?? null);
  });
  const { invariant, witness } = violation;
  const sentence = INVARIANTS[invariant];
  const description = { invariant, sentence, witness, atMs: violation.atMs, hash, faultList, shrinkLog, whyNecessary };
  const trace = recorder.trace(violation, new Map(faultList.entries()));
  return {
    format: 2,
    ...ORIGIN,
    machines: machineNames(systemUnderTest),
    ...description,
    seed,
    config,
    schedule,
    trace,
  };
}
