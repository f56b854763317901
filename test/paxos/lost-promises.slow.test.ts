import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { idOf, play, stepsBy } from "./schedule.ts";
import type { Setup, Step } from "./world.ts";

/** Number of random schedules. For a longer run, set `SCHEDULES=20000`. */
const RUNS = Number(process.env["SCHEDULES"] ?? 250);

/** Nodes lose the votes and promises on which others rely, and regain their vote while the faults go on. */
const steps = stepsBy({
  starve: 30,
  confide: 14,
  solicit: 5,
  forget: 3,
  flow: 4,
  deliver: 4,
  duplicate: 2,
  propose: 2,
  rival: 5,
  crash: 1,
  restart: 4,
  cut: 3,
  heal: 6,
  read: 2,
  change: 4,
  checkpoint: 2,
});

const setups: fc.Arbitrary<Setup> = fc.record({
  voters: fc.constantFrom(3, 3, 5, 5, 4),
  spare: fc.constantFrom(0, 0, 2),
  leaseMs: fc.constantFrom(0, 0, 200),
  drifts: fc.boolean(),
  messageEntriesMax: fc.constantFrom(64, 1),
  windowSlots: fc.constantFrom(256, 3),
  damages: fc.constant(false),
  forgets: fc.constant(true),
  leaves: fc.boolean(),
  seed: fc.nat(1_000_000),
});

/** Holds nothing back, so that most schedules begin with a leader. */
const ELECTION: Step = { operation: "starve", a: 2, b: 0, c: 1 };

test("no schedule in which nodes lose promises and regain votes breaks an invariant", async () => {
  let first: string | null = null;
  const met = new Set<string>();
  await fc.assert(
    fc.property(setups, fc.array(steps, { maxLength: 50, size: "max" }), (setup, schedule) => {
      try {
        for (const what of play(setup, [ELECTION, ...schedule]).rare.counts.keys()) met.add(what);
      } catch (error) {
        first ??= idOf(error);
        if (idOf(error) === first) throw error;
      }
    }),
    { numRuns: RUNS, seed: 1, plugins: [fc.unbiased()], endOnFailure: process.env["SCHEDULES_FAST"] === "1" },
  );
  for (const what of [
    "regained vote",
    "two lost promises",
    "promise lost again",
    "promise lost by a leader",
    "membership change",
    "snapshot installed",
  ])
    assert.ok(met.has(what), `no run met: ${what}`);
});
