/** While it sheds, a client lets a request wait for this share of its timeout. */
const PATIENCE_SHARE = 0.1;
/** Shedding ends when nothing was missed or shed for this long, plus that wait. */
const QUIET_MS = 1_000;
/** Timeouts that differ by less than this factor count as equal, because a lookup may have taken a part of one. */
const SIMILAR = 1.25;

/**
 * Tells an overload from a burst. A backlog is no overload until requests keep missing their deadlines in it. From then
 * on, requests fail after a short wait, as in CoDel. So those that are sent are fresh, and the backlog ends with the
 * overload. Requests with a longer timeout than the missed ones are spared. Shedding ends when the client has caught up.
 */
export class Shedding {
  #timeoutMs = 0;
  #firstMissMs = 0;
  #endMs = -Infinity;
  #isOn = false;

  /** Notes that a request cannot succeed in time, although others are answered. */
  noteMiss(timeoutMs: number, nowMs: number): void {
    if (nowMs >= this.#endMs || timeoutMs > SIMILAR * this.#timeoutMs) {
      this.#timeoutMs = timeoutMs;
      this.#firstMissMs = nowMs;
      this.#isOn = false;
    } else if (SIMILAR * timeoutMs < this.#timeoutMs) return;
    // After an outage, only the first few requests are late.
    this.#isOn ||= nowMs - this.#firstMissMs >= PATIENCE_SHARE * timeoutMs;
    this.#prolong(nowMs);
  }

  /** Must be called if a request need not wait. Otherwise, each shed burst would prolong the shedding for the next. */
  stop(): void {
    this.#endMs = -Infinity;
  }

  /** Returns whether a request that has waited this long is shed. */
  sheds(timeoutMs: number, waitedMs: number, nowMs: number): boolean {
    if (!this.#isOn || nowMs >= this.#endMs) return false;
    if (timeoutMs > SIMILAR * this.#timeoutMs || waitedMs <= PATIENCE_SHARE * timeoutMs) return false;
    this.#prolong(nowMs);
    return true;
  }

  #prolong(nowMs: number): void {
    this.#endMs = nowMs + QUIET_MS + PATIENCE_SHARE * this.#timeoutMs;
  }
}
