import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { THREW } from "../../../packages/quorate/src/machine-suite/observed.ts";
import {
  chunksOf,
  resultOrThrew,
  TestedMachine,
  WatchedPair,
} from "../../../packages/quorate/src/machine-suite/subject.ts";
import { notes } from "../log-of-machines.ts";

const stepOf = (delayMs: number, kind = "command") => ({ kind, session: 7, command: encodeCbor("x"), delayMs });

/** A machine that notes its calls, and keeps the `at` of the last one. */
function createSpy(fields = {}) {
  const spy = { calls: [], at: null };
  const note =
    (name: string) =>
    (...values: unknown[]) => {
      spy.at = values.at(-1);
      spy.calls.push(`${name} ${Object.values(spy.at).join()}`);
    };
  const machine = {
    ...Object.fromEntries(
      ["apply", "advance", "advanceFor", "sessionEnded", "upgrade"].map((name) => [name, note(name)]),
    ),
    ...fields,
  };
  const definition = {
    ...notes,
    version: 3,
    create: () => machine,
    restore: () => ({ push() {}, end: () => machine }),
  };
  return { spy, definition, subject: new TestedMachine(definition) };
}

test("a machine under test gets the calls of a log, each with its revision, log time, session and version", () => {
  const { spy, subject } = createSpy({ dueMs: () => 10, dueMsFor: () => 10 });
  subject.version = 1;
  subject.step(stepOf(9));
  assert.equal(subject.sessionLives(7), true);
  subject.step(stepOf(1));
  const copy = subject.restoreCopy([]);
  assert.equal(copy.sessionLives(7), true);
  copy.step(stepOf(0, "end"));
  copy.upgrade();
  assert.equal(copy.sessionLives(7), false);
  assert.deepEqual(spy.calls, [
    "apply 1,9,7,1",
    "advance 2,10,0,1",
    "advanceFor 3,10,0,1",
    "apply 4,10,7,1",
    "advance 5,10,0,1",
    "sessionEnded 6,10,0,1",
    "upgrade 7,10,0,2",
    "upgrade 8,10,0,3",
  ]);
  assert.deepEqual(Object.values(spy.at), [-1, -1, -1, -1], "a machine must not keep its `at`");
});

test("a step shows only its own effects, and none that were taken back", () => {
  const { subject } = createSpy({ apply: () => void subject.outbox.add([{ channel: "c", bytes: Uint8Array.of(1) }]) });
  assert.deepEqual(
    [subject.step(stepOf(0)), subject.step(stepOf(0))].map(({ effects }) => effects.exact),
    ["c 01|", "c 01|"],
  );
  subject.outbox.add([{}])();
  assert.equal(subject.sent.length, 1);
});

test("a change of a frozen state fails the check, and any other error is a result", () => {
  assert.throws(() => resultOrThrew(() => Object.freeze([]).push(1)), /tried to change the state/);
  for (const error of [new TypeError("other"), new Error("read-only")])
    assert.equal(resultOrThrew(() => assert.fail(error)).exact, THREW);
});

test("an image with an empty or too long a chunk, or with more than 100,000, fails the check", () => {
  const imageOf = (count: number, chunk = Uint8Array.of(1)) => ({
    next: () => (count-- > 0 ? chunk : null),
    release() {},
  });
  assert.throws(() => chunksOf(imageOf(1, new Uint8Array(0)), 9), /a chunk has 0 bytes/);
  assert.throws(() => chunksOf(imageOf(1, new Uint8Array(10)), 9), /a chunk has 10 bytes/);
  assert.throws(() => chunksOf(imageOf(100_001), 1), /does not end/);
});

test("a watcher must stop giving events, wake before it gives more, and is closed on both machines", () => {
  let closed = 0;
  const pairOf = (isEmpty: (pulls: number) => boolean) => {
    const watch = () => {
      let pulls = 0;
      return { pull: () => (isEmpty(pulls++) ? [] : [0]), close: () => closed++ };
    };
    const { subject, definition } = createSpy({ watch });
    return new WatchedPair(subject, subject, definition, encodeCbor(null));
  };
  assert.throws(() => pairOf((pulls) => pulls > 10_000).compare(), /without end/);
  const silent = pairOf((pulls) => pulls % 2 === 1);
  silent.compare();
  assert.throws(() => silent.compare(), /did not wake/);
  silent.close();
  assert.equal(closed, 2);
});
