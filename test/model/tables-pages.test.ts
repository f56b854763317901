import assert from "node:assert/strict";
import * as fc from "fast-check";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { whileCutOff } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { amidBackground, bindActs, racesOf, WITH_OUTAGES } from "./races/amid.ts";
import { inTurns } from "./races/turns.ts";
import { IDS, NAMED_SINCE, several, SIZE_INDEXES, TABLES, withoutUnique, write } from "./tables/commands.ts";
import { KnownTenant, TENANT } from "./tables/known-tenant.ts";
import { PageWatchers } from "./tables/page-watchers.ts";
import { countAmid, walkPages } from "./tables/walk-pages.ts";

const flag = fc.boolean();
const all = (fields) => fc.record(fields, { noNullPrototype: true });
const call = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);

/** Few values, so that most writes enter a page, leave it, move within it, or change it in place. */
const FEW_IDS = IDS.slice(1, 7);
const id = fc.constantFrom(...FEW_IDS);
const [color, size] = [fc.constantFrom("red", "red", "re"), fc.constantFrom(0, 0, -1)];
const due = fc.constantFrom(null, new Date(0), new Date(5));
const nearWrite = fc.oneof(
  call("put", all({ id, color, size, due })),
  call("put", all({ id, color, size, due })),
  call("update", id, all({ extra: fc.constantFrom(1, 2, "long".repeat(60)) })),
  call("update", id, fc.oneof(all({ color }), all({ size }), all({ due }))),
  call("delete", id),
  write,
);
const writes = fc.array(nearWrite, { minLength: 1, maxLength: 3 });
/** A page waits for a record that it shows anyway. It must also wait for one that it would miss. */
const newId = fc.oneof(fc.integer({ min: -9, max: 9 }), fc.constantFrom("b", "y", "z", "zz"));
const newcomer = fc.tuple(call("put", all({ id: newId, color, size, due })));
/** A client without the named indexes sends single commands. One with a schema needs transactions. */
const release = fc.constantFrom(0, 0, NAMED_SINCE);

const wide = fc.constantFrom(
  ["all", {}],
  ["query", "byColor", {}],
  ["query", "byColor", { color: "red" }],
  ["query", "bySize", {}],
  ["query", "bySize", { size: 0 }],
);
const selection = fc.oneof(wide, wide, withoutUnique);
const paging = fc.record({ limit: fc.integer({ min: 1, max: 4 }), descending: flag }, { requiredKeys: [] });
const wanted = all({ selection, paging });
const readerMs = fc.constantFrom(0, 0, 40);
const touch = call("touches", fc.nat(3));
const act = fc.oneof(
  { weight: 8, arbitrary: call("writes", release, writes, fc.constantFrom(false, false, true, "across groups")) },
  { weight: 3, arbitrary: touch },
  call("drops", fc.constantFrom(["color"], SIZE_INDEXES[NAMED_SINCE])),
  call("splits", fc.nat(), flag),
);

