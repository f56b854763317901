import assert from "node:assert/strict";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { lacksPostgres, lacksRedis } from "../servers.ts";
import { BUGS } from "./bugs.ts";
import { prepareScenario } from "./scenario-options.ts";

for (const { name, seed } of BUGS) {
  test(`the corrected version of ${name} passes`, { skip: lacksPostgres || lacksRedis }, async (t) => {
    const { db, options } = await prepareScenario(name, false);
    t.after(() => db.stop());
    const { failure } = await findFailure({ ...options, seed, seeds: 8 });
    assert.equal(failure?.text, undefined);
  });
}
