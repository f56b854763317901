/**
 * Skips time until a schedule, a room timer, a delayed job or a TTL is due. A load of a few seconds would never reach them.
 *
 * 1. Calls and rooms tell it their due dates.
 * 2. At each tick of the load, it may skip to one of them, or past several periods.
 * 3. It then waits until the work is done, so that faults can strike that work, and a retry belongs to the same period.
 *
 * Each skip is an aimed fault, so replays list it, and shrinking can drop it.
 *
 * Invariant: no skip outlasts an idempotency key with which a client may still retry.
 */
import { type Calendar, parseCalendar } from "@quorate/sdk";
import { Random } from "../../world/facts/random.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { findCalendar, findDueDatesMs, hasIdempotencyKey } from "../story/call-hints.ts";
import { skipTime } from "./client-faults.ts";
import { KINDS } from "./kinds/table.ts";
import type { Stage } from "./stage.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

const TICK_MS = 100;
/** Long faults reach the dates that are nearer. */
const FAR_MS = 10_000;
/** The load goes on for this long after a skip or a run of a schedule. */
const GAP_MS = 600;
/** Time for another client to take over a schedule. */
const PATIENCE_MS = 3_000;
/** The date of the cluster is a lower bound. */
const LATE_MS = 100;
/** Together with the longest `time-jump`, this is less than the lifetime of an idempotency key. */
const SKIPPED_MS_MAX = 10 * 3_600_000;
const SKIPS_MAX = { calendars: 6, dates: 3 };
const PERIODS = [1, 1, 1, 2, 3];

export class DueTimes {
  readonly #getStage: () => Stage;
  readonly #calendars = new Map<string, (afterMs: number) => number>();
  /** By the room or the call that has set each. */
  readonly #datesMs = new Map<string, number>();
  /** The clients that run the function of a schedule. */
  readonly #runners: ClientMachine[] = [];
  /** Whether a client has used an idempotency key outside of such a function. */
  #hasKeys = false;
  #skips = 0;
  #skippedMs = 0;
  /** No skip happens before this time. */
  #quietUntilMs = 0;

  constructor(getStage: () => Stage) {
    this.#getStage = getStage;
  }

  /** @param dateMs - null cancels it. */
  noteDate(id: string, dateMs: number | null): void {
    if (dateMs === null) this.#datesMs.delete(id);
    else this.#datesMs.set(id, dateMs);
  }

  noteCall(client: ClientMachine, call: WatchedCall): void {
    const calendar = findCalendar(call);
    if (calendar !== null) this.#noteCalendar(calendar, call);
    if (hasIdempotencyKey(call) && !this.#runners.includes(client)) this.#hasKeys = true;
    for (const dateMs of findDueDatesMs(call, () => this.#readDateMs())) this.noteDate(call.text, dateMs);
  }

  /** Learns that the function of a schedule begins. Returns the function to call at its end. */
  noteRun(client: ClientMachine, call: WatchedCall): () => void {
    const { story, cluster } = this.#getStage();
    story.count(nameRuns(call));
    this.#runners.push(client);
    return () => {
      const index = this.#runners.indexOf(client);
      // A killed client still runs up to its next wait.
      if (index < 0) return;
      this.#runners.splice(index, 1);
      this.#quietUntilMs = cluster.time.nowMs + GAP_MS;
    };
  }

  /** Ticks until the load ends. */
  start(): void {
    const { cluster } = this.#getStage();
    this.#quietUntilMs = cluster.time.nowMs + GAP_MS;
    if (cluster.nodes.length > 0) cluster.time.after(TICK_MS, () => this.#tick(1));
  }

  #noteCalendar(calendar: Calendar, call: WatchedCall): void {
    try {
      this.#calendars.set(`${calendar.cron} ${calendar.timeZone}`, parseCalendar(calendar));
    } catch {
      // The call itself rejects with this error.
      return;
    }
    this.#getStage().story.expect(nameRuns(call));
  }

  #tick(count: number): void {
    const stage = this.#getStage();
    const { source, hits, cluster } = stage;
    if (!stage.isLoaded()) return;
    cluster.time.after(TICK_MS, () => this.#tick(count + 1));
    const fault = source.atTick(count, () => this.#drawSkipMs(count));
    if (fault === undefined) return;
    hits.add(fault, KINDS[fault.kind].atClients!);
    this.#skips += 1;
    this.#skippedMs += fault.ms;
    this.#quietUntilMs = cluster.time.nowMs + (this.#calendars.size > 0 ? PATIENCE_MS : GAP_MS);
    skipTime(stage, fault.ms, "aimed");
  }

  /** Returns 0 for no skip. */
  #drawSkipMs(count: number): number {
    const { source, load, cluster, plan } = this.#getStage();
    const { nowMs } = cluster.time;
    const hasCalendars = this.#calendars.size > 0;
    // A skip ends all sessions and calls, which hides other bugs. So some seeds have none.
    if (hasCalendars ? plan.seed % 4 === 0 : plan.seed % 2 === 0 || this.#datesMs.size === 0) return 0;
    if (this.#skips >= (hasCalendars ? SKIPS_MAX.calendars : SKIPS_MAX.dates)) return 0;
    const dead = this.#runners.findIndex(({ process }) => !process.isAlive);
    if (dead >= 0) {
      this.#runners.splice(dead, 1);
      this.#quietUntilMs = nowMs + PATIENCE_MS;
    }
    if (this.#runners.length > 0 || nowMs < this.#quietUntilMs) {
      if (hasCalendars) source.noteWait(TICK_MS / 2);
      return 0;
    }
    const random = new Random(plan.seed, `skip ${count}`);
    const choices = this.#listSkipsMs(random.pick(PERIODS));
    if (choices.length === 0) return 0;
    load.extend(GAP_MS);
    return Math.ceil(random.pick(choices)) + LATE_MS;
  }

  #listSkipsMs(periods: number): number[] {
    const dateMs = this.#readDateMs();
    const leftMs = SKIPPED_MS_MAX - this.#skippedMs;
    const toCalendars = [...this.#calendars.values()].flatMap((nextTime) => {
      const timesMs = [nextTime(dateMs)];
      while (timesMs.length < periods && Number.isFinite(timesMs.at(-1))) timesMs.push(nextTime(timesMs.at(-1)!));
      const skipsMs = timesMs.map((timeMs) => timeMs - dateMs);
      return skipsMs.filter((ms) => Number.isFinite(ms) && (!this.#hasKeys || ms <= leftMs)).slice(-1);
    });
    const toDates = [...this.#datesMs.values()]
      .map((dueMs) => dueMs - dateMs)
      .filter((ms) => ms > FAR_MS && ms <= leftMs)
      .map((ms) => Math.min(leftMs, periods * ms));
    // Many keys with a TTL must not crowd out a schedule.
    return [...toCalendars, ...toDates.slice(0, toCalendars.length || Infinity)];
  }

  /** The date that a majority of the nodes has reached. */
  #readDateMs(): number {
    const datesMs = this.#getStage().cluster.nodes.map(({ clocks }) => clocks.wallMs());
    return datesMs.sort((one, other) => other - one)[Math.floor(datesMs.length / 2)]!;
  }
}

function nameRuns({ values }: WatchedCall): string {
  return `runs of the schedule ${JSON.stringify(values[0])}`;
}
