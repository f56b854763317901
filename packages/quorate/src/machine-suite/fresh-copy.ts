/** What the copy of a machine in a fresh process does, and how the first process compares itself with that. */
import { reasonOf } from "@quorate/base";
import type { Effect, MachineDefinition, Shape } from "@quorate/machine";
import { assertSameOutcome } from "./compare-machines.ts";
import { assertSameImage, observeImage } from "./observed-image.ts";
import { observeBytes, type Observed, observeEffect, observeList, THREW } from "./observed.ts";
import type { ScriptStep } from "./script.ts";
import { chunksOf, COMPARED_CHUNK_BYTES, TestedMachine } from "./subject.ts";

export interface CopyInput {
  /** As in a cluster, one process creates the initial state, which may be random. */
  readonly initialImage: readonly Uint8Array[];
  readonly script: readonly ScriptStep[];
}

interface CopyStep {
  /** See `Observed.exact`. */
  readonly result: string;
  /** Empty unless the machine threw. */
  readonly thrown: string;
  readonly effects: readonly Effect[];
}

export interface CopyOutput {
  readonly steps: readonly CopyStep[];
  /** The image at the end, or why the copy has not come so far. */
  readonly ending: { readonly image: readonly Uint8Array[] } | { readonly failure: string };
}

export function runCopy(definition: MachineDefinition<Shape>, { initialImage, script }: CopyInput): CopyOutput {
  const steps: CopyStep[] = [];
  try {
    // Node deserializes bytes as a `Buffer`, whose `slice` does not copy.
    const copy = new TestedMachine(definition).restoreCopy(initialImage.map((chunk) => new Uint8Array(chunk)));
    for (const step of script) {
      const { result } = copy.step({ ...step, command: new Uint8Array(step.command) });
      const thrown = result.exact === THREW ? reasonOf(result.decode()) : "";
      steps.push({ result: result.exact, thrown, effects: copy.sent });
    }
    return { steps, ending: { image: chunksOf(copy.machine.image(), COMPARED_CHUNK_BYTES) } };
  } catch (error) {
    return { steps, ending: { failure: String(error) } };
  }
}

/** @param subject - in its initial state. */
export function compareWithCopy(
  definition: MachineDefinition<Shape>,
  subject: TestedMachine<Shape>,
  script: readonly ScriptStep[],
  { steps, ending }: CopyOutput,
): void {
  const observeResult = ({ result, thrown }: CopyStep): Observed =>
    result === THREW
      ? { exact: THREW, decode: () => thrown }
      : observeBytes(definition.codecs.result, Uint8Array.fromHex(result));
  for (const [index, step] of steps.entries()) {
    const own = subject.step(script[index]!);
    const copied = { result: observeResult(step), effects: observeList(step.effects.map(observeEffect)) };
    assertSameOutcome(copied, own, subject.revision);
  }
  if ("failure" in ending) throw new Error(`the next step fails with ${ending.failure}`);
  assertSameImage(observeImage(definition, ending.image), subject.image(), "the image at the end");
}
