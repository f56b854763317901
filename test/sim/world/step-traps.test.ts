import assert from "node:assert/strict";
import { test } from "node:test";
import { StepTraps } from "../../../sim/src/world/step-traps.ts";

/** Returns how often a repeated step reaches its replica, which answers with `error`. */
function countCopies(step, error) {
  const traps = new StepTraps({ nowMs: 0 } as never);
  const timers = [];
  let copies = 0;
  traps.repeat(null, 1, 60);
  const command = { step, group: 2, session: 1, number: 1 };
  const submit = (done) => void (copies++, done(error));
  traps.take(command)({ ...command, clock: { after: (_ms, run) => timers.push(run) }, submit, done: () => undefined });
  for (const run of timers) run();
  return copies;
}

test("each step is repeated, unless its sender was told that it has never reached the log", () => {
  for (const step of ["decide", "call"]) {
    assert.equal(countCopies(step, { outcome: "not-applied", detail: {} }), 1);
    assert.equal(countCopies(step, { outcome: "not-applied", detail: { revision: 0 } }), 2);
    assert.equal(countCopies(step, { outcome: "unknown", detail: {} }), 2);
    assert.equal(countCopies(step, null), 2);
  }
});
