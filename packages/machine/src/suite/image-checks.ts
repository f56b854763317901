/** Checks of the images from which a state machine is restored. */
import type { Shape } from "../contract/state-machine.ts";
import { chunksOf, COMPARED_CHUNK_BYTES, hexOf, imageHex, assertSame, TestedMachine, assertThrows } from "./subject.ts";
import type { Trial } from "./trial.ts";

const CHUNK_SIZES: readonly number[] = [64, 1000, 1 << 20, Number.MAX_SAFE_INTEGER];

export function checkImageChunks<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  const wholeImage = imageHex(subject.machine);
  for (const bytesMax of CHUNK_SIZES) {
    const restored = subject.restoreCopy(chunksOf(subject.machine.image(), bytesMax));
    assertSame(
      imageHex(restored.machine),
      wholeImage,
      `the image of what was restored from chunks of ${bytesMax} bytes`,
    );
  }
}

export function checkRestoredMachine<S extends Shape>({ subject, script, random }: Trial<S>): void {
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) subject.step(step);
  const restored = subject.restoreCopy(chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES));
  for (const step of script.slice(stepsBefore)) {
    assertSame(
      restored.machine.dueMs?.() ?? Infinity,
      subject.machine.dueMs?.() ?? Infinity,
      `dueMs at revision ${subject.revision}`,
    );
    assertSame(restored.step(step), subject.step(step), `the result at revision ${subject.revision}`);
  }
  assertSame(imageHex(restored.machine), imageHex(subject.machine), "the image at the end");
}

export function checkImageIsolation<S extends Shape>({ subject, script, random }: Trial<S>): void {
  const stepsBefore = Math.floor(random() * script.length);
  for (const step of script.slice(0, stepsBefore)) subject.step(step);
  const expected = chunksOf(subject.machine.image(), CHUNK_SIZES[0]!);
  const imageReadAfter = subject.machine.image();
  const imageReadDuring = subject.machine.image();
  const firstChunk = imageReadDuring.next(CHUNK_SIZES[0]!);
  const chunksBefore = firstChunk === null ? [] : [firstChunk.slice()];
  for (const step of script.slice(stepsBefore)) subject.step(step);
  assertSame(
    hexOf([...chunksBefore, ...chunksOf(imageReadDuring, CHUNK_SIZES[0]!)]),
    hexOf(expected),
    "an image read in the middle of steps",
  );
  assertSame(hexOf(chunksOf(imageReadAfter, CHUNK_SIZES[0]!)), hexOf(expected), "an image read after steps");
}

export function checkEarlyRelease<S extends Shape>({ definition, subject, script }: Trial<S>): void {
  const twin = new TestedMachine(definition);
  for (const step of script) {
    const image = subject.machine.image();
    image.next(CHUNK_SIZES[0]!);
    image.release();
    image.release();
    assertSame(subject.step(step), twin.step(step), `the result at revision ${subject.revision}`);
  }
  assertSame(imageHex(subject.machine), imageHex(twin.machine), "the image");
}

export function checkRestore<S extends Shape>({ subject, script }: Trial<S>): void {
  for (const step of script) subject.step(step);
  const before = imageHex(subject.machine);
  const chunks = chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES);
  const restored = subject.restoreCopy(chunks);
  for (const step of script) restored.step({ ...step, delayMs: 0 });
  assertSame(imageHex(subject.machine), before, "the image of the live machine");
  const last = chunks.at(-1);
  if (last === undefined) return;
  const truncatedChunks = [...chunks.slice(0, -1), last.subarray(0, last.length - 1)].filter(
    (chunk) => chunk.length > 0,
  );
  assertThrows(() => subject.restoreCopy(truncatedChunks), "an image without its last byte was restored");
}
