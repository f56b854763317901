/** Checks of a state machine against its version in the last release. */
import type { MachineDefinition, Shape } from "../contract/state-machine.ts";
import { chunksOf, COMPARED_CHUNK_BYTES, imageHex, assertSame, TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkPreviousVersion<S extends Shape>(
  { definition, script }: Trial<S>,
  previous: MachineDefinition<S>,
): void {
  const old = new TestedMachine(previous);
  const current = old.restoreCopy(chunksOf(old.machine.image(), COMPARED_CHUNK_BYTES), definition);
  for (const step of script) assertSame(current.step(step), old.step(step), `the result at revision ${old.revision}`);
  assertSame(imageHex(current.machine), imageHex(old.machine), "the image");
  const restoredByPrevious = current.restoreCopy(chunksOf(current.machine.image(), COMPARED_CHUNK_BYTES), previous);
  assertSame(imageHex(restoredByPrevious.machine), imageHex(old.machine), "the image after both restores");
}

export function checkUpgrade<S extends Shape>(
  { definition, script, random }: Trial<S>,
  previous: MachineDefinition<S>,
): void {
  const previousMachine = new TestedMachine(previous);
  const upgraded = previousMachine.restoreCopy(
    chunksOf(previousMachine.machine.image(), COMPARED_CHUNK_BYTES),
    definition,
  );
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) upgraded.step(step);
  const restored = upgraded.restoreCopy(chunksOf(upgraded.machine.image(), COMPARED_CHUNK_BYTES));
  upgraded.upgrade();
  restored.upgrade();
  for (const step of script.slice(stepsBefore))
    assertSame(restored.step(step), upgraded.step(step), `the result at revision ${upgraded.revision}`);
  assertSame(imageHex(restored.machine), imageHex(upgraded.machine), "the image at the end");
}
