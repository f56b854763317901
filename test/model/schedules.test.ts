import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type Conduct, CONDUCTS, workUntil } from "./harness/conduct.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { assertInTime } from "./harness/time-bounds.ts";

const MINUTE_MS = 60_000;
/** A calendar has its times at the minutes since 1970 that leave the rest `at` when divided by `every`. */
const CALENDARS = [
  { name: "report", cron: "*/5 * * * *", timeZone: "UTC", every: 5, at: 0 },
  // Another release has edited it.
  { name: "report", cron: "2-59/5 * * * *", timeZone: "UTC", every: 5, at: 2 },
  { name: "report/india", cron: "0 * * * *", timeZone: "Asia/Kolkata", every: 60, at: 30 },
];
type Calendar = (typeof CALENDARS)[number];
const rivalOf = (calendar: Calendar) => CALENDARS.find((each) => each !== calendar && each.name === calendar.name);
const SESSION_TTL_MS = 4_000;
/** Without faults, a few requests take no longer than this. */
const SOON_MS = 400;

interface Scheduler {
  readonly calendar: Calendar;
  readonly beganMs: number;
  readonly caller: Caller;
  readonly stop: AbortController;
  ended?: Promise<void>;
  /** Its runs, in their order. */
  readonly runs: ScheduledRun[];
}

interface ScheduledRun {
  readonly scheduler: Scheduler;
  readonly signal: AbortSignal;
  readonly startMs: number;
  state: "running" | "threw" | "interrupted" | "returned";
  /** What `onFailed` has got. */
  error?: Error;
}

/** Instead of waiting for the times of a calendar, it sets the clocks of the nodes forward. */
class SchedulesModel {
  readonly #run: Run;
  readonly #schedulers: Scheduler[] = [];
  readonly #runs: ScheduledRun[] = [];
  /** What the next runs do. */
  readonly #plan: { readonly takesMs: number; readonly throws: boolean; readonly conduct?: Conduct }[] = [];
  /** From `atMs` on, the date of the nodes is this far ahead of the world's time. */
  readonly #offsets: { readonly atMs: number; readonly aheadMs: number }[];

  constructor(run: Run) {
    this.#run = run;
    this.#offsets = [{ atMs: -Infinity, aheadMs: run.cluster.node(1).clocks.wallMs() - run.world.nowMs }];
  }

