import type { ShrinkBudget } from "../shrink/attempts.ts";
import {
  runScenario,
  type Scenario,
  type ScenarioFault,
  type ScenarioResult,
  type ScenarioViolation,
} from "./scenario.ts";

/** A failed run of a scenario, with as few faults as were found to cause it. */
export interface ScenarioFailure extends ScenarioViolation {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly faults: readonly ScenarioFault[];
  readonly faultsBefore: number;
  readonly shrinkRuns: number;
  /** Whether each remaining fault is known to be necessary. */
  readonly minimal: boolean;
}

/** Leaves out ever smaller groups of faults, as long as the same invariant fails. */
export async function shrinkScenario(
  scenario: Scenario,
  seed: number,
  failed: ScenarioResult,
  { runsMax, isOver, progress }: ShrinkBudget,
): Promise<ScenarioFailure> {
  let best = failed;
  let shrinkRuns = 0;
  let minimal = false;
  const mayRun = (): boolean => shrinkRuns < runsMax && isOver?.() !== true;
  for (let size = Math.max(1, failed.faults.length); !minimal && mayRun(); size = Math.ceil(size / 2)) {
    const before = best;
    let from = 0;
    while (from < best.faults.length && mayRun()) {
      const numbers = best.faults.map(({ number }) => number);
      numbers.splice(from, size);
      const result = await runScenario(scenario, seed, numbers);
      shrinkRuns += 1;
      progress?.(shrinkRuns, best.faults.length);
      if (result.violation?.invariant === failed.violation!.invariant) best = result;
      else from += size;
    }
    minimal = best.faults.length === 0 || (size === 1 && best === before && from >= best.faults.length);
  }
  const { violation, faults } = best;
  return { ...violation!, scenario, seed, faults, faultsBefore: failed.faults.length, shrinkRuns, minimal };
}
