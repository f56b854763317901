import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { findFailure, simulate, SimulationError } from "quorate/sim";

const PASSING = { nodes: 0, seeds: 2, shrinkSeconds: 0, print() {}, clients: [async () => {}] };
const FAILING = { ...PASSING, invariants: [async () => "the till is empty"] };

test("simulate rejects with the report of the failure that findFailure returns, and its replay repeats it", async () => {
  const { failure } = await findFailure(FAILING);
  const error = await simulate(FAILING).catch((thrown) => thrown);
  assert.ok(error instanceof SimulationError);
  assert.equal(error.code, "SIMULATION_FAILED");
  assert.equal(error.message, failure!.text);
  assert.deepEqual(error.failure, failure);
  assert.match(error.stack!, /^SimulationError: U1 in seed 1: /u);
  assert.equal(inspect(error).split("the till is empty").length, 2, "an uncaught error shows the report once");
  await assert.rejects(simulate({ ...FAILING, replay: error.failure.replay }), { message: failure!.text });
});

test("simulate resolves to the result if no run fails", async () => {
  assert.partialDeepStrictEqual(await simulate(PASSING), { runs: 2, failure: null });
});
