import { checksumOf, type Control, faultsOmittedInControl, type HuntOptions, type HuntResult } from "./hunt.ts";
import type { Mutant } from "./mutant.ts";

/**
 * A step of the work on one mutant: find the bug, shrink the failure, or run the control without
 * the faults that reveal the bug.
 */
export type Step = "hunt" | "shrink" | "control";

/** The options that determine which steps a mutant needs. */
export interface PlanOptions extends Pick<HuntOptions, "seconds" | "cpuMinutes" | "shrinkCpuSecondsMax"> {
  readonly control: boolean;
}

/** Returns the next step for a mutant with the given result; null if nothing is left to do. */
export function nextStep(mutant: Mutant, result: HuntResult | undefined, options: PlanOptions): Step | null {
  if (result === undefined || result.patches !== checksumOf(mutant) || result.seconds !== options.seconds)
    return "hunt";
  const { kill, control } = result;
  // A survivor gets another hunt if that may take longer. The second allows for rounding.
  if (kill === null) return result.cpuSeconds + 1 < options.cpuMinutes * 60 ? "hunt" : null;
  if (options.shrinkCpuSecondsMax > 0 && !kill.isSmall) return "shrink";
  const isControlled = control !== null && String(control.without) === String(faultsOmittedInControl(mutant));
  return options.control && !isControlled && mutant.needs === undefined ? "control" : null;
}

/**
 * Whether a control run had the expected result: the mutant survived without the faults that reveal
 * its bug. If ordinary load can be enough to reveal the bug, every result is expected.
 */
export function isAsExpected({ revealedBy }: Mutant, control: Control | null): boolean {
  return control === null || revealedBy === "contention" || control.violation === null;
}