  schedule(caller: Caller, calendar: Calendar): void {
    const beganMs = this.#run.world.nowMs;
    const scheduler: Scheduler = { calendar, beganMs, caller, stop: new AbortController(), runs: [] };
    const { name, cron, timeZone } = calendar;
    const { signal } = scheduler.stop;
    const onFailed = (error) => (scheduler.runs.at(-1)!.error = error);
    scheduler.ended = caller.client
      .schedule(name, { cron, timeZone, signal, onFailed }, (lost) => this.#perform(scheduler, lost))
      .then(() => {
        assert.ok(signal.aborted, "a schedule ends by itself");
        assert.notEqual(scheduler.runs.at(-1)?.state, "running", "a schedule ends before its run");
      });
    this.#run.spawn(scheduler.ended);
    this.#schedulers.push(scheduler);
  }

  stop(_caller: Caller, index: number): void {
    this.#living.filter(({ stop }) => !stop.signal.aborted)[index]?.stop.abort();
  }

  plan(_caller: Caller, takesMs: number, throws: boolean, conduct: Conduct): void {
    this.#plan.push({ takesMs, throws, conduct });
  }

  wait = (caller: Caller, ms: number) => caller.sleep(ms);

  /** Passes `missed` times of a calendar, and goes to shortly before the next one. */
  skip(_caller: Caller, calendar: Calendar, missed: number, leftMs: number): void {
    const { world, cluster } = this.#run;
    const dateMs = this.#dateAt(world.nowMs);
    const byMs = nextTime(calendar, dateMs + leftMs) + missed * calendar.every * MINUTE_MS - leftMs - dateMs;
    for (const { clocks } of cluster.nodes) clocks.jumpWallClock(byMs);
    this.#offsets.push({ atMs: world.nowMs, aheadMs: this.#offsets.at(-1)!.aheadMs + byMs });
  }

  async #perform(scheduler: Scheduler, signal: AbortSignal): Promise<void> {
    const { takesMs = 5, throws = false, conduct = "ignores" } = this.#plan.shift() ?? {};
    const run: ScheduledRun = { scheduler, signal, startMs: this.#run.world.nowMs, state: "running" };
    const isValid = (other: ScheduledRun): boolean =>
      other.state === "running" && !other.signal.aborted && other.scheduler.caller.client.process.isRunning;
    if (this.#runsOf(scheduler.calendar.name).some(isValid))
      this.#run.spawn(Promise.reject(new Error("two runs overlap")));
    this.#noteConditions(scheduler);
    this.#runs.push(run);
    scheduler.runs.push(run);
    await workUntil(scheduler.caller.sleep(takesMs), signal, conduct);
    run.state = throws ? "threw" : signal.aborted ? "interrupted" : "returned";
    if (throws) throw new Error("on purpose");
    if (conduct === "throws") signal.throwIfAborted();
  }

  #noteConditions(scheduler: Scheduler): void {
    const { hit, world } = this.#run;
    const { calendar } = scheduler;
    const last = this.#runsOf(calendar.name).at(-1);
    if (last === undefined) return;
    if (last.state === "threw") hit("a run follows one that has thrown");
    if (last.state === "interrupted") hit("a run follows one that was interrupted");
    if (last.state === "running") hit("a run follows one whose process has died or stalled");
    if (last.scheduler.calendar !== calendar) hit("a run follows one of another calendar");
    if (nextTime(calendar, nextTime(calendar, this.#dateAt(last.startMs))) <= this.#dateAt(world.nowMs))
      hit("one run makes up for several times");
  }

  /** The caller vanishes during a run, if it gets one. */
  async dieInRun(caller: Caller, calendar: Calendar): Promise<void> {
    const { world, callers, hasFaults } = this.#run;
    if (!hasFaults) return;
    this.schedule(caller, calendar);
    await caller.sleep(SOON_MS / 4);
    this.#plan.unshift({ takesMs: 700, throws: false });
    this.skip(caller, calendar, 0, 30);
    await world.sleep(SOON_MS / 2);
    const runner = this.#runsOf(calendar.name).findLast(({ state }) => state === "running")?.scheduler.caller;
    if (callers.includes(runner!)) await this.#run.vanish(callers.indexOf(runner!));
  }

  /** An operator revokes the lock of a run, if the caller gets one. */
  async revokeInRun(caller: Caller, calendar: Calendar, conduct: Conduct): Promise<void> {
    if (!this.#run.hasFaults) return;
    this.schedule(caller, calendar);
    await caller.sleep(SOON_MS / 4);
    this.#plan.unshift({ takesMs: SESSION_TTL_MS / 2, throws: false, conduct });
    this.skip(caller, calendar, 0, 30);
    await caller.sleep(SOON_MS / 2);
    await caller.shield(async () => {
      const operator = this.#run.connect({ sessionTtlMs: 60_000 });
      for (const { name } of (await operator.lock.list()).locks)
        if (name.endsWith(calendar.name)) await operator.lock.forceRelease(name, { allHolders: true, reason: "" });
      await operator.close();
    });
  }

  async end(): Promise<void> {
    const { world, callers } = this.#run;
    this.#plan.length = 0;
    for (const { stop } of this.#schedulers) stop.abort();
    await Promise.all(this.#living.map(({ ended }) => ended!));
    // The locks of vanished callers must end.
    if (this.#living.length < this.#schedulers.length) await world.sleep(2.5 * SESSION_TTL_MS);
    else if (this.#run.hasFaults) await world.sleep(SESSION_TTL_MS / 2);
    for (const name of new Set(CALENDARS.map((each) => each.name))) {
      const findLast = () => this.#runsOf(name).findLast(({ state }) => state === "returned");
      const calendar = findLast()?.scheduler.calendar ?? CALENDARS.find((each) => each.name === name)!;
      // New processes make up for what has failed or was missed.
      for (const caller of callers) this.schedule(caller, calendar);
      await world.sleep(SOON_MS);
      const last = findLast();
      const dueMs = last === undefined ? Infinity : nextTime(calendar, this.#dateAt(last.startMs));
      assertInTime(dueMs > this.#dateAt(world.nowMs - SOON_MS), `${name} is overdue`);
      await this.#assertRunsOnce(rivalOf(calendar) ?? calendar);
      this.#assertEachRunWasDue(name);
    }
  }

  /** The releases take turns before the time comes. The first turn may make up for a missed time. */
  async #assertRunsOnce(calendar: Calendar): Promise<void> {
    const { world, callers } = this.#run;
    const rival = rivalOf(calendar);
    const turns = rival === undefined ? [calendar] : [rival, calendar, rival];
    const leftMs = (turns.length * SOON_MS) / 2;
    await world.sleep(SOON_MS / 2);
    this.skip(callers[0]!, calendar, 0, leftMs);
    const timeMs = world.nowMs + leftMs;
    for (const each of turns) {
      for (const caller of each === rival ? [callers[0]!] : [...callers, callers[0]!]) this.schedule(caller, each);
      await world.sleep(SOON_MS / 2);
    }
    await world.sleep(SOON_MS);
    const runs = this.#runsOf(calendar.name).filter(({ startMs }) => startMs >= timeMs);
    assert.deepEqual(
      runs.map(({ state }) => state),
      ["returned"],
    );
  }

  /** Each run needs a time of its own: one since the last run that was recorded. */
  #assertEachRunWasDue(name: string): void {
    const { hasFaults } = this.#run;
    const firstDateOf = (isMeant: (calendar: Calendar) => boolean) =>
      this.#dateAt(this.#schedulers.find(({ calendar }) => isMeant(calendar))!.beganMs - 1);
    let sinceMs = firstDateOf((each) => each.name === name);
    for (const { scheduler, startMs, state, error } of this.#runsOf(name)) {
      const [{ calendar }, dateMs] = [scheduler, this.#dateAt(startMs)];
      const timeMs = nextTime(calendar, sinceMs);
      assert.ok(timeMs <= dateMs, `${name} runs at ${startMs}, although no time has come`);
      // A time before the edit counts only if the old calendar has missed one too.
      const editedMs = firstDateOf((each) => each === calendar);
      if (nextTime(calendar, editedMs) > dateMs)
        assert.ok(nextTime(rivalOf(calendar)!, sinceMs) <= dateMs, `an edit starts ${name} at ${startMs}`);
      if (!scheduler.caller.client.process.isAlive) continue;
      if (state === "threw" || !hasFaults) assert.equal(error?.message, state === "threw" ? "on purpose" : undefined);
      if (state === "interrupted") assert.equal(error?.outcome, "applied", "an interrupted run counts as done");
      // A run reads the date some time before it starts.
      const readMs = this.#dateAt(startMs - (hasFaults ? SESSION_TTL_MS : SOON_MS / 4));
      if (state === "returned" && error === undefined) sinceMs = Math.max(timeMs, readMs);
    }
  }

  get #living(): Scheduler[] {
    return this.#schedulers.filter(({ caller }) => caller.client.process.isAlive);
  }

  #runsOf(name: string): ScheduledRun[] {
    return this.#runs.filter(({ scheduler }) => scheduler.calendar.name === name);
  }

  #dateAt(ms: number): number {
    return ms + this.#offsets.findLast(({ atMs }) => atMs <= ms)!.aheadMs;
  }
}

/** Returns the first time of a calendar after a date. */
function nextTime({ every, at }: Calendar, afterMs: number): number {
  return ((Math.floor((afterMs / MINUTE_MS - at) / every) + 1) * every + at) * MINUTE_MS;
}

const conduct = fc.constantFrom(...CONDUCTS);
const calendar = fc.constantFrom(CALENDARS[0], ...CALENDARS);

const SCHEDULES_TEST = {
  stepsMax: 60,
  nodes: [1, 1, 1, 1, 1, 3],
  commands: {
    schedule: [8, calendar],
    stop: [3, fc.nat(3)],
    plan: [2, fc.constantFrom(0, 100, 700), fc.boolean(), conduct],
    skip: [3, calendar, fc.constantFrom(0, 0, 0, 2), fc.constantFrom(30, 200)],
    wait: [5, fc.constantFrom(30, 250)],
  },
  conditions: [
    "a run follows one that has thrown",
    "a run follows one of another calendar",
    "one run makes up for several times",
  ],
  start: (run) => new SchedulesModel(run),
  client: { sessionTtlMs: SESSION_TTL_MS },
};

testModel("without faults, a schedule runs once for the times that have come", {
  ...SCHEDULES_TEST,
  runs: 0,
  soaksClusters: true,
  small: { runs: 5 },
  isCalm: true,
});

testModel("a schedule repeats only the runs that were not recorded, and none overlap", {
  ...SCHEDULES_TEST,
  runs: 1,
  sampledRuns: 0,
  small: { runs: 8 },
  commands: { ...SCHEDULES_TEST.commands, dieInRun: [1, calendar], revokeInRun: [3, calendar, conduct] },
  conditions: [
    ...SCHEDULES_TEST.conditions,
    "a run follows one whose process has died or stalled",
    "a run follows one that was interrupted",
  ],
});
