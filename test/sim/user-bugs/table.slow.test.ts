import assert from "node:assert/strict";
import { test } from "node:test";
import { APPLICATION_FAULTS, findFailure } from "quorate/sim";
import { sampleRows } from "../../abridged.ts";
import { LOCK_BUGS } from "./locks.ts";
import { LOG_BUGS } from "./logs.ts";
import { MACHINE_BUGS } from "./machines.ts";
import { QUEUE_BUGS } from "./queues.ts";
import { ROOM_BUGS } from "./rooms.ts";
import { SEQUENCE_BUGS } from "./sequences.ts";
import { WATCH_BUGS } from "./watches.ts";

const BUGS = [...LOCK_BUGS, ...LOG_BUGS, ...MACHINE_BUGS, ...ROOM_BUGS, ...QUEUE_BUGS, ...WATCH_BUGS, ...SEQUENCE_BUGS];
const DEFAULT_SEEDS = 20;
const SCREEN_LINES = 40;
/** `faults/plan.test.ts` checks cheaply that the full list plans the same runs as the default. */
const LISTED = process.env.LIST_FAULTS ? { faults: APPLICATION_FAULTS } : {};

test("with its default runs, the simulator finds the bugs that users make, and passes their fixes", async (t) => {
  assert.ok(BUGS.every(({ seed = 1 }) => seed <= DEFAULT_SEEDS));
  for (const { bug, program, seed = 1 } of sampleRows(BUGS)) {
    await t.test(bug, async () => {
      const quiet = { shrinkSeconds: 0, print: () => undefined, ...LISTED };
      // The default runs include this seed. Trying it first saves the runs before it, until the timing changes.
      const hinted = await findFailure({ ...program(true), ...quiet, seed, seeds: 1 });
      const failure = hinted.failure ?? (await findFailure({ ...program(true), ...quiet })).failure;
      assert.ok(failure !== null, "the default runs have missed this bug");
      if (failure.replay.seed !== seed) t.diagnostic(`give this bug the seed ${failure.replay.seed}: ${bug}`);
      assert.equal(failure.invariant, "U1", failure.text);
      assert.ok(failure.text.split("\n").length <= SCREEN_LINES, failure.text);
      const runs = process.env.ALL_SEEDS ? {} : { seed: failure.replay.seed, seeds: 1 };
      const fixed = await findFailure({ ...program(false), ...quiet, ...runs });
      assert.equal(fixed.failure, null, fixed.failure?.text);
    });
  }
});
