import { test } from "node:test";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../abridged.ts";
import { idOf, play, stepsBy } from "./schedule.ts";
import type { Setup, World } from "./world.ts";
import { assertCoverage } from "../seeded-random.ts";

/** Number of random schedules. For a longer run, set `CONTENTIONS=20000`. */
const RUNS = Number(process.env["CONTENTIONS"] ?? (IS_ABRIDGED ? 75 : 300));

/**
 * Steps that keep ballots contending. Nodes campaign at the same time, accepts reach only a few
 * nodes, and the next ballot starts before their votes are counted.
 */
const duels = stepsBy({
  rival: 20,
  flow: 2,
  deliver: 60,
  sync: 14,
  propose: 4,
  campaign: 8,
  duplicate: 4,
  crash: 2,
  restart: 4,
  drop: 4,
});

const setups: fc.Arbitrary<Setup> = fc.record({
  voters: fc.constantFrom(3, 5),
  spare: fc.constant(0),
  leaseMs: fc.constant(0),
  drifts: fc.constant(false),
  messageEntriesMax: fc.constantFrom(64, 1),
  windowSlots: fc.constantFrom(256, 3),
  damages: fc.boolean(),
  leaves: fc.constant(false),
  seed: fc.nat(1_000_000),
});

/** Returns the highest number of different ballots in which a single slot got votes. */
function contentionIn({ judge, nodes }: World): number {
  const { log } = judge.ghost;
  const slots = Math.max(...nodes.map(({ id }) => judge.ghost.node(id).highestVotedSlot));
  return Math.max(0, ...Array.from({ length: slots }, (_, index) => log.votes(index + 1).length));
}

test("with more than three contending ballots in a slot most of the time, no invariant breaks", async () => {
  const contended: number[] = [];
  let first: string | null = null;
  await fc.assert(
    fc.property(setups, fc.array(duels, { minLength: 60, maxLength: 200, size: "max" }), (setup, schedule) => {
      try {
        contended.push(contentionIn(play(setup, schedule)));
      } catch (error) {
        first ??= idOf(error);
        if (idOf(error) === first) throw error;
      }
    }),
    { numRuns: RUNS, seed: 5, endOnFailure: process.env["SCHEDULES_FAST"] === "1" },
  );
  contended.sort((one, other) => one - other);
  const more = contended.filter((ballots) => ballots > 3).length;
  const median = contended[Math.floor(contended.length / 2)]!;
  assertCoverage(
    more > contended.length * 0.8,
    `more than three ballots in one slot: ${more} of ${contended.length} runs`,
  );
  assertCoverage(median >= 6, `the median run has ${median} ballots in its most contended slot`);
});
