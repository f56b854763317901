import { type Clock, describeThrown, QuorateError } from "@quorate/base";

/** Minimum time in milliseconds between two reports of bugs in one duty. Those in between are only counted. */
const REPORT_INTERVAL_MS = 10_000;

/**
 * Sorts the errors of a node's background work. A `QuorateError` is expected, and becomes the status of its duty.
 * Anything else is a bug of Quorate. The duty goes on either way, because the logs hold what it has not finished.
 */
export class Bugs {
  /** Number of bugs since the node started. */
  count = 0;
  /** Description of the latest one; empty if there is none. */
  last = "";
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #report: (bug: QuorateError) => void;
  readonly #reportedMs = new Map<string, number>();

  constructor(clock: Pick<Clock, "nowMs">, report: (bug: QuorateError) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** Returns an expected error as it is. Reports any other, and returns it as the cause of an `ASSERTION`. */
  triage(duty: string, error: unknown): QuorateError {
    if (error instanceof QuorateError) return error;
    this.count += 1;
    this.last = `a bug in Quorate (${duty}): ${describeThrown(error)}. The node keeps running. Report the bug with the stack in the node's log`;
    const bug = new QuorateError("ASSERTION", this.last, { outcome: "unknown", detail: { duty }, cause: error });
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#reportedMs.get(duty) ?? -Infinity) < REPORT_INTERVAL_MS) return bug;
    this.#reportedMs.set(duty, nowMs);
    this.#report(bug);
    return bug;
  }

  /** Runs work that no caller waits for. If it throws or rejects, `onError` gets the result of `triage`. */
  guard(duty: string, work: () => unknown, onError: (error: QuorateError) => void = () => undefined): void {
    const fail = (error: unknown): void => onError(this.triage(duty, error));
    try {
      const result = work();
      if (result instanceof Promise) result.catch(fail);
    } catch (error) {
      fail(error);
    }
  }
}

/** Returns an expected error, and throws any other on to the duty that reports it. */
export function unlessBug(error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  throw error;
}
