/** Checks of the images from which a state machine is restored. */
import type { Shape } from "@quorate/machine";
import { compareMachines } from "./compare-machines.ts";
import { assertSameImage, observeImage } from "./observed-image.ts";
import { assertThrows, chunksOf, COMPARED_CHUNK_BYTES, TestedMachine } from "./subject.ts";
import type { Trial } from "./trial.ts";

const CHUNK_SIZES: readonly number[] = [64, 1000, 1 << 20, Number.MAX_SAFE_INTEGER];

export function checkImageChunks<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  const wholeImage = subject.image();
  for (const bytesMax of CHUNK_SIZES) {
    const restored = subject.restoreCopy(chunksOf(subject.machine.image(), bytesMax));
    assertSameImage(restored.image(), wholeImage, `the image of what was restored from chunks of ${bytesMax} bytes`);
  }
}

export function checkRestoredMachine<S extends Shape>({ subject, script, random, isStepwise }: Trial<S>): void {
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) subject.step(step);
  const restored = subject.restoreCopy(chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES));
  subject.note(() => "a copy is restored from the image");
  subject.handHistoryTo(restored);
  compareMachines({ script: script.slice(stepsBefore), isStepwise }, restored, subject, () => {
    const [actual, expected] = [restored, subject].map(({ machine }) => machine.dueMs?.() ?? Infinity);
    if (!Object.is(actual, expected))
      throw new Error(`dueMs at revision ${subject.revision} is ${actual}, not ${expected}`);
  });
}

export function checkImageIsolation<S extends Shape>({ definition, subject, script, random }: Trial<S>): void {
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) subject.step(step);
  const expected = chunksOf(subject.machine.image(), CHUNK_SIZES[0]!);
  const imageReadAfter = subject.machine.image();
  const imageReadDuring = subject.machine.image();
  const firstChunk = imageReadDuring.next(CHUNK_SIZES[0]!);
  const chunksBefore = firstChunk === null ? [] : [firstChunk.slice()];
  for (const step of script.slice(stepsBefore)) subject.step(step);
  assertSameImage(
    observeImage(definition, [...chunksBefore, ...chunksOf(imageReadDuring, CHUNK_SIZES[0]!)]),
    observeImage(definition, expected),
    "an image read in the middle of steps",
  );
  assertSameImage(
    observeImage(definition, chunksOf(imageReadAfter, CHUNK_SIZES[0]!)),
    observeImage(definition, expected),
    "an image read after steps",
  );
}

export function checkEarlyRelease<S extends Shape>(trial: Trial<S>): void {
  const { definition, subject } = trial;
  compareMachines(trial, subject, new TestedMachine(definition), () => {
    const image = subject.machine.image();
    image.next(CHUNK_SIZES[0]!);
    image.release();
    image.release();
  });
}

export function checkRestore<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  const before = subject.image();
  const chunks = chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES);
  const restored = subject.restoreCopy(chunks);
  subject.handHistoryTo(restored);
  for (const step of script) restored.step({ ...step, delayMs: 0 });
  assertSameImage(subject.image(), before, "the image of the live machine");
  const last = chunks.at(-1);
  if (last === undefined) return;
  const truncatedChunks = [...chunks.slice(0, -1), last.subarray(0, last.length - 1)].filter(
    (chunk) => chunk.length > 0,
  );
  assertThrows(() => subject.restoreCopy(truncatedChunks), "an image without its last byte was restored");
}
