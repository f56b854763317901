/**
 * Log time (rules 8 and 9 in docs/internals/protocol-paxos.md) is a clock in milliseconds, with fractions,
 * that only log entries advance. All lifetimes are measured in it, so all replicas agree on what
 * has expired, whatever their own clocks show.
 */

/**
 * Returns the log time after a batch that the leader stamped with `stampMs`. Log time never goes
 * back.
 */
export function nextLogTimeMs(lastMs: number, stampMs: number): number {
  return stampMs > lastMs ? stampMs : lastMs;
}

/**
 * Computes the log time that a leader writes into its new batches. A node must create a new stamper
 * each time it becomes leader (rule 8).
 */
export class LogTimeStamper {
  readonly #openedLogTimeMs: number;
  readonly #openedMs: number;

  /**
   * @param openedLogTimeMs - the log time when the leader began to accept requests. It is at least
   * the log time of the last batch that the leader had applied.
   * @param openedMs - the time of the leader's monotonic clock when the leader began to accept
   * requests.
   */
  constructor(openedLogTimeMs: number, openedMs: number) {
    this.#openedLogTimeMs = openedLogTimeMs;
    this.#openedMs = openedMs;
  }

  /**
   * Returns the log time for a batch that is made when the leader's monotonic clock shows `nowMs`.
   */
  stampMs(nowMs: number): number {
    return this.#openedLogTimeMs + Math.max(0, nowMs - this.#openedMs);
  }
}
