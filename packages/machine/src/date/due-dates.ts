import type { LogDate } from "../contract/extensions.ts";

/**
 * A timer has one due time. A date is stored as this number plus its milliseconds since 1970, so rooms,
 * images and exports need no second field. Log time would reach it after 176,000 years.
 */
export const DATE_BASE_MS = 5_555e12;

export function dueMsOfDate(dateMs: number): number {
  return DATE_BASE_MS + Math.max(0, Math.ceil(dateMs));
}

export function isDate(dueMs: number): boolean {
  return dueMs >= DATE_BASE_MS;
}

/** Converts a due time to log time, if it is a date. */
export function inLogTime(dueMs: number, date: LogDate | null | undefined): number {
  return isDate(dueMs) ? (date?.logTimeOf(dueMs - DATE_BASE_MS) ?? dueMs) : dueMs;
}
