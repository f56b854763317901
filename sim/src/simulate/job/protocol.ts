/**
 * How a job of `quorate simulate` talks to that command.
 *
 * A job is a process that runs the user's file. In it, `simulate` takes its seeds from the command, and reports to it.
 * The job writes a request as one line of JSON, and blocks until the reply has arrived. So nothing of this is pending
 * during a run, and the process looks to the user's code as it does under `node FILE`.
 *
 * For each call of `simulate`, one call at a time:
 * 1. `begin`
 * 2. `next`, until there is no seed. After a failed run: `claim`, and unless it is known, `mayShrink` and `saved`.
 * 3. `end`
 */

/** The environment variable that makes a process a job. Its value is a `JobVariable` as JSON. */
export const JOB_VARIABLE = "QUORATE_SIMULATION_JOB";
/** The file descriptor of the job's socket. */
export const JOB_FD = 3;

export interface JobSettings {
  /** The release of the command. The file may import another one. */
  readonly release: string;
  /** The saved run to repeat, in place of a search. */
  readonly replayFile?: string;
}

export interface JobVariable extends JobSettings {
  /** A child of the job may inherit the variable, but `JOB_FD` is another file there. */
  readonly commandPid: number;
}

/** What some runs of one simulation have shown. */
export interface Figures {
  readonly runs: number;
  readonly simulatedSeconds: number;
  readonly counts: Readonly<Record<string, number>>;
}

/** A failed run, before it is shrunk. */
export interface Sighting {
  /** Names the check that has failed. */
  readonly check: string;
  /** The same for all runs that fail that check in the same way. */
  readonly kind: string;
  /** The first line of its report. */
  readonly title: string;
}

/** The requests of a job. */
export interface JobRequests {
  /** `name` is the place of the call, and `seed` its option of that name. */
  begin(simulation: { readonly name: string; readonly seed: number }): null;
  /** Takes the figures since `begin`. Returns the next seed, or else the figures of all jobs. */
  next(figures: Figures): { readonly seed: number } | { readonly seed: null; readonly totals: Figures };
  /** Returns the folder into which to save the failure; null if it needs no saving. */
  claim(sighting: Sighting): string | null;
  mayShrink(): boolean;
  /** The failure of the last `claim` is saved. */
  saved(failure: { readonly text: string; readonly file: string }): null;
  /** `summary` is of the totals. `miss` is the report of a U13, if the runs since `begin` have tested nothing. */
  end(verdict: { readonly summary: string; readonly totalRuns: number; readonly miss: string | null }): null;
  /** Takes the report of the replay; null if it has passed. */
  replayed(text: string | null): null;
  print(text: string): null;
  /** The simulator itself has thrown an error, so the search cannot go on. */
  abort(error: { readonly message: string; readonly isOfInput: boolean }): null;
}

export interface JobRequest {
  readonly name: keyof JobRequests;
  readonly values: readonly unknown[];
}
