import { asKnobs, QuorateError } from "@quorate/base";

/**
 * The limits of the session table. They affect the results of commands, so every replica of a group
 * must have the same limits, and they can never change. Images include them.
 *
 * The log keeps the result of each request until the client has confirmed its receipt
 * (`BatchCommand.releasedTo`). Until then, the result is _unreleased_.
 */
export interface SessionLimits {
  /**
   * Maximum number of living sessions. If it is reached, requests to open another session are
   * refused with `OVERLOADED`.
   */
  readonly sessionsMax: number;
  /**
   * Shortest lifetime of a session in milliseconds. If a client requests a shorter one, it gets
   * this lifetime. Use at least several election timeouts: otherwise a fail-over could expire
   * sessions whose clients are alive.
   */
  readonly ttlMsMin: number;
  /**
   * Longest lifetime of a session in milliseconds. If a client requests a longer one, it gets this
   * lifetime. After this time at the latest, the locks of a crashed client are released.
   */
  readonly ttlMsMax: number;
  /**
   * If a session has this many unreleased results, its further commands are refused with
   * `OVERLOADED`. Session commands, such as renewals, are still accepted, and so is its oldest open request.
   */
  readonly resultsMax: number;
  /**
   * If a session has this many unreleased results, the log evicts the session at its next request.
   * Renewals and refused commands leave results too, so a client that releases nothing would
   * otherwise fill the memory. An evicted session gets `SESSION_ENDED`, but keeps its locks and
   * ephemeral keys until it expires or is closed.
   */
  readonly settlementsMax: number;
  /**
   * Largest result, answer or event, in bytes. A command with a larger result is reverted and
   * refused with `TOO_LARGE`, if its machine supports `undo`. Otherwise the command stays applied,
   * and its result is dropped.
   */
  readonly resultBytesMax: number;
  /**
   * If the unreleased results of one session have this many bytes in total, its further commands
   * are refused with `OVERLOADED`. The result of the last accepted command is still stored in full,
   * so the total can be higher than this limit.
   */
  readonly unreleasedBytesMax: number;
  /**
   * Limit for the total size of the unreleased results of all sessions, in bytes. Once the total
   * reaches this limit, the log refuses the commands of each session that uses more than an equal
   * share: this limit divided by the number of sessions.
   *
   * Once the total reaches twice this limit, the log evicts the sessions with the largest results.
   * Otherwise a client with many sessions could keep all others from writing.
   */
  readonly unreleasedBytesTotalMax: number;
}

/** The default limits. */
export const SESSION_LIMITS: SessionLimits = {
  sessionsMax: 100_000,
  ttlMsMin: 100,
  ttlMsMax: 86_400_000,
  resultsMax: 1_024,
  settlementsMax: 4_096,
  resultBytesMax: 4 << 20,
  unreleasedBytesMax: 4 << 20,
  unreleasedBytesTotalMax: 256 << 20,
};

/** Memory that each stored result needs in addition to its own bytes. The limits count both. */
export const SETTLEMENT_OVERHEAD_BYTES = 64;

/**
 * Returns the limits in `changed`, and the defaults for all others.
 *
 * @throws QuorateError `BAD_OPTION` for a limit that is not a positive integer, or for limits that
 * contradict each other.
 */
export function sessionLimits(changed: Partial<SessionLimits>): SessionLimits {
  const limits = { ...asKnobs("session", SESSION_LIMITS), ...changed };
  for (const [name, value] of Object.entries(limits)) {
    if (!Number.isSafeInteger(value) || value < 1)
      throw badLimit(`${name} is ${String(value)}, not an integer of 1 or more`);
  }
  if (limits.ttlMsMin > limits.ttlMsMax)
    throw badLimit(`ttlMsMin ${limits.ttlMsMin} is above ttlMsMax ${limits.ttlMsMax}`);
  if (limits.resultsMax > limits.settlementsMax) {
    throw badLimit(`resultsMax ${limits.resultsMax} is above settlementsMax ${limits.settlementsMax}`);
  }
  return limits;
}

function badLimit(what: string): QuorateError {
  return new QuorateError("BAD_OPTION", `Limits of sessions: ${what}.`, { outcome: "not-applied" });
}
