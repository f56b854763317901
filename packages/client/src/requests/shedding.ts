/** While it sheds, a client lets a request wait for this share of its timeout. */
const PATIENCE_SHARE = 0.1;
/** Shedding ends when nothing was missed or shed for this long, plus that wait and one latency. */
const QUIET_MS = 1_000;
/** A client has not caught up while its requests in flight take longer than this. */
const SLOW_ANSWER_MS = 1_000;
/** Timeouts that differ by less than this factor count as equal, because a lookup may have taken a part of one. */
const SIMILAR = 1.25;

/**
 * Tells an overload from a burst. A backlog is no overload until requests keep missing their deadlines in it. From then
 * on, requests fail after a short wait, as in CoDel. So those that are sent are fresh, and the backlog ends with the
 * overload. Requests with a longer timeout than the missed ones are spared. Shedding ends when the client has caught up.
 */
export class Shedding {
  readonly #latencyMs: () => number;
  #timeoutMs = 0;
  #firstMissMs = 0;
  #endMs = -Infinity;
  #isOn = false;

  /** @param latencyMs - returns how long the last answer took. */
  constructor(latencyMs: () => number) {
    this.#latencyMs = latencyMs;
  }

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

  /**
   * Must be called if a request need not wait. Otherwise, each shed burst would prolong the shedding for the next.
   *
   * @param isAlone - whether no other request is in flight.
   */
  notePass(isAlone: boolean): void {
    // Slow answers widen the window, which empties the queue once. The backlog has then only moved to the server.
    if (isAlone || this.#latencyMs() <= SLOW_ANSWER_MS) this.#endMs = -Infinity;
  }

  /** Returns whether a request that has waited this long is shed. */
  sheds(timeoutMs: number, waitedMs: number, nowMs: number): boolean {
    if (!this.#isOn || nowMs >= this.#endMs) return false;
    if (timeoutMs > SIMILAR * this.#timeoutMs || waitedMs <= PATIENCE_SHARE * timeoutMs) return false;
    this.#prolong(nowMs);
    return true;
  }

  #prolong(nowMs: number): void {
    // A request is shed only in its turn, which comes with an answer. So a pause between answers is not quiet.
    const untilTurnMs = this.#isOn ? this.#latencyMs() : 0;
    this.#endMs = nowMs + QUIET_MS + PATIENCE_SHARE * this.#timeoutMs + untilTurnMs;
  }
}
