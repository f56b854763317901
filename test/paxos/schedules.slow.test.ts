import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { idOf, play, setups, steps } from "./schedule.ts";
import type { Setup, Step } from "./world.ts";

/** Number of random schedules. For a longer run, set `SCHEDULES=100000`. */
const RUNS = Number(process.env["SCHEDULES"] ?? 700);

/** Removes node 3 of three, lets the others go on, and ends with `last`. */
function afterRemoval(leaves: boolean, last: Step): [Setup, Step[]] {
  const setup = {
    voters: 3,
    spare: 0,
    leaseMs: 0,
    drifts: false,
    messageEntriesMax: 64,
    windowSlots: 256,
    damages: false,
    leaves,
    seed: 1,
  };
  const run: Step = { operation: "starve", a: 2, b: 0, c: 1 };
  const removal: Step = { operation: "change", a: 0, b: 3, c: 1 };
  return [setup, [run, removal, run, { operation: "propose", a: 0, b: 0, c: 0 }, run, last]];
}

/** Random schedules rarely get this far, and the conditions below must be met with every seed. */
const examples = [
  afterRemoval(true, { operation: "restart", a: 2, b: 0, c: 0 }),
  afterRemoval(false, { operation: "wipe", a: 2, b: 0, c: 0 }),
];

test("no schedule of loss, delay, duplication, crashes, contending ballots and changes of members breaks an invariant", async () => {
  let first: string | null = null;
  const sometimes = new Map<string, number>();
  await fc.assert(
    fc.property(setups, fc.array(steps, { minLength: 10, maxLength: 160, size: "max" }), (setup, schedule) => {
      try {
        const world = play(setup, schedule);
        for (const [what, count] of world.rare.counts) sometimes.set(what, (sometimes.get(what) ?? 0) + count);
      } catch (error) {
        first ??= idOf(error);
        if (idOf(error) === first) throw error;
      }
    }),
    { numRuns: RUNS, seed: 1, examples, endOnFailure: process.env["SCHEDULES_FAST"] === "1" },
  );
  for (const what of [
    "promise with votes",
    "paged promise",
    "no-op",
    "re-proposal",
    "reject",
    "membership change",
    "snapshot installed",
    "read confirmed",
    "lease read",
    "damaged record",
    "wiped disk",
    "return",
  ])
    assert.ok((sometimes.get(what) ?? 0) > 0, `no run met: ${what}`);
});
