/**
 * A timer has one due time. A date is stored as this number plus its milliseconds since 1970, so rooms,
 * images and exports need no second field. Log time would reach it after 176,000 years.
 */
export const DATE_BASE_MS = 5_555e12;

/** The date of a log (rule 45). */
export interface LogDate {
  /** Milliseconds since 1970 at the present step; null until a leader has set the date. */
  readonly nowMs: number | null;
  /** The same for a later step, unless the date is set again. Only leaders ask. */
  dateAt?(logTimeMs: number): number | null;
  /** Returns the log time at which the date reaches `dateMs`, unless it is set again. */
  logTimeOf(dateMs: number): number;
  /** From now on, the date is at least `dateMs`. */
  raiseTo(dateMs: number): void;
}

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
