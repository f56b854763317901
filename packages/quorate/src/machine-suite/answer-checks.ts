/** Checks of queries and watches, which must not change a state machine. */
import type { Shape } from "@quorate/machine";
import { assertSameAtEnd, assertSameOutcome } from "./compare-machines.ts";
import { assertSameImage } from "./observed-image.ts";
import { assertSame, observe, observeBytes, type Observed, show } from "./observed.ts";
import { chunksOf, COMPARED_CHUNK_BYTES, resultOrThrew, TestedMachine, WatchedPair } from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkQueries<S extends Shape>(
  { definition, subject, script, random }: Trial<S>,
  createQuery: (random: () => number) => S["query"],
): void {
  const { codecs } = definition;
  const ask = (asked: TestedMachine<S>, bytes: Uint8Array): Observed =>
    resultOrThrew(() => observe(codecs.answer, asked.machine.query!(asked.decodeQuery(bytes), asked.at(0))));
  for (const step of script) {
    subject.step(step);
    const bytes = codecs.query.encode(createQuery(random));
    subject.note(() => `query ${show(observeBytes(codecs.query, bytes))}`);
    const before = subject.image();
    const answer = ask(subject, bytes);
    assertSameImage(subject.image(), before, "the image after a query");
    const restored = subject.restoreCopy(chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES));
    assertSame(ask(restored, bytes), answer, `the answer at revision ${subject.revision}`);
  }
}

export function checkWatches<S extends Shape>(
  { definition, subject, script, random, isStepwise }: Trial<S>,
  createWatchRequest: (random: () => number) => S["watch"],
): void {
  const requests = [
    definition.codecs.watch.encode(createWatchRequest(random)),
    definition.codecs.watch.encode(createWatchRequest(random)),
  ];
  const twin = new TestedMachine(definition);
  const unwatched = new TestedMachine(definition);
  const watchers = requests.map((bytes) => new WatchedPair(subject, twin, definition, bytes));
  for (const step of script) {
    const outcome = subject.step(step);
    const expected = unwatched.step(step);
    assertSameOutcome(outcome, expected, subject.revision);
    assertSameOutcome(twin.step(step), expected, subject.revision);
    for (const watcher of watchers) watcher.compare();
    if (isStepwise) assertSameImage(subject.image(), unwatched.image(), `the image at revision ${subject.revision}`);
  }
  for (const watcher of watchers) watcher.close();
  assertSameAtEnd(subject, unwatched);
}
