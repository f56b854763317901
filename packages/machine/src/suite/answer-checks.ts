/** Checks of queries and watches, which must not change a state machine. */
import type { Shape } from "../contract/state-machine.ts";
import {
  chunksOf,
  COMPARED_CHUNK_BYTES,
  hex,
  imageHex,
  resultOrThrew,
  assertSame,
  TestedMachine,
  WatchedPair,
} from "./subject.ts";
import type { Trial } from "./trial.ts";

export function checkQueries<S extends Shape>(
  { definition, subject, script, random }: Trial<S>,
  createQuery: (random: () => number) => S["query"],
): void {
  const { codecs } = definition;
  const ask = (asked: TestedMachine<S>, bytes: Uint8Array): string =>
    resultOrThrew(() => hex(codecs.answer.encode(asked.machine.query!(codecs.query.decode(bytes), asked.at(0)))));
  for (const step of script) {
    subject.step(step);
    const bytes = codecs.query.encode(createQuery(random));
    const before = imageHex(subject.machine);
    const answer = ask(subject, bytes);
    assertSame(imageHex(subject.machine), before, "the image after a query");
    const restored = subject.restoreCopy(chunksOf(subject.machine.image(), COMPARED_CHUNK_BYTES));
    assertSame(ask(restored, bytes), answer, `the answer at revision ${subject.revision}`);
  }
}

export function checkWatches<S extends Shape>(
  { definition, subject, script, random }: Trial<S>,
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
    const result = unwatched.step(step);
    assertSame(subject.step(step), result, `the result at revision ${subject.revision}`);
    assertSame(twin.step(step), result, `the result at revision ${subject.revision}`);
    for (const watcher of watchers) watcher.compare();
  }
  for (const watcher of watchers) watcher.close();
  assertSame(imageHex(subject.machine), imageHex(unwatched.machine), "the image");
}
