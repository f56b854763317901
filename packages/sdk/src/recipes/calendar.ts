import { QuorateError } from "@quorate/base";
import type { HeldLock } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { Cron } from "croner";
import type { Quorate } from "../connection.ts";
import { readClusterDate } from "./cluster-date.ts";
import { type LastRun, type PeriodCheck, recordRun, runKey } from "./period.ts";

/** When a job is due. */
export interface Calendar {
  /** Minute, hour, day of the month, month and day of the week: `0 20 * * FRI`. */
  readonly cron: string;
  /** A name such as `Europe/Berlin` or `UTC`. There is no default, because machines may differ. */
  readonly timeZone: string;
}

/** Returns the first time of a calendar after a date; Infinity if there is none. */
type NextTime = (afterMs: number) => number;

/** @throws QuorateError `BAD_OPTION` for an invalid expression or time zone, and for a calendar without any time. */
export function parseCalendar({ cron, timeZone }: Calendar): NextTime {
  try {
    // Croner would take a text with a colon for a single date.
    if (cron.includes(":")) throw new TypeError("it is not a cron expression");
    // By default, a job at "30 2,14 * * *" would run twice, or not at all, when the clocks change.
    const times = new Cron(cron, { timezone: timeZone, mode: "5-part", fixedTimeRule: "no-wildcard" });
    const nextTime: NextTime = (afterMs) => times.nextRun(new Date(afterMs))?.getTime() ?? Infinity;
    if (nextTime(Date.UTC(2024, 0)) === Infinity) throw new TypeError("no date matches it");
    return nextTime;
  } catch (cause) {
    const what = `${JSON.stringify(cron)} in time zone ${JSON.stringify(timeZone)}`;
    const message = `oncePer: the calendar ${what} is invalid: ${(cause as Error).message}`;
    throw new QuorateError("BAD_OPTION", "not-applied", message, {}, null, cause);
  }
}

/** Like `checkPeriod`. The job is due if a time of the calendar has come since its last run began. */
export async function checkCalendar(
  quorate: Quorate,
  held: HeldLock,
  nextTime: NextTime,
  options: CallOptions,
): Promise<PeriodCheck> {
  const { entry, logTimeMs } = await quorate.kv.read(runKey(held), options);
  const last = entry === null ? null : (JSON.parse(entry.text) as LastRun);
  const dateMs = await readClusterDate(quorate, options);
  const run: LastRun = { startedAtMs: dateMs, startedLogMs: logTimeMs, by: quorate.owner, dateMs };
  const record = (): Promise<boolean> => recordRun(quorate.kv, held, run);
  if (last?.dateMs !== undefined)
    return nextTime(last.dateMs) <= dateMs ? { isDue: true, record } : { isDue: false, last };
  // The calendar begins now. If the lock was lost, it begins with the next call.
  await record();
  return { isDue: false, last: run };
}
