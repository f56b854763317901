import { entryKey } from "@quorate/kv";
import * as fc from "fast-check";
import { logWaitsOut } from "../../packages/sdk/src/logs/failures.ts";
import { CheckedLog, LOG_EVENTS } from "../../sim/src/campaign/scenarios/workloads/checked-log.ts";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { whileCutOff } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { appendBurst, burst, flood, floodCount } from "./logs/appends.ts";
import { KNOWN_TARGETS, KnownLog, TRANSACTION_FORMS } from "./logs/known-log.ts";
import { place, Readers } from "./logs/readers.ts";
import { amid, bindActs, DELAYED, racesOf, WITH_OUTAGES } from "./races/amid.ts";
import { inTurns } from "./races/turns.ts";

const flag = fc.boolean();
const form = fc.constantFrom("batch", "batch", "batch", ...TRANSACTION_FORMS);
const back = fc.constantFrom(0, 0, 1, 3, 10);
const splitOffset = fc.constantFrom(-1, 0, 1, 2, 2, 3);

// ── one call at a time, amid races ──

const few = fc.constantFrom(1, 1, 2, 3);
const act = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);
const harmless = [
  act("grows", few, form),
  act("outruns", few, form, fc.nat(2)),
  act("trims", fc.nat(2)),
  act("splits", splitOffset, flag),
];
const withoutLoss = fc.oneof(...harmless);
const anyAct = fc.oneof(...harmless, act("loses", few), act("replaces", few, few, form));
const sometimes = (races) => fc.oneof(fc.constant([]), races, races);

async function startRaces(run: Run) {
  const known = new KnownLog(run);
  const readers = new Readers(run, known);
  const { client } = run.rival;
  const acts = {
    grows: (count, how) => known.grow(client, count, how),
    outruns: (count, how, kept) => acts.grows(count + kept, how).then(() => known.trim(kept)),
    trims: (kept) => known.trim(kept),
    splits: (offset, isWide) => known.split(offset, isWide),
    loses: (count) => known.lose(count),
    replaces: (lost, count, how) => known.lose(lost).then(() => acts.grows(count, how)),
    waits: (ms) => run.world.sleep(ms),
  };
  const perform = ([name, ...parameters]) => acts[name](...parameters);
  const bind = (races) => bindActs(races, perform);
  const commands = {
    change: (_caller, drawn) => perform(drawn),
    grow: (caller, count, how, races) =>
      amid(run, caller.client, bind(races), () => known.grow(caller.client, count, how)),
    /** The transaction writes to both sides of a split. */
    leaveSeam: (caller, count, how) => known.split(2, true).then(() => known.grow(caller.client, count + 1, how)),
    append: (caller, plan, races) => appendBurst(run, known, caller, plan, bind(races)),
    /** The first append gives up while its request is late, or while its outcome cannot be settled. */
    appendLate: (caller, [first, ...others], delayed) =>
      appendBurst(
        run,
        known,
        caller,
        [{ ...first, limit: "timeout", limitMs: 20, pauseMs: 2, visitsAnother: false }, ...others],
        [{ passed: 0, awaitsWrite: true, delayed, act: () => acts.waits(200) }],
      ),
    /** The reader returns to a lost position. Its index may now lie within a batch. */
    async returnAfterLoss(caller, replacing, method: "read" | "follow" | "trim", distance: number) {
      await perform(replacing);
      const lost = ["lost", "last", distance];
      await (method === "trim" ? readers.trim(caller, lost, []) : readers[method](caller, lost, null, []));
    },
    flood: (caller, count) => flood(run, caller, count),
    read: (caller, after, limit, races) => readers.read(caller, after, limit, bind(races)),
    readEnd: (caller, races) => readers.end(caller, bind(races)),
    trim: (caller, before, races) => readers.trim(caller, before, bind(races)),
    follow: (caller, after, workMs, races) => readers.follow(caller, after, workMs, bind(races)),
  };
  // Few programs need an empty log.
  if (run.world.seed % 5 > 0) await acts.grows(3, "batch");
  return inTurns(commands, { end: () => known.verifyKeys() });
}

