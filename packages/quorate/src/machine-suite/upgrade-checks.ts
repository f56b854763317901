/** Checks of a state machine against its version in the last release. */
import type { MachineDefinition, Shape } from "@quorate/machine";
import { compareMachines } from "./compare-machines.ts";
import { assertSameImage } from "./observed-image.ts";
import { chunksOf, COMPARED_CHUNK_BYTES, TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkPreviousVersion<S extends Shape>(
  { definition, subject, script, isStepwise }: Trial<S>,
  previous: MachineDefinition<S>,
): void {
  const old = new TestedMachine(previous);
  const current = old.restoreCopy(chunksOf(old.machine.image(), COMPARED_CHUNK_BYTES), definition);
  subject.handHistoryTo(current);
  compareMachines({ script, isStepwise }, current, old);
  const restoredByPrevious = current.restoreCopy(chunksOf(current.machine.image(), COMPARED_CHUNK_BYTES), previous);
  assertSameImage(restoredByPrevious.image(), old.image(), "the image after both restores");
}

export function checkUpgrade<S extends Shape>(
  { definition, subject, script, random, isStepwise }: Trial<S>,
  previous: MachineDefinition<S>,
): void {
  const previousMachine = new TestedMachine(previous);
  const upgraded = previousMachine.restoreCopy(
    chunksOf(previousMachine.machine.image(), COMPARED_CHUNK_BYTES),
    definition,
  );
  subject.handHistoryTo(upgraded);
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) upgraded.step(step);
  const restored = upgraded.restoreCopy(chunksOf(upgraded.machine.image(), COMPARED_CHUNK_BYTES));
  upgraded.upgrade();
  restored.upgrade();
  upgraded.handHistoryTo(restored);
  compareMachines({ script: script.slice(stepsBefore), isStepwise }, restored, upgraded);
}
