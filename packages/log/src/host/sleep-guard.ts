import { type Clock, CLOCK_LAG_MS_MAX, LeaseClock, type LeaseTime } from "@quorate/base";
import { CLOCK_PAUSE_MS_MAX } from "@quorate/paxos";

/**
 * If the machine slept for at most this many milliseconds, as measured by its clocks, the leases
 * stay valid. Leases are safe during a real sleep of up to `CLOCK_PAUSE_MS_MAX`. But the measured
 * time may be too short by up to `CLOCK_LAG_MS_MAX`.
 */
const SLEEP_MS_MAX = CLOCK_PAUSE_MS_MAX - CLOCK_LAG_MS_MAX;

/**
 * Detects that the machine slept, and then voids all leases (rule 26). Only later rounds of
 * heartbeats can renew them.
 */
export class SleepGuard {
  readonly #clock: LeaseClock;
  readonly #voidLeases: () => void;
  /**
   * The monotonic clock may stop while the machine sleeps. This is the total time that it had
   * missed when the leases were last voided.
   */
  #missedMs = 0;

  constructor(clock: Clock, voidLeases: () => void) {
    this.#clock = new LeaseClock(clock);
    this.#voidLeases = voidLeases;
  }

  /**
   * Returns the time of the monotonic clock, in milliseconds. Voids all leases if the machine
   * slept.
   */
  nowMs(): number {
    const time = this.#clock.read();
    this.#detectSleep(time);
    return time.nowMs;
  }

  /**
   * Whether a lease that ends at `validUntilMs` is still valid. Reads the clocks again, since the
   * machine may have slept during the turn.
   */
  isLeaseValid(validUntilMs: number): boolean {
    const time = this.#clock.read();
    return !this.#detectSleep(time) && time.nowMs < validUntilMs;
  }

  /**
   * Voids all leases and returns true if the machine may have slept for longer than `SLEEP_MS_MAX`
   * since the leases were last voided.
   */
  #detectSleep({ nowMs, elapsedMsMax }: LeaseTime): boolean {
    const missedMs = elapsedMsMax - nowMs;
    if (missedMs - this.#missedMs <= SLEEP_MS_MAX) return false;
    this.#missedMs = missedMs;
    this.#voidLeases();
    return true;
  }
}
