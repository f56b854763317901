import { CLOCK_LAG_MS_MAX, type LeaseClock, type LeaseTime } from "@quorate/base";

/**
 * The default bound on the drift of any clock against real time: 2 %. Time daemons must not slew
 * clocks faster than that. For chrony, set `maxslewrate 10000`: its default is over 8 %.
 */
export const DRIFT_DEFAULT = 0.02;

/**
 * Returns for how long a client may rely on a session or lock that the log granted for `ttlMs`
 * (rule 25 in docs/internals/protocol-paxos.md). The result is in milliseconds of the client's `LeaseClock`,
 * counted from when the client sent the request.
 *
 * The log cannot grant the lock to another client before that time is over. The proof, with ρ as
 * the bound on drift:
 *
 * 1. The log counts `ttlMs` from when it applies the request, which is after the request was sent.
 * 2. Log time follows the clocks of leaders, so it runs at most 1 + ρ times as fast as real time.
 *    So at least ttl / (1 + ρ) of real time pass before the log expires the grant.
 * 3. The client's clock runs at least 1 − ρ times as fast as real time, and lags by at most
 *    `CLOCK_LAG_MS_MAX` in addition. So during that real time, it advances by at least
 *    ttl · (1 − ρ) / (1 + ρ) − `CLOCK_LAG_MS_MAX`. This function returns that value.
 *
 * @param ttlMs - the lifetime that the log granted, in milliseconds of log time.
 * @param drift - ρ, from 0 to less than 1.
 */
export function localLeaseMs(ttlMs: number, drift: number = DRIFT_DEFAULT): number {
  return (ttlMs * (1 - drift)) / (1 + drift) - CLOCK_LAG_MS_MAX;
}

/**
 * Measures how long a client may rely on its session or lock without asking the log again. Each
 * grant or renewal that the log confirms starts a new `LocalLease`. A `LocalLease` ends before the
 * log can end the session or grant the lock to another client (rule 25).
 */
export class LocalLease {
  /**
   * When the client sent the first copy of the confirmed request. The lease is counted from then,
   * because the log may have applied that copy and answered later copies with the first result.
   */
  readonly sent: LeaseTime;
  readonly #clock: LeaseClock;
  readonly #spanMs: number;

  constructor(clock: LeaseClock, sent: LeaseTime, ttlMs: number, drift: number = DRIFT_DEFAULT) {
    this.#clock = clock;
    this.sent = sent;
    this.#spanMs = localLeaseMs(ttlMs, drift);
  }

  /**
   * Returns for how many milliseconds the client may still rely on the session or lock. At 0 or
   * less, the client must not rely on it any more. The value drops immediately if the machine slept
   * or the wall clock was set forward.
   */
  remainingMs(now: LeaseTime = this.#clock.read()): number {
    return this.#spanMs - (now.elapsedMsMax - this.sent.elapsedMsMax);
  }

  /**
   * Returns after how many milliseconds this lease has certainly ended.
   *
   * If the wall clock alone jumps ahead, `remainingMs()` drops immediately, but this value does
   * not. The jump does not prove that time has passed, because somebody may have set the clock. If
   * only `remainingMs()` is 0 or less, the client must ask the log whether it still has the session
   * or lock.
   */
  endsInMs(now: LeaseTime = this.#clock.read()): number {
    return this.#spanMs - (now.elapsedMsMin - this.sent.elapsedMsMin);
  }

  /** Returns whether this lease ends later than `other`. */
  isLongerThan(other: LocalLease): boolean {
    return this.sent.elapsedMsMax + this.#spanMs > other.sent.elapsedMsMax + other.#spanMs;
  }
}
