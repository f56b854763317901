/**
 * Tells a date from a log time. Both count milliseconds, but log time starts at 0 with the cluster, so it needs 31 years
 * to reach the dates of this century. These bounds decide results, so they must be the same in all releases.
 */
import { isObject, isPersistentMap } from "@quorate/base";

/** September 2001. */
const DATES_FROM_MS = 1e12;
/** The year 2286. Programs use larger numbers, such as `Number.MAX_SAFE_INTEGER`, for "never". */
const DATES_END_MS = 1e13;

export function isInDateRange(ms: number): boolean {
  return ms >= DATES_FROM_MS && ms < DATES_END_MS;
}

/**
 * Whether a due date is a log time, a duration or a count of seconds. 0 means "at once".
 *
 * @param readDateMs - returns the present date, if it is known. A clock that was never set shows such dates itself.
 */
export function isTooSmallForDate(ms: number, readDateMs: () => number | null | undefined): boolean {
  return ms > 0 && ms < DATES_FROM_MS && (readDateMs() ?? Infinity) >= DATES_FROM_MS;
}

/** Returns the end of the message for such a due date. */
export function explainSmallDate(ms: number, now: string): string {
  return `${ms}, which is before September 2001 as a date, so it would be due at once. Write ${now} + delayMs, or 0 for at once.`;
}

/** Whether any part of `state` is that number, or a `Date` with it. This visits the whole state. */
export function holdsTime(state: unknown, ms: number): boolean {
  const parts = new Set<unknown>([state]);
  for (const part of parts) {
    if (part === ms) return true;
    if (!isObject(part) || ArrayBuffer.isView(part)) continue;
    if (Object.prototype.toString.call(part) === "[object Date]" && Number(part) === ms) return true;
    const isCollection = part instanceof Map || part instanceof Set || isPersistentMap(part);
    for (const each of isCollection ? (part as Iterable<unknown>) : Object.values(part))
      if (each === ms || isObject(each)) parts.add(each);
  }
  return false;
}
