import type { Shape } from "@quorate/machine";
import { assertSameImage } from "./observed-image.ts";
import { assertSame, describeDifference } from "./observed.ts";
import type { StepOutcome, TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

/** The images differ at the end of a run. A stepwise run can find the step that is to blame. */
export class LateDifference extends Error {}

/** Gives the steps to both machines, which must have the same results and effects, and then the same image. */
export function compareMachines<S extends Shape>(
  { script, isStepwise }: Pick<Trial<S>, "script" | "isStepwise">,
  actual: TestedMachine<S>,
  expected: TestedMachine<S>,
  beforeStep?: () => void,
): void {
  for (const step of script) {
    if (isStepwise) assertSameImage(actual.image(), expected.image(), `the image at revision ${actual.revision}`);
    beforeStep?.();
    assertSameOutcome(actual.step(step), expected.step(step), actual.revision);
  }
  assertSameAtEnd(actual, expected);
}

export function assertSameOutcome(actual: StepOutcome, expected: StepOutcome, revision: number): void {
  assertSame(actual.result, expected.result, `the result at revision ${revision}`);
  assertSame(actual.effects, expected.effects, `the list of effects at revision ${revision}`);
}

export function assertSameAtEnd<S extends Shape>(actual: TestedMachine<S>, expected: TestedMachine<S>): void {
  const [one, other] = [actual.image(), expected.image()];
  if (one.exact !== other.exact)
    throw new LateDifference(`the image at the end differs: ${describeDifference(one, other, "")}`);
}
