import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer } from "@quorate/machine";
import { type SimulationOptions, findFailure } from "@quorate/sim";

const machine = fromReducer({ name: "tally", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, null] });

test("by default, each seed lets the machines of an application meet faults of the cluster", async () => {
  // The first run of this seed has only aimed faults, and there is no client to aim at.
  const seed = 3;
  let runs = 0;
  const options: SimulationOptions = { machines: [machine], clients: [], seconds: 2, settleSeconds: 0, print() {} };
  const { failure } = await findFailure({
    ...options,
    seed,
    seeds: 1,
    shrinkSeconds: 0,
    begin: () => void (runs += 1),
    // The second run only checks that the first is deterministic.
    invariants: [async () => (runs > 2 ? "stop" : null)],
  });
  assert.ok(failure!.faults.length > 0, failure!.text);
  const again = await findFailure({ ...options, invariants: [async () => "stop"], replay: failure!.replay });
  assert.deepEqual(again.failure!.faults, failure!.faults);
});
