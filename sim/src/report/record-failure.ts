import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import type { CreateSystemUnderTest } from "../clients/program.ts";
import type { Violation } from "../facts/catalogue.ts";
import type { FailingCase, ShrinkBudget } from "../shrink/attempts.ts";
import { shrink } from "../shrink/shrink.ts";
import { runOnce } from "../run/run.ts";
import { reproOf, withFaultLines } from "./repro.ts";
import { TraceRecorder } from "./trace-recorder.ts";
import type { Failure } from "./write-failure.ts";

/** A failure after shrinking. */
export interface RecordedFailure {
  readonly failure: Failure;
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
 * @param systemUnderTestFor - creates the machines and clients of a run. By default, it creates
 *   those of Quorate itself.
 */
export async function recordFailure(
  failing: FailingCase,
  found: Violation,
  budget: ShrinkBudget,
  systemUnderTestFor: CreateSystemUnderTest = quorateUnderTest,
): Promise<RecordedFailure> {
  const shrunk = await shrink(failing, found.invariant, budget, systemUnderTestFor);
  const recorder = new TraceRecorder();
  const { config, seed, schedule, runs, minimal } = shrunk;
  const systemUnderTest = systemUnderTestFor(config);
  const result = await runOnce(config, seed, schedule, systemUnderTest, [recorder]);
  const { violation, hash } = result;
  // If the same run succeeds now, it is not deterministic: the failure depends on something outside
  // the run.
  const shrinkLog =
    violation === null ? [...shrunk.shrinkLog, "run once more, IT HOLDS: it is not deterministic"] : shrunk.shrinkLog;
  const finalViolation = violation ?? found;
  return {
    failure: {
      ...withFaultLines(
        reproOf({ ...shrunk, shrinkLog }, finalViolation, hash, systemUnderTest, recorder.faultOutcomes),
        result,
      ),
      trace: recorder.trace(finalViolation),
    },
    faultsBefore: failing.schedule.length,
    shrinkRuns: runs,
    minimal: minimal && violation?.invariant === found.invariant,
  };
}
