import * as fc from "fast-check";
import type { Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { racesAtWrites } from "./races/amid.ts";
import { inTurns } from "./races/turns.ts";
import { Mistakes } from "./stores/mistakes.ts";

const flag = fc.boolean();
const story = (weight: number, fields) => [weight, fc.record(fields)] as const;

const STORIES = {
  misplace: story(6, {
    how: fc.constantFrom("own", "of 0.5.0", "other log", "other store", "other history", "other history, of 0.5.0"),
    trims: flag,
  }),
  startLate: story(3, { earlier: fc.nat(2), races: racesAtWrites(fc.constantFrom(1, 2), 2, 10, 3) }),
  share: story(2, {
    hasSnapshots: fc.constantFrom(true, true, false),
    trim: fc.constantFrom(true, true, false),
    isWiped: flag,
  }),
  rot: story(3, {
    goodCount: fc.constantFrom(1, 2),
    foundBy: fc.constantFrom("itself", "a peer", "a snapshot"),
    afterwards: fc.constantFrom("goes on", "goes on", "restarts", "restarts alone"),
  }),
  poison: story(2, { before: fc.nat(2), after: fc.nat(2), trims: flag, hasTolerant: flag }),
  seedAmid: story(5, {
    isUsed: flag,
    hasPosition: flag,
    races: racesAtWrites(fc.constantFrom("dies", "dies", "waits"), 7, 30, 2),
  }),
  goBack: story(5, {
    laterCount: fc.constantFrom(0, 0, 2),
    trims: fc.constantFrom(false, false, true),
    laterWrites: fc.constantFrom(null, null, "keep", "discard"),
    races: racesAtWrites(fc.constantFrom(1, 2), 4, 30, 2),
  }),
  failAlone: story(2, { isDiskFull: flag }),
  restore: story(2, { seedsFromLater: flag, newCount: fc.nat(3) }),
};

function start(run: Run) {
  let count = 0;
  const tell = (name: string) => async (caller, drawn) => {
    const mistakes = new Mistakes(run, `store-${++count}`);
    await mistakes[name](caller, drawn);
    await mistakes.end();
  };
  return inTurns(Object.fromEntries(Object.keys(STORIES).map((name) => [name, tell(name)])));
}

testModel("no mistake of an operator gives a store wrong data, or overwrites one that has more", {
  runs: 0,
  small: { runs: 20, quickRuns: 1, stepsMax: 8 },
  commands: STORIES,
  conditions: [
    "store is refused behind a trim",
    "two stores trim one log",
    "replica is outvoted",
    "replicas are tied",
    "seed is abandoned",
    "seed takes effect",
    "seed is refused for later writes",
    "seed goes back",
  ],
  limits: { "logs.savingMs": [3_000, 3_000, 3_000, 3_000], "logs.chunkBytes": [32] },
  start,
});
