import { compare, operation, type TransactionResult } from "@quorate/kv";
import type { HeldLock } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { retryWhileDiskFull } from "./holding.ts";
import { toolsOf } from "./tools.ts";

/** The last successful run of a job under a lock. */
export interface LastRun {
  /** When the run started, by the wall clock of its machine, in milliseconds since 1970. */
  readonly startedAtMs: number;
  /** When the run started, in log time, in milliseconds. */
  readonly startedLogMs: number;
  /**
   * How long before its nominal time the run started, by the wall clock. Negative if it was late. Absent in records of
   * calendars and of releases up to 0.8.0, and then 0.
   */
  readonly earlyMs?: number;
  /** Like `earlyMs`, in log time. */
  readonly earlyLogMs?: number;
  /** The process that ran it, as `host:pid`. */
  readonly by: string;
  /** For a job with a calendar: when the run started or the calendar began, by the clocks of the cluster. */
  readonly dateMs?: number;
  /** The calendars that callers have passed since then. During a deploy, the old and the new one take turns. */
  readonly calendars?: readonly FollowedCalendar[];
}

/** A calendar whose times count after the date `sinceMs`. */
export interface FollowedCalendar {
  readonly cron: string;
  readonly timeZone: string;
  readonly sinceMs: number;
}

/**
 * Shortest period of a job, in milliseconds. The clocks of machines may differ too much for a
 * shorter one.
 */
export const PERIOD_MS_MIN = 60_000;

/** Fraction of the period by which a run may start early. */
const EARLY_FRACTION = 0.1;
/** Fraction of the period by which the clocks of machines may differ. */
const SKEW_FRACTION = 0.1;

/**
 * Returns whether a job that runs once per period is due again.
 *
 * Nominal times are one period apart. The job is due a tenth of the period before its next nominal
 * time, but never within nine tenths of a period after the start of the last successful run. So a
 * daily job is due at the same time on the next day, even if cron starts it a second earlier, or if
 * that day has only 23 hours because daylight saving time begins. An early run does not move the
 * nominal times, so the margin does not add up.
 *
 * It is sufficient if this time has passed either by the wall clock or in log time, the clock of
 * the replicated log. With the wall clock alone, a machine whose clock is far ahead could record a
 * start in the future, and the job would not run again for a long time. Log time does not depend on
 * wall clocks, and runs no faster than real time.
 */
export function isDue(last: LastRun | null, nowMs: number, logNowMs: number, periodMs: number): boolean {
  if (last === null) return true;
  const hasPassed = (passedMs: number, earlyMs: number = 0): boolean =>
    passedMs >= periodMs * (1 - EARLY_FRACTION) + Math.max(0, limitEarly(earlyMs, periodMs));
  return hasPassed(nowMs - last.startedAtMs, last.earlyMs) || hasPassed(logNowMs - last.startedLogMs, last.earlyLogMs);
}

/** Returns the record of a run that starts now. */
export function nextRun(last: LastRun | null, nowMs: number, logNowMs: number, periodMs: number, by: string): LastRun {
  const run = { startedAtMs: nowMs, startedLogMs: logNowMs, by };
  if (last === null) return run;
  const earlyAfter = (passedMs: number, earlyMs: number = 0): number =>
    limitEarly(limitEarly(earlyMs, periodMs) + periodMs - passedMs, periodMs);
  return {
    ...run,
    earlyMs: earlyAfter(nowMs - last.startedAtMs, last.earlyMs),
    earlyLogMs: earlyAfter(logNowMs - last.startedLogMs, last.earlyLogMs),
  };
}

/**
 * A run that is late by more than the margin starts the nominal times anew, so missed periods are not made up for. A
 * run is too early only by a clock that is wrong or has stood still, or after the period was shortened.
 */
function limitEarly(earlyMs: number, periodMs: number): number {
  if (earlyMs < -periodMs * EARLY_FRACTION) return 0;
  return Math.min(earlyMs, Math.floor(periodMs * (EARLY_FRACTION + SKEW_FRACTION)));
}

/** The result of `checkPeriod`: whether a job that runs once per period is due now. */
export type PeriodCheck =
  /** The job has already run in this period. */
  | { readonly isDue: false; readonly last: LastRun }
  | {
      readonly isDue: true;
      /**
       * Records a successful run. Returns false if the lock was lost meanwhile: another machine may
       * then have run the job at the same time.
       */
      record(): Promise<boolean>;
    };

/**
 * Checks whether the job that runs under a lock is due. Call it while holding the lock. If the job
 * is due, the result has a function that records a successful run.
 */
export async function checkPeriod(
  quorate: Quorate,
  held: HeldLock,
  periodMs: number,
  options: CallOptions = {},
): Promise<PeriodCheck> {
  const { entry, logTimeMs } = await quorate.kv.read(runKey(held), options);
  const last = entry === null ? null : (JSON.parse(entry.text) as LastRun);
  const startedAtMs = toolsOf(quorate).clock.wallMs();
  if (last !== null && !isDue(last, startedAtMs, logTimeMs, periodMs)) return { isDue: false, last };
  const run = nextRun(last, startedAtMs, logTimeMs, periodMs, quorate.owner);
  return { isDue: true, record: () => recordRun(quorate, held, run) };
}

export const RUNS_PREFIX = "quorate/runs/";

export function runKey({ names }: HeldLock): string {
  return RUNS_PREFIX + names[0];
}

/**
 * Returns false if the lock was lost.
 *
 * @param remaining - returns the limits of the next request. By default, it may take as long as the lock lasts.
 */
export async function recordRun(
  quorate: Quorate,
  held: HeldLock,
  run: LastRun,
  remaining: () => CallOptions = () => ({ timeoutMs: Math.max(1, held.remainingMs()) }),
): Promise<boolean> {
  const commit = (): Promise<TransactionResult> =>
    quorate.kv
      .transaction()
      .when(compare.lockHeld(held.names[0]!, held.token))
      .do(operation.put(runKey(held), JSON.stringify(run)))
      .commit(remaining());
  const mayRetry = (): boolean => held.remainingMs() > 0 && remaining().timeoutMs !== 1;
  const { succeeded } = await retryWhileDiskFull(toolsOf(quorate), commit, mayRetry);
  return succeeded;
}
