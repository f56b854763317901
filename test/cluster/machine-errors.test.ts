import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { MachineErrors } from "../../packages/cluster/src/machine-errors.ts";
import { TestClock } from "../test-clock.ts";

function start() {
  const [clock, reported] = [new TestClock(), [] as QuorateError[]];
  const errors = new MachineErrors(clock, (error) => reported.push(error));
  const add = (group: number, more: object = {}) =>
    errors.add(group, {
      machine: "m",
      during: "apply",
      revision: 7,
      request: null,
      error: new Error("oops"),
      ...more,
    } as never);
  return { clock, reported, errors, add };
}

test("a fault names its group and its room, unless it is in the main group and has none", () => {
  const { reported, errors, add } = start();
  add(1);
  assert.match(errors.lastError, /^machine "m" threw in apply at revision 7: .*oops/);
  add(3, { during: "query", key: "a" });
  assert.match(errors.lastError, /^machine "m" of group 3 threw in query at revision 7 for key "a": /);
  assert.deepEqual(reported[1]!.detail, { group: 3, machine: "m", during: "query", revision: 7, key: "a" });
});

test("all faults are counted, and those of one function are reported at a limited rate", async () => {
  const { clock, reported, errors, add } = start();
  const counts: number[] = [];
  for (const ms of [0, 1_000, 60_000]) {
    await clock.pass(ms).then(() => add(1));
    counts.push(reported.length);
  }
  assert.deepEqual([counts, errors.count], [[1, 1, 2], 3]);
});
