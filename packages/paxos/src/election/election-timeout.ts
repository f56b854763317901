import { FadingMaximum } from "./fading-maximum.ts";

/**
 * While delays are long, the timeout is one heartbeat interval plus this many times the longest
 * recent delay.
 */
const DELAY_FACTOR = 4;
/** The timeout grows to at most this many times the configured one. */
const TIMEOUT_GROWTH_MAX = 8;

/**
 * Computes how long a node waits for a silent leader, or a leader for a silent quorum.
 *
 * A fixed timeout is wrong on most machines. A short one deposes healthy leaders whenever
 * processors are busy, and a long one delays every real fail-over. So the timeout grows immediately
 * with the delays that this node measures, and then shrinks back to the configured value.
 *
 * The timeout only affects how soon a new leader is elected. Safety and leases do not depend on it.
 */
export class ElectionTimeout {
  private readonly baseMs: number;
  private readonly heartbeatMs: number;
  /** By how much recent silences of peers exceeded a heartbeat interval. */
  private readonly delaysMs = new FadingMaximum();

  /**
   * @param baseMs - the configured timeout in milliseconds, used while no delay is measured.
   * @param heartbeatMs - the heartbeat interval in milliseconds.
   */
  constructor(baseMs: number, heartbeatMs: number) {
    this.baseMs = baseMs;
    this.heartbeatMs = heartbeatMs;
  }

  /** Returns the timeout at `nowMs`, in milliseconds. */
  timeoutAt(nowMs: number): number {
    const delayMs = this.delaysMs.at(nowMs);
    if (delayMs === 0) return this.baseMs;
    const wantedMs = this.heartbeatMs + DELAY_FACTOR * delayMs;
    return Math.min(Math.max(this.baseMs, wantedMs), this.baseMs * TIMEOUT_GROWTH_MAX);
  }

  /**
   * Records that a peer was silent for `silentMs` and then sent a message. A peer normally sends
   * something every heartbeat interval.
   *
   * A silence longer than the greatest possible timeout is ignored. Even that timeout would have
   * expired, so a longer timeout would only have delayed the election.
   */
  recordSilence(silentMs: number, nowMs: number): void {
    if (silentMs <= this.baseMs * TIMEOUT_GROWTH_MAX) this.delaysMs.record(silentMs - this.heartbeatMs, nowMs);
  }
}
