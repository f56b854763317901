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

/**
 * Returns whether a job that runs once per period is due again.
 *
 * The job is due when 90 % of the period has passed since the start of the last successful run. So
 * a daily job is due at the same time on the next day, even if cron starts it a second earlier, or
 * if that day has only 23 hours because daylight saving time begins. The clocks of the machines may
 * also differ by up to a tenth of the period.
 *
 * It is sufficient if this time has passed either by the wall clock or in log time, the clock of
 * the replicated log. With the wall clock alone, a machine whose clock is far ahead could record a
 * start in the future, and the job would not run again for a long time. Log time does not depend on
 * wall clocks, and runs no faster than real time.
 */
export function isDue(last: LastRun | null, nowMs: number, logNowMs: number, periodMs: number): boolean {
  if (last === null) return true;
  const passedMs = Math.max(nowMs - last.startedAtMs, logNowMs - last.startedLogMs);
  return passedMs >= periodMs * (1 - EARLY_FRACTION);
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
  const run: LastRun = { startedAtMs, startedLogMs: logTimeMs, by: quorate.owner };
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
