/**
 * The failure detector of one connection. It does no I/O: `Link` reports what it sends and receives, and acts on the results
 * of the checks. With the default limits:
 *
 * | state of the connection | after | result |
 * | --- | --- | --- |
 * | a reply is due | `overdueMs` (100 ms) and a round trip | ping |
 * | that ping has no answer | as long again | `isOverdue`: `OverdueLinks` asks other nodes |
 * | a reply is due | `pingMs` (1 s) | ping; `isSilent` and `seemsCutOff` |
 * | a reply is due, or a watch is open | `silenceMs` (4 s) | close |
 * | idle | `silenceMs` | ping, and close 3 s later |
 * | suspected, because other nodes report another leader | `hedgeMs` (250 ms) | close |
 * | only listening | twice `silenceMs` | ping, so that the node keeps the connection |
 * | unused | `unusedMs` (30 s) | `isUnused` |
 *
 * Invariants:
 * - Anything that arrives, even a part of a frame, ends all doubt.
 * - Time in which this process did not run is not silence, because replies may be waiting in the socket.
 * - A request that times out does not end the silence. Calls with short timeouts would otherwise keep a dead connection.
 */
import type { Clock } from "@quorate/base";
import type { ClientLimits } from "../limits.ts";

/**
 * While bytes wait to be sent, a connection may be silent for this many times longer. Many platforms
 * report that a message was sent only when all of it was. At 5 Mbit/s, 4 MiB take 7 seconds.
 */
const SENDING_FACTOR = 2;

export class Liveness {
  /** Whether the last `checkOverdue` found its ping unanswered, and nothing has arrived since. */
  isOverdue = false;
  /** When `suspect` was called; Infinity if it was not, or if something has arrived since then. */
  suspectedAtMs: number = Infinity;
  /** Why `checkSilence` has returned `"close"`. */
  verdict = "";
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #limits: ClientLimits;
  readonly #roundTripMs: number;
  /** The time since which nothing has arrived although a reply is due; Infinity if none is. */
  #unansweredSinceMs: number = Infinity;
  #dueReplies = 0;
  #openWatches = 0;
  /** When `checkOverdue` asked for a ping; Infinity if it did not, or if something has arrived since. */
  #probedMs: number = Infinity;
  /** The value of `suspectedAtMs` before `restartSuspicion` changed it. */
  #firstSuspectedAtMs = 0;
  #lastCheckedAtMs: number;
  /** These three are as exact as the checks are frequent, which saves reading the clock for each frame. */
  #lastReceivedAtMs: number;
  #lastSentAtMs: number;
  #lastUsedMs: number;
  /** What has happened since the last `checkSilence`. */
  #hasReceived = false;
  #hasSent = false;
  /** Whether the last `checkSilence` has asked for a ping because of silence. */
  #wasPinged = false;
  #lastQueuedBytes = 0;
  /** Whether the platform has reported that a part of a message was sent. */
  #reportsProgress = false;

  constructor(clock: Pick<Clock, "nowMs">, limits: ClientLimits, dialledAtMs: number, openedMs: number) {
    this.#clock = clock;
    this.#limits = limits;
    // Opening a connection takes two round trips or more.
    this.#roundTripMs = (openedMs - dialledAtMs) / 2;
    this.#lastCheckedAtMs = openedMs;
    this.#lastReceivedAtMs = openedMs;
    this.#lastSentAtMs = openedMs;
    this.#lastUsedMs = openedMs;
  }

  /** Whether a reply is due, a watch is open, or nothing has arrived since the last request. */
  get isBusy(): boolean {
    return this.#dueReplies + this.#openWatches > 0 || this.#unansweredSinceMs !== Infinity;
  }

