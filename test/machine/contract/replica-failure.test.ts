import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { compose, failReplica, fromReducer } from "@quorate/machine";
import { failReplica as failInOtherCopy } from "quorate";
import { isReplicaFailure } from "../../../packages/machine/src/contract/replica-failure.ts";
import { decide, Group, recorder, write } from "../keyed-group.ts";
import { LogOfMachines, notes, restored } from "../log-of-machines.ts";

const failSystemCall = () => readFileSync(new URL("no-such-file", import.meta.url));

function fireTimer(group: Group): void {
  group.call("a", 10);
  group.log.nowMs += 20;
  group.call("b", "x");
}

function endSession(group: Group): void {
  group.call("a", "x");
  group.log.nowMs += 4_000_000;
  group.log.open(10_000);
}

const PLACES = [
  { what: "apply", functions: (fail) => ({ apply: fail }), run: (group) => group.call("a", "x") },
  { what: "checkCommand", functions: (fail) => ({ checkCommand: fail }), run: (group) => group.call("a", "x") },
  {
    what: "a transaction",
    functions: (fail) => ({ apply: fail }),
    run: (group) =>
      group.run(
        decide("t", [write("a", "x")], {
          attempt: { id: "t", coordinator: 2, beganAt: group.revision, patienceMs: 2_000 },
        }),
      ),
  },
  { what: "a timer", functions: (fail) => ({ timer: { ...recorder.timer, fire: fail } }), run: fireTimer },
  {
    what: "the second firing of a late timer",
    functions: (fail) => ({
      timer: {
        ...recorder.timer,
        fire: ({ seen, dueMs }) => (seen === "" ? { seen: "once", dueMs: dueMs + 1 } : fail()),
      },
    }),
    run: fireTimer,
  },
  { what: "sessionEnded", functions: (fail) => ({ sessionEnded: fail }), run: endSession },
];

for (const { what, functions, run } of PLACES) {
  test(`in ${what}, failReplica stops the batch, and an I/O error does so from log version 7 on`, () => {
    const runWith = (fail: () => unknown, session: number): void => {
      const machines = [keyed(fromReducer({ ...recorder, ...functions(fail) }))];
      const versions = { ...Object.fromEntries(new Group({ machines }).composite.versions), session };
      run(new Group({ machines, versions }));
    };
    assert.throws(() => runWith(() => failInOtherCopy("no GPU"), 6), { code: "OUT_OF_RESOURCES", message: /no GPU/u });
    assert.throws(() => runWith(failSystemCall, 7), { code: "OUT_OF_RESOURCES", message: /ENOENT/u });
    assert.doesNotThrow(() => runWith(failSystemCall, 6));
  });
}

test("a machine that fails while it reads a snapshot does not make the snapshot count as damaged", () => {
  let isBroken = false;
  const restore = (...all) => (isBroken ? { push() {}, end: () => failReplica("no GPU") } : notes.restore(...all));
  const log = new LogOfMachines(compose([{ ...notes, restore }]));
  log.open(10_000);
  isBroken = true;
  assert.throws(() => restored(log.composite), { code: "OUT_OF_RESOURCES", message: /no GPU/u });
});

test("an I/O error is recognized by its fields, and not by its words", () => {
  const circular = new Error("again");
  circular.cause = circular;
  for (const { what, error, fails } of [
    { what: "wrapped", error: new Error("", { cause: { code: "EIO", syscall: "read" } }), fails: true },
    { what: "SQLITE_IOERR_WRITE", error: { code: "ERR_SQLITE_ERROR", errcode: 778 }, fails: true },
    { what: "SQLITE_CONSTRAINT_UNIQUE", error: { code: "ERR_SQLITE_ERROR", errcode: 2067 }, fails: false },
    { what: "only words", error: new Error("ENOSPC: no space left on device, write"), fails: false },
    { what: "a code of the machine's own", error: { code: "ENOSPC" }, fails: false },
    { what: "getters that throw", error: new Proxy({}, { get: () => assert.fail("trap") }), fails: false },
    { what: "its own cause", error: circular, fails: false },
    { what: "null", error: null, fails: false },
  ])
    assert.equal(isReplicaFailure(error), fails, what);
});
