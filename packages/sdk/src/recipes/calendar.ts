import { QuorateError } from "@quorate/base";
import type { HeldLock } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { Cron } from "croner";
import type { Quorate } from "../connection.ts";
import type { Calendar } from "./calendar-types.ts";
import { readClusterDate } from "./cluster-date.ts";
import { type FollowedCalendar, type LastRun, type PeriodCheck, recordRun, runKey } from "./period.ts";

const CALENDARS_MAX = 8;

/** Returns the first time of a calendar after a date; Infinity if there is none. */
type NextTime = (afterMs: number) => number;

/** @throws QuorateError `BAD_OPTION` for an invalid expression or time zone, and for a calendar without any time. */
export function parseCalendar({ cron, timeZone }: Calendar, caller: string = "oncePer"): NextTime {
  try {
    // Croner would take a text with a colon for a single date.
    if (cron.includes(":")) throw new TypeError("it is not a cron expression");
    // By default, a job at "30 2,14 * * *" would run twice, or not at all, when the clocks change.
    const times = new Cron(cron, { timezone: timeZone, mode: "5-part", fixedTimeRule: "no-wildcard" });
    // The public method only adds a reading of the system's clock, which `simulate` forbids. So Croner is pinned.
    const nextTime: NextTime = (afterMs) => times["_nextTarget"](new Date(afterMs))?.getTime() ?? Infinity;
    if (nextTime(Date.UTC(2024, 0)) === Infinity) throw new TypeError("no date matches it");
    return nextTime;
  } catch (cause) {
    const what = `${JSON.stringify(cron)} in time zone ${JSON.stringify(timeZone)}`;
    const message = `${caller}: the calendar ${what} is invalid: ${(cause as Error).message}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", cause });
  }
}

/**
 * Returns whether a time of a job's newest calendar has come by `dateMs`, and no run has succeeded since. Returns null
 * unless `record` is a `LastRun` with a calendar: any client may have written it.
 */
export function hasMissedTime(record: string, dateMs: number): boolean | null {
  try {
    const calendar = (JSON.parse(record) as LastRun).calendars?.at(-1);
    return calendar === undefined ? null : parseCalendar(calendar)(calendar.sinceMs) <= dateMs;
  } catch {
    return null;
  }
}

/**
 * Like `checkPeriod`. The job is due if a time of the calendar has come since its last run began. After an edit, only
 * the times since the first call with the new calendar count.
 */
export async function checkCalendar(
  quorate: Quorate,
  held: HeldLock,
  { cron, timeZone }: Calendar,
  remaining: () => CallOptions,
): Promise<PeriodCheck> {
  const { entry, logTimeMs } = await quorate.kv.read(runKey(held), remaining());
  const last = entry === null ? null : (JSON.parse(entry.text) as LastRun);
  const dateMs = await readClusterDate(quorate, remaining());
  const own: FollowedCalendar = { cron, timeZone, sinceMs: dateMs };
  const run: LastRun = { startedAtMs: dateMs, startedLogMs: logTimeMs, by: quorate.owner, dateMs, calendars: [own] };
  const due: PeriodCheck = { isDue: true, record: () => recordRun(quorate, held, run) };
  // If the lock was lost, the calendar begins with the next call.
  const begin = (record: LastRun): Promise<PeriodCheck> =>
    recordRun(quorate, held, record, remaining).then(() => ({ isDue: false, last: record }));
  if (last?.dateMs === undefined) return begin(run);
  const hasCome = (calendar: FollowedCalendar): boolean => parseCalendar(calendar)(calendar.sinceMs) <= dateMs;
  const sinceLastRun = { ...own, sinceMs: last.dateMs };
  const { calendars = [] } = last;
  const known = calendars.find((each) => each.cron === cron && each.timeZone === timeZone);
  if (known !== undefined) return hasCome(known) ? due : { isDue: false, last };
  // A run that a release up to 0.2.0 has stored has no calendar.
  if (calendars.length === 0) return hasCome(sinceLastRun) ? due : begin({ ...last, calendars: [sinceLastRun] });
  // An edit must not drop a run that the old and the new calendar both miss.
  if (hasCome(sinceLastRun) && calendars.some(hasCome)) return due;
  return begin({ ...last, calendars: [...calendars, own].slice(-CALENDARS_MAX) });
}
