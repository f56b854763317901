import type { Clock } from "./clock.ts";

/**
 * A `LeaseClock` may lag behind real time by at most this many milliseconds, in addition to the
 * drift of the clocks. Clients therefore stop relying on their sessions and locks this much
 * earlier.
 */
export const CLOCK_LAG_MS_MAX = 15;

/**
 * `LeaseClock.read` reads the uptime again if the last reading is at least this many milliseconds
 * old. A shorter interval would gain nothing, since the uptime advances in steps of 10 ms.
 *
 * If the wall clock and the monotonic clock disagree, `read` does not wait for this interval,
 * because the machine may have slept.
 */
const UPTIME_READING_INTERVAL_MS = 10;
/**
 * The wall clock advances in steps of 1 ms, so it is often slightly behind the time that
 * `LeaseClock` has counted. If it is behind by more than this many milliseconds, it was set back or
 * runs too slowly.
 */
const WALL_BEHIND_MS_MAX = 4;
/**
 * If reading the uptime took longer than this many milliseconds, the machine may have slept
 * meanwhile. The next call of `LeaseClock.read` then reads the uptime again.
 */
const SLOW_READING_MS = 1;

/**
 * One reading of a `LeaseClock`. Only differences between two readings of the same clock have a
 * meaning.
 */
export interface LeaseTime {
  /** The time of the monotonic clock, which may have stopped while the machine slept. */
  readonly nowMs: number;
  /**
   * Time that has certainly passed, according to the monotonic clock and the uptime. It includes
   * the time that the machine slept. The uptime is coarse, so this value may gain up to 10 ms in
   * total without any sleep.
   */
  readonly elapsedMsMin: number;
  /**
   * Time that may have passed: `elapsedMsMin`, plus the time that only the wall clock has counted.
   * During that additional time, a virtual machine may have been paused. But it is also possible
   * that the wall clock was only set forward.
   *
   * This value lags behind real time by at most the drift of the clocks and `CLOCK_LAG_MS_MAX`.
   * `LeaseClock` describes the only exception.
   */
  readonly elapsedMsMax: number;
}

/**
 * Measures how long a lease has been running, even if the machine sleeps or its clocks are set
 * (rule 26 in docs/internals/protocol-paxos.md).
 *
 * No single clock is sufficient:
 *
 * - The monotonic clock is exact, but stops while a Linux machine sleeps.
 * - The uptime includes sleep and cannot be set, but it is coarse and slow to read.
 * - Both stop while the host of a virtual machine pauses it. Only the wall clock is corrected
 *   afterwards, but it can be set to any time at any moment.
 *
 * So this class combines the three clocks. It counts time as soon as one of them has counted it. If
 * this is too much time, a lease only has to be renewed earlier.
 *
 * The measured time never lags behind real time by more than the drift of the clocks and
 * `CLOCK_LAG_MS_MAX`, with one exception. After a pause of a virtual machine, some time may pass
 * before the wall clock is corrected. Until then, no program inside the machine can notice the
 * pause. Only fencing tokens then stop the writes of a client that has lost its lock.
 *
 * The uptime is read only if the wall clock and the monotonic clock have advanced by different
 * amounts, or if the last reading of the uptime is 10 ms old.
 */
export class LeaseClock {
  readonly #clock: Clock;
  /** Time that the machine slept while the monotonic clock stood still. */
  #sleptMs = 0;
  /** Time that passed only according to the wall clock. */
  #wallClockOnlyMs = 0;
  /**
   * Offsets that are added to the uptime and to the wall clock, so that they begin at the same
   * value as the monotonic clock.
   */
  readonly #uptimeBaseMs: number;
  #wallBaseMs: number;
  /** How far the last adjustment of `#wallBaseMs` has left the wall clock behind. It hides so much of the next pause. */
  #wallSlackMs = 0;
  #uptimeDueMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
    const uptimeMs = clock.uptimeMs();
    const wallMs = clock.wallMs();
    const nowMs = clock.nowMs();
    this.#uptimeBaseMs = nowMs - uptimeMs;
    this.#wallBaseMs = nowMs - wallMs;
  }

  read(): LeaseTime {
    const clock = this.#clock;
    // Read the wall clock between two readings of the monotonic clock. The wall clock counts as
    // ahead only if it is ahead of both readings, and as behind only if it is behind both.
    // Otherwise, a slow reading would look like a jump of the wall clock.
    const beforeMs = clock.nowMs();
    const wallMs = clock.wallMs() + this.#wallBaseMs;
    let nowMs = clock.nowMs();
    const missedMs = this.#sleptMs + this.#wallClockOnlyMs;
    const clocksDisagree = wallMs > nowMs + missedMs || wallMs < beforeMs + missedMs - WALL_BEHIND_MS_MAX;
    if (clocksDisagree || nowMs >= this.#uptimeDueMs) nowMs = this.#countSleep(nowMs);
    const elapsedMsMin = nowMs + this.#sleptMs;
    if (wallMs > elapsedMsMin + this.#wallClockOnlyMs) {
      this.#wallClockOnlyMs = wallMs + this.#wallSlackMs - elapsedMsMin;
      this.#wallBaseMs += this.#wallSlackMs;
      this.#wallSlackMs = 0;
    } else {
      // If the wall clock was set back or stands still, adjust its offset. Otherwise `wallMs` would
      // stay behind the other clocks, and a later pause of the virtual machine could go unnoticed.
      const wallMsMin = beforeMs + this.#sleptMs + this.#wallClockOnlyMs - WALL_BEHIND_MS_MAX;
      if (wallMs < wallMsMin) {
        this.#wallBaseMs += wallMsMin - wallMs;
        this.#wallSlackMs = WALL_BEHIND_MS_MAX;
      }
    }
    return { nowMs, elapsedMsMin, elapsedMsMax: elapsedMsMin + this.#wallClockOnlyMs };
  }

  /**
   * Reads the uptime and updates `#sleptMs`. Returns the time of the monotonic clock after that.
   */
  #countSleep(beforeMs: number): number {
    const uptimeMs = this.#clock.uptimeMs() + this.#uptimeBaseMs;
    const nowMs = this.#clock.nowMs();
    if (uptimeMs > nowMs + this.#sleptMs) this.#sleptMs = uptimeMs - nowMs;
    this.#uptimeDueMs = nowMs - beforeMs > SLOW_READING_MS ? nowMs : nowMs + UPTIME_READING_INTERVAL_MS;
    return nowMs;
  }
}
