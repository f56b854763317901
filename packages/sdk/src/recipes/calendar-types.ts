/** When a job is due. */
export interface Calendar {
  /** Minute, hour, day of the month, month and day of the week: `0 20 * * FRI`. */
  readonly cron: string;
  /** A name such as `Europe/Berlin` or `UTC`. There is no default, because machines may differ. */
  readonly timeZone: string;
}

/** Options of `schedule`. */
export interface ScheduleOptions extends Calendar {
  /** Ends the schedule in this process. A run that has begun goes on. */
  readonly signal?: AbortSignal;
  /** A run loses its lock after so many milliseconds: its signal aborts, and it has failed. The default is 0: no limit. */
  readonly holdMsMax?: number;
  /** Called when a run has failed, which is then repeated within a minute. By default, the error becomes a warning. */
  readonly onFailed?: (error: unknown) => void;
}