  /** From this time on, a check finds the connection silent. Infinity if no reply is due: a watch may have no events. */
  get silentFromMs(): number {
    return Math.max(this.#lastReceivedAtMs, this.#unansweredSinceMs) + this.#limits.pingMs;
  }

  /** When `checkOverdue` has something to do; Infinity if no reply is due. */
  get overdueCheckMs(): number {
    const sinceMs = this.#probedMs === Infinity ? this.#unansweredSinceMs : this.#probedMs;
    return sinceMs + this.#limits.overdueMs + this.#roundTripMs;
  }

  /** Whether the last check has found the connection silent for `graceMs` more than `silentFromMs` allows. */
  isSilent(graceMs: number): boolean {
    return this.#lastCheckedAtMs >= this.silentFromMs + graceMs;
  }

  /** Notes that a request or a watch was sent. Returns whether silence has only now begun to count. */
  noteRequest(isWatch: boolean): boolean {
    const wasAnswered = this.#unansweredSinceMs === Infinity;
    if (wasAnswered) {
      // The silence of an idle connection does not count.
      if (this.#dueReplies + this.#openWatches === 0) this.#hasReceived = true;
      this.#unansweredSinceMs = this.#clock.nowMs();
    }
    if (isWatch) this.#openWatches += 1;
    else this.#dueReplies += 1;
    this.#hasSent = true;
    return wasAnswered;
  }

  /** Notes that a request or a watch has got its last frame, or was cancelled. */
  noteEnd(isWatch: boolean): void {
    if (isWatch) this.#openWatches -= 1;
    else this.#dueReplies -= 1;
  }

  noteUse(): void {
    this.#lastUsedMs = this.#lastCheckedAtMs;
  }

  notePing(): void {
    this.#hasSent = true;
  }

  /** Notes that a frame or a part of one has arrived. For the last frame of a request, call `noteEnd` first. */
  noteSignOfLife(nowMs: number): void {
    this.#hasReceived = true;
    this.#unansweredSinceMs = this.#dueReplies > 0 ? nowMs : Infinity;
    this.suspectedAtMs = Infinity;
    this.#probedMs = Infinity;
    this.isOverdue = false;
  }

  /** Notes that the node has probably failed. Without a due reply or a watch, that does not matter. */
  suspect(): "ping" | null {
    if (!this.isBusy || this.suspectedAtMs !== Infinity) return null;
    this.suspectedAtMs = this.#clock.nowMs();
    this.#firstSuspectedAtMs = this.suspectedAtMs;
    return "ping";
  }

  /**
   * Restarts the time limit of `suspect`, because this process was busy and the answer may wait in
   * the socket. Does nothing once a check has run after the first limit: the process has read the
   * socket since then. Otherwise, a process that is always busy would never reach the limit.
   */
  restartSuspicion(nowMs: number): void {
    const wasCheckedAfterLimit = this.#lastCheckedAtMs - this.#firstSuspectedAtMs >= this.#limits.hedgeMs;
    if (this.suspectedAtMs !== Infinity && !wasCheckedAfterLimit) this.suspectedAtMs = nowMs;
  }

  /** A replica that only waits for its disk or for a quorum answers the ping, and so is not overdue. */
  checkOverdue(nowMs: number): "ping" | null {
    if (nowMs < this.overdueCheckMs) return null;
    this.isOverdue = this.#probedMs !== Infinity;
    if (this.isOverdue) return null;
    this.#probedMs = nowMs;
    return "ping";
  }

  /** @param queuedBytes - the bytes that wait to be sent. */
  checkSilence(nowMs: number, queuedBytes: number): "ping" | "close" | null {
    const { pingMs, silenceMs, hedgeMs } = this.#limits;
    this.#noteQueuedBytes(queuedBytes);
    if (nowMs - this.suspectedAtMs >= hedgeMs)
      return this.#close("silent, and other nodes no longer report it as a leader");
    const { isBusy } = this;
    const pingAfterMs = isBusy ? pingMs : silenceMs;
    const stalledMs = Math.max(0, nowMs - this.#lastCheckedAtMs - pingAfterMs);
    this.#lastReceivedAtMs = this.#hasReceived ? nowMs : this.#lastReceivedAtMs + stalledMs;
    this.#hasReceived = false;
    this.#lastCheckedAtMs = nowMs;
    const silentMs = nowMs - this.#lastReceivedAtMs;
    const mayBeSending = queuedBytes > 0 && !this.#reportsProgress;
    const silentMsMax = (mayBeSending ? SENDING_FACTOR : 1) * (pingAfterMs + silenceMs - pingMs);
    // The checks of an idle connection are so far apart that it may not have got its ping yet.
    if (silentMs >= silentMsMax && (isBusy || this.#wasPinged))
      return this.#close(`silent for ${Math.round(silentMs)} ms`);
    this.#wasPinged = silentMs >= pingAfterMs;
    if (this.#hasSent || this.#wasPinged) this.#lastSentAtMs = nowMs;
    const onlyListens = nowMs - this.#lastSentAtMs >= 2 * silenceMs;
    this.#hasSent = onlyListens;
    return this.#wasPinged || onlyListens ? "ping" : null;
  }

  /** A connection always outlasts the pause of a refused request, for whose next attempt it may have been dialled. */
  isUnused(nowMs: number): boolean {
    const { unusedMs, retryMsMax } = this.#limits;
    if (this.isBusy) this.#lastUsedMs = nowMs;
    return nowMs - this.#lastUsedMs >= Math.max(unusedMs, 2 * retryMsMax);
  }

  /** On a slow network, a large request takes long. Time in which its bytes leave is not silence. */
  #noteQueuedBytes(queuedBytes: number): void {
    if (queuedBytes < this.#lastQueuedBytes) {
      this.#hasReceived = true;
      // With several requests, the first ones may have been sent as a whole.
      if (queuedBytes > 0 && this.#dueReplies === 1) this.#reportsProgress = true;
    }
    this.#lastQueuedBytes = queuedBytes;
  }

  #close(verdict: string): "close" {
    this.verdict = verdict;
    return "close";
  }
}
