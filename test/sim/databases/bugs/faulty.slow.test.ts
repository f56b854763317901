import assert from "node:assert/strict";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { sampleRows } from "../../../abridged.ts";
import { lacksPostgres, lacksRedis } from "../servers.ts";
import { BUGS } from "./bugs.ts";
import { prepareScenario } from "./scenario-options.ts";

for (const { name, seed, witness } of sampleRows(BUGS)) {
  test(`the simulator finds the bug ${name}`, { skip: lacksPostgres || lacksRedis }, async (t) => {
    const { db, options } = await prepareScenario(name, true);
    t.after(() => db.stop());
    const { failure } = await findFailure({ ...options, seed, seeds: 100 });
    assert.equal(failure?.invariant, "U1", failure?.text ?? "no failure");
    assert.match(failure.witness, witness);
  });
}