testModel("each call of a log fits its history, whatever happens between two requests", {
  runs: 0,
  small: { runs: 16, quickRuns: 1, stepsMax: 40 },
  commands: {
    change: [12, anyAct],
    grow: [8, few, form, sometimes(racesOf(withoutLoss, 3, 2))],
    leaveSeam: [4, few, fc.constantFrom(...TRANSACTION_FORMS)],
    append: [
      16,
      burst,
      sometimes(
        racesOf(fc.oneof(withoutLoss, act("waits", fc.constantFrom(10, 130, 400))), 2, 2, [
          ...DELAYED,
          "one request",
          "outage",
        ]),
      ),
    ],
    appendLate: [8, burst, fc.constantFrom("one request", "one request", "request", "reply", "outage")],
    returnAfterLoss: [
      8,
      act("replaces", few, fc.nat(4), form),
      fc.constantFrom("read", "read", "follow", "trim"),
      fc.nat(2),
    ],
    flood: [1, floodCount],
    read: [24, fc.option(place), fc.constantFrom(1, 2, null, null), sometimes(racesOf(anyAct, 4))],
    readEnd: [5, racesOf(anyAct, 2)],
    trim: [10, place, sometimes(racesOf(withoutLoss, 6))],
    follow: [12, fc.option(place), fc.constantFrom(0, 0, 100), racesOf(anyAct, 5, 4, WITH_OUTAGES)],
  },
  conditions: [
    "transaction leaves a seam",
    "unknown append is in the log",
    "unknown append is absent",
    "lost position has a new entry",
    "follower ends with TRIMMED",
    "follower ends with LOG_CHANGED",
  ],
  // The usual low value would cut a large entry into hundreds of commands when it moves.
  limits: { "logs.idleAppendersMax": [0, 0, 0], "logs.pageEntries": [1, 2, 3], "moves.pieceBytesMax": [30_000] },
  targets: KNOWN_TARGETS,
  start: startRaces,
});

// ── many callers at once ──

/** The checks are those of the simulator's workload. But here, only an append with a short time limit may fail. */
function startCallers(run: Run) {
  const { world, rival } = run;
  const log = new CheckedLog({ world, hit: run.hit, cover: run.cover, fail: world.report }, "events");
  return {
    split: (_caller: Caller, offset: number, isWide: boolean) => run.move(0, Math.max(0, log.last + offset), 0, isWide),
    async append(caller: Caller, plan) {
      const appends = [];
      for (const [timeoutMs, pauseMs] of plan) {
        const appended = log.append(caller.client, timeoutMs === null ? {} : { timeoutMs }).catch((error) => {
          if (timeoutMs === null || !logWaitsOut(error)) throw error;
        });
        run.spawn(appended);
        appends.push(appended);
        if (pauseMs > 0) await caller.sleep(pauseMs);
      }
      await Promise.all(appends);
    },
    appendPair: ({ client }: Caller) => log.appendPair(client),
    appendPairAtCommit: ({ client }: Caller, tenant) => log.appendPairAtCommit(client, tenant),
    appendOnce: ({ client }: Caller, repeats) => log.appendOnce(client, repeats),
    appendIfLast: ({ client }: Caller) => log.appendIfLast(client),
    read: ({ client }: Caller, distance, limit) => log.read(client, distance, limit),
    readEnd: ({ client }: Caller) => log.end(client),
    trim: ({ client }: Caller, distance) => log.trim(client, distance),
    follow: (caller: Caller, workMs: number) => run.spawn(log.follow(caller.client, () => caller.sleep(workMs))),
    missEntries: (caller: Caller) =>
      whileCutOff(run, caller, () => log.appendPair(rival.client).then(() => log.trim(rival.client, 0))),
    async end() {
      for (const caller of run.callers) await log.append(caller.client);
      await world.until(() => log.describeLag() === "");
      log.verify();
    },
  };
}

/** The time limit of each append, if it has a short one, and the pause after it. */
const appends = fc.array(fc.tuple(fc.constantFrom(null, null, 1, 3), fc.constantFrom(0, 0, 2)), {
  minLength: 1,
  maxLength: 4,
});

testModel("a log is one list for callers that run at once", {
  runs: 1,
  sampledRuns: 0,
  stepsMax: 40,
  small: { runs: 20, quickRuns: 1, stepsMax: 40 },
  commands: {
    append: [8, appends],
    appendPair: [4],
    appendPairAtCommit: [4, fc.constantFrom("a", "b", "c")],
    appendOnce: [3, flag],
    appendIfLast: [2],
    read: [4, fc.option(back), fc.constantFrom(1, 2, 100)],
    readEnd: [2],
    trim: [3, back],
    follow: [2, fc.constantFrom(0, 40, 300)],
    split: [3, splitOffset, flag],
    missEntries: [1],
  },
  conditions: LOG_EVENTS,
  targets: Array.from({ length: 80 }, (_, index) => keyTarget(entryKey(index), "log.events")),
  start: startCallers,
});
