import * as fc from "fast-check";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import type { Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { racesAtWrites } from "./races/amid.ts";
import { inTurns } from "./races/turns.ts";
import { conversions, convertValues } from "./tables/convert-values.ts";
import { INDEXES } from "./tables/releases.ts";
import { numbering, takeNumbers } from "./tables/take-numbers.ts";
import { TENANT, Upgrade } from "./tables/upgrade-tenant.ts";

const flag = fc.boolean();
const all = (fields) => fc.record(fields, { noNullPrototype: true });
const call = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);

/** The number of migrations of the old definition, the next and the latest. */
const levels = fc.constantFrom([0, 0, 0], [0, 0, 1], [0, 1, 1], [0, 1, 1], [0, 1, 2], [0, 2, 2], [1, 2, 2], [1, 1, 1]);
const indexes = fc.constantFrom(...Object.keys(INDEXES), "unique");
/** The first migration throws for null, and turns "A" into "a". */
const mail = fc.constantFrom("a", "A", "b", "B", "E", "f", null);
const mails = fc.constantFrom(
  ["A", "B", "C"],
  ["A", "b", "C", "D"],
  ["A", "b", "C", "D"],
  ["A"],
  [],
  ["A", "B", "a"],
  ["A", null, "C"],
  ["B", "C", "B"],
);
/** Before the first records, among them, and after them. */
const id = fc.constantFrom(0, 1, 2, 3, 5);
const write = fc.oneof(
  call("put", id, all({ mail, trail: fc.constant("new") })),
  call("put", id, all({ mail, trail: fc.constant("new") })),
  call("update", id, all({ mail })),
  call("update", id, fc.constant({ note: 1 })),
  call("delete", id),
);
const misfit = all({ mail: fc.constantFrom(null, "a"), trail: fc.constant("") });
const spoil = call("writes", fc.constant(0), call("put", fc.constantFrom(0, 5), misfit), flag);
const act = fc.oneof(
  { weight: 8, arbitrary: call("writes", fc.constantFrom(0, 0, 1, 1, 2), write, flag) },
  spoil,
  { weight: 2, arbitrary: call("aborts") },
  call("builds", fc.constantFrom(1, 2)),
  call("repairs"),
  call("splits", fc.nat(), flag),
);
const storyWith = (fields) =>
  all({
    mails,
    /** Three such records exceed a command, so a step must shrink. */
    areLarge: fc.constantFrom(...Array(9).fill(false), true),
    trigger: fc.tuple(fc.constantFrom("put", "put", "transaction", "two puts", "query", "query", "build"), mail),
    races: racesAtWrites(act, 3, 30, 5),
    /** Writes of the next definition, which may meet records that no query has converted yet. */
    afterwards: fc.array(fc.tuple(write, flag), { maxLength: 4, size: "max" }),
    damage: fc.constantFrom(null, null, null, "lacks it", "has a wrong entry"),
    ...fields,
  });
/** All records pass the first trial. Before one of the next writes, an old client stores one that does not. */
const spoilt = storyWith({
  mails: fc.constant(["A", "B"]),
  races: fc
    .tuple(fc.constantFrom(0, 0, 1, 2), spoil, racesAtWrites(act, 1, 4, 2))
    .map(([passed, first, others]) => [{ passed, awaitsWrite: true, delayed: "request", act: first }, ...others]),
});
/** Without a unique index or a query, a migration converts only the records that are written. */
const lazyIndexes = fc.constantFrom("none", "plain", "named");
const lazy = storyWith({
  mails: fc.constant(["A", "b", "C"]),
  trigger: fc.constant(["put", "z"]),
  races: fc.constant([]),
  damage: fc.constant(null),
});

function startChanges(run: Run) {
  let tenants = 0;
  const upgrade = (caller, drawnLevels, drawnIndexes, drawn) =>
    new Upgrade(run, drawnLevels, drawnIndexes).tell(caller, drawn);
  const commands = {
    upgrade,
    spoilTrial: upgrade,
    migrateLazily: upgrade,
    takeNumbers: (caller, drawn) => takeNumbers(caller, String(++tenants), drawn),
    convertValues: (caller, drawn) => convertValues(caller, String(++tenants), drawn),
  };
  return inTurns(commands);
}

testModel("a change of definition keeps every record, whoever writes or gives up at any of its requests", {
  runs: 0,
  small: { runs: 20, quickRuns: 1, sampledRuns: 1, stepsMax: 12 },
  commands: {
    upgrade: [10, levels, fc.tuple(indexes, indexes, indexes), storyWith({})],
    spoilTrial: [4, fc.constantFrom([0, 1, 1], [0, 1, 2]), fc.tuple(indexes, indexes, indexes), spoilt],
    migrateLazily: [
      6,
      fc.constantFrom([0, 1, 1], [0, 1, 2], [1, 2, 2]),
      fc.tuple(lazyIndexes, lazyIndexes, indexes),
      lazy,
    ],
    takeNumbers: [7, numbering],
    convertValues: [4, conversions],
  },
  conditions: ["race at a fence", "race during a migration", "race during a build", "record stops a change"],
  limits: {
    "tables.buildRecords": [1, 1, 2, 2, 3],
    "tables.stepKeys": [1, 2],
    // The usual low value would cut a large record into hundreds of commands when it moves.
    "moves.pieceBytesMax": [30_000],
  },
  targets: ["index/", "index/3/", "indexes", "record/", "record/nc"].map((key) =>
    keyTarget(key, "table.users", TENANT),
  ),
  start: startChanges,
});
