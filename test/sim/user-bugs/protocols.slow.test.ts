import assert from "node:assert/strict";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { IS_ABRIDGED, sampleRows } from "../../abridged.ts";
import { LEASES } from "./protocols/leases.ts";
import { PAXOS } from "./protocols/paxos.ts";
import { RAFT } from "./protocols/raft.ts";
import { TWO_PHASE_COMMIT } from "./protocols/two-phase-commit.ts";

const QUIET = { nodes: 0, shrinkSeconds: 0, print: () => undefined };
const CORRECT_SEEDS = IS_ABRIDGED ? 5 : 22;

// `bugs` has the first seed that finds each bug. Trying it first saves the runs before it, until the faults change.
for (const [name, { program, bugs }] of sampleRows(Object.entries({ PAXOS, RAFT, TWO_PHASE_COMMIT, LEASES }))) {
  test(`the default search finds each bug of ${name}, and passes the correct protocol`, async (t) => {
    for (const [bug, seed] of Object.entries(bugs)) {
      const hinted = await findFailure({ ...program(bug), ...QUIET, seed, seeds: 1 });
      const failure = hinted.failure ?? (await findFailure({ ...program(bug), ...QUIET })).failure;
      assert.equal(failure?.invariant, "U1", `${bug}: ${failure?.text ?? "it was not found"}`);
      if (failure.replay.seed !== seed) t.diagnostic(`give this bug the seed ${failure.replay.seed}: ${bug}`);
      const fixed = await findFailure({ ...program(null), ...QUIET, seed: failure.replay.seed, seeds: 1 });
      assert.equal(fixed.failure, null, fixed.failure?.text);
    }
    const { failure } = await findFailure({
      ...program(null),
      ...QUIET,
      ...(!process.env.ALL_SEEDS && { seeds: CORRECT_SEEDS }),
    });
    assert.equal(failure, null, failure?.text);
  });
}
