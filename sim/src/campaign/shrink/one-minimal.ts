import type { InvariantId } from "../../world/facts/catalogue.ts";
import type { Attempts } from "./attempts.ts";
import { withoutFaults } from "./remove-faults.ts";

/** Whether a failing case is minimal, and what happens without each remaining fault. */
export interface Minimality {
  /** Whether no single fault can be left out. */
  readonly minimal: boolean;
  /** One line for each remaining fault, which says what happens without it. */
  readonly whyNecessary: readonly string[];
}

/**
 * Removes faults one by one until each remaining fault is known to be necessary: if only this fault
 * is left out, the run no longer violates the same invariant.
 *
 * It tries the last faults first. Without them, the violation may happen earlier, and all following
 * runs are then shorter.
 */
export async function makeOneMinimal(attempts: Attempts): Promise<Minimality> {
  let resultsWithout = new Map<number, InvariantId | null>();
  let index = attempts.best.schedule.length - 1;
  while (resultsWithout.size < attempts.best.schedule.length && !attempts.isOver) {
    const { best } = attempts;
    if (index < 0) index = best.schedule.length - 1;
    const result = await attempts.runCandidate({ ...best, schedule: withoutFaults(best.schedule, index, 1) });
    if (result === "alike") resultsWithout = new Map();
    else resultsWithout.set(index, result);
    index = Math.min(index, attempts.best.schedule.length) - 1;
  }
  const { schedule } = attempts.best;
  const whyNecessary = schedule.flatMap(({ kind }, at) => {
    const violatedInvariant = resultsWithout.get(at);
    if (violatedInvariant === undefined) return [];
    return [
      `without fault ${at + 1} (${kind}), ${violatedInvariant === null ? "everything holds" : `${violatedInvariant} is broken instead`}`,
    ];
  });
  return { minimal: resultsWithout.size === schedule.length, whyNecessary };
}