async function startPages(run: Run) {
  const tenant = new KnownTenant(run);
  const watchers = new PageWatchers(run, tenant);
  const { client } = run.rival;
  const acts = {
    async writes(by: number, operations, inTransaction) {
      for (const each of inTransaction ? [operations] : operations.map((one) => [one]))
        await tenant.change(client, by, each, inTransaction);
    },
    /** Changes a record that the newest watcher shows, without moving it. */
    async touches(place: number) {
      const { records = [] } = watchers.running[0]?.shown ?? {};
      const key = records[place % records.length]?.id ?? FEW_IDS[place];
      await tenant.change(client, 0, [["update", key, { extra: tenant.versions.length }]], false);
    },
    /** The next query builds the index again. */
    drops: (fields) =>
      client
        .table({ ...TABLES.items[0], indexes: [] })
        .dropIndex(fields)
        .catch((error) => assert.match(error.message, /no index has the fields/u)),
    splits: (target: number, isWide: boolean) => run.move(0, target, 0, isWide),
  };
  const perform = ([name, ...parameters]) => acts[name](...parameters);
  const bind = (races) => bindActs(races, perform);

  async function watch(caller: Caller, drawn, skips: boolean, ms: number) {
    const first = skips && (await tenant.queryOf(client, drawn).page({ ...drawn.paging, limit: 1 }));
    if (first?.next && first.records.length === 1)
      watchers.start(caller, { ...drawn, cursor: first.records[0] }, first.next, ms);
    else watchers.start(caller, drawn, undefined, ms);
  }

  /** The connection of the newest watcher gets another, which differs in at most one option. */
  function watchAgain(change, ms: number): void {
    const [{ caller, wanted: old, after }] = watchers.running;
    const next = { ...old, paging: { ...old.paging, ...change } };
    if ("limit" in change || Object.keys(change).length === 0) watchers.start(caller, next, after, ms);
    else watchers.start(caller, { ...next, cursor: undefined }, undefined, ms);
  }

  /** Stops the requests that the newest watcher sends because of `cause`. */
  async function amidWatcher(caller: Caller, races, cause: () => unknown): Promise<void> {
    if (watchers.running.length === 0)
      watchers.start(caller, { selection: ["query", "bySize", {}], paging: { limit: 3 } }, undefined, 0);
    const { caller: watching } = watchers.running[0]!;
    await watching.shield(() =>
      watchers.untilCurrent().then(() => amidBackground(run, watching.client, bind(races), cause)),
    );
  }

  const commands = {
    change: (_caller, drawn) => perform(drawn),
    transact: (caller, operations, reading) =>
      tenant.change(caller.client, NAMED_SINCE, [...operations, reading], true),
    walk: (caller, drawn, races) => walkPages(run, tenant, caller, drawn, bind(races)),
    async walkOverIntent(caller, operations, drawn) {
      await acts.writes(0, operations, "across groups");
      await walkPages(run, tenant, caller, drawn, []);
    },
    count: (caller, drawn, races) => countAmid(run, tenant, caller, drawn, bind(races)),
    async watch(caller, drawn, skips, ms, races) {
      await amidBackground(run, caller.client, bind(races), () => watch(caller, drawn, skips, ms));
    },
    joinAmid: (caller, cause, change, ms, races) =>
      amidWatcher(caller, races, () => Promise.resolve(cause && perform(cause)).then(() => watchAgain(change, ms))),
    changeAmid: (caller, cause, races) => amidWatcher(caller, races, () => perform(cause)),
    leave: (_caller, place, isGentle) => watchers.stop(place, isGentle),
    missChanges: (caller, operations) =>
      whileCutOff(run, watchers.running[0]?.caller ?? caller, () => acts.writes(0, operations, false)),
    deleteTenant: (caller) => tenant.deleteAll(caller.client),
  };
  const puts = FEW_IDS.slice(1).map((each, at) => ["put", { id: each, color: "red", size: at === 2 ? -1 : 0 }]);
  await tenant.change(client, NAMED_SINCE, puts, true);
  return inTurns(commands, { afterEach: () => watchers.untilCurrent(), end: () => tenant.end() });
}

testModel("pages and their watches show a tenant as it is, whatever happens between two requests", {
  runs: 0,
  small: { runs: 30, quickRuns: 1, sampledRuns: 1, stepsMax: 36 },
  commands: {
    change: [20, act],
    transact: [
      12,
      fc.array(nearWrite, { maxLength: 4 }),
      fc.oneof(several, call("pages", wide, paging, fc.constant(Infinity))),
    ],
    walk: [16, wanted, fc.oneof(fc.constant([]), racesOf(act, 5), racesOf(act, 5))],
    walkOverIntent: [
      16,
      fc.oneof(writes, newcomer, newcomer),
      all({ selection: wide, paging: all({ limit: fc.constantFrom(1, 2, 3, 100), descending: flag }) }),
    ],
    count: [4, wanted, racesOf(act, 3)],
    watch: [14, wanted, flag, readerMs, fc.oneof(fc.constant([]), racesOf(act, 4, 2))],
    joinAmid: [
      10,
      fc.oneof(touch, touch, fc.option(act)),
      fc.constantFrom({}, {}, {}, { limit: 1 }, { descending: true }),
      readerMs,
      racesOf(act, 2, 2),
    ],
    changeAmid: [10, fc.oneof(touch, act), racesOf(act, 2, 2, WITH_OUTAGES)],
    leave: [4, fc.nat(1), flag],
    missChanges: [4, writes],
    deleteTenant: [1],
  },
  examples: {
    "a watcher joins while no record follows the page, and then one does again": {
      commands: [
        ["watch", { selection: ["all", {}], paging: { limit: 4 } }, false, 0, []],
        ["change", ["writes", 0, [["delete", "a"]], false]],
        ["joinAmid", null, {}, 0, []],
        ["change", ["writes", 0, [["put", { id: "a", color: "red", size: 0 }]], false]],
      ],
    },
    "a watcher's session expires while it builds its index again": {
      limits: { "sessions.callTtlMs": 4_000 },
      commands: [
        ["watch", { selection: ["query", "byColor", {}], paging: { limit: 4 } }, false, 0, []],
        [
          "changeAmid",
          ["drops", ["color"]],
          [{ passed: 0, awaitsWrite: true, delayed: "long outage", act: ["touches", 0] }],
        ],
      ],
    },
  },
  conditions: ["write during the read of a page", "watcher joins an equal one"],
  // With these shares of 4 MiB, the records of a page exceed an answer: always, or if one is long.
  limits: {
    "tables.recordsShare": [0.000_01, 0.000_15],
    "tables.stepKeys": [2],
    "tables.changedKeysMax": [0, 2],
    "keyspace.historyRevisionsMax": [1, 2],
  },
  targets: ["", "index/1/sred", "index/2/", "indexes", "record/", "record/nc", "record/s"].map((key) =>
    keyTarget(key, "table.items", TENANT),
  ),
  start: startPages,
});
