/**
 * Bounds the work in flight by time, so that a backlog waits in front of the window, where it can be ordered or dropped.
 *
 * The _base_ is the latency without a queue, and the _target_ is twice the base plus an allowance. Each answer scales the
 * window to the commands and bytes that would have taken the target.
 *
 * A slower disk or a more distant leader raises the latency too, but a smaller window does not help against that. So:
 * 1. If half as much in flight takes about as long, that latency becomes the base, and the cut is undone.
 * 2. If the smallest window is too slow, the base rises so that the window can grow.
 * 3. While the window is full and the latency above the base, a high base decays. So a wrong estimate cannot keep a standing queue.
 */

const BYTES_MIN = 64 << 10;
const FIRST_BYTES = 256 << 10;
const GROWTH_MAX = 4;
/** Of the base, in each round trip. */
const DECAY = 0.9;
/** A latency above this share of another one is about as long. */
const SIMILAR = 0.75;

export interface WindowSettings {
  readonly allowanceMs: number;
  readonly countMin: number;
  readonly firstCount: number;
}

/** The place of one request or batch in a window. */
export interface Ticket {
  readonly sentMs: number;
  /** Since when the work in flight has been under way: the last answer, or the end of an idle time. */
  readonly busySinceMs: number;
  readonly allowanceMs: number;
  /** The totals of all that was sent, up to and including this one. */
  readonly countTo: number;
  readonly bytesTo: number;
  /** What was in flight, including this one. */
  readonly count: number;
  readonly bytes: number;
  readonly hasFilledWindow: boolean;
}

/** `repeated`: it was answered, but its time says nothing about a queue. */
export type TicketEnd = "answered" | "repeated" | "abandoned";

export class TimedWindow {
  /** The latency of the last answer. */
  latestMs = 0;
  readonly #settings: WindowSettings;
  #countMax: number;
  #bytesMax = FIRST_BYTES;
  #baseMs = Infinity;
  /** The base decays to the least latency, or to the allowance if that is less. */
  #baseMsMin: number;
  #decayAtMs = 0;
  /** The fullest of the last answers, if all of them have exceeded the target, and have taken about as long. */
  #slow: { readonly ticket: Ticket; readonly tookMs: number } | null = null;
  #busySinceMs = 0;
  #openTickets = 0;
  #sentCount = 0;
  #sentBytes = 0;
  #doneCount = 0;
  #doneBytes = 0;

  constructor(settings: WindowSettings) {
    this.#settings = settings;
    this.#countMax = settings.firstCount;
    this.#baseMsMin = settings.allowanceMs;
  }

  get targetMs(): number {
    return 2 * (this.#baseMs === Infinity ? 0 : this.#baseMs) + this.#settings.allowanceMs;
  }

  /** Whether one more may follow those in flight, and `count` others of `bytes` bytes. */
  hasRoom(count: number = 0, bytes: number = 0): boolean {
    return (
      this.#sentCount - this.#doneCount + count < this.#countMax &&
      this.#sentBytes - this.#doneBytes + bytes < this.#bytesMax
    );
  }

  /** `end` must be called once for the ticket. */
  send(ownCount: number, ownBytes: number, sentMs: number, allowanceMs: number = this.#settings.allowanceMs): Ticket {
    if (this.#sentCount === this.#doneCount) this.#busySinceMs = sentMs;
    this.#openTickets += 1;
    const countTo = (this.#sentCount += ownCount);
    const bytesTo = (this.#sentBytes += ownBytes);
    const count = countTo - this.#doneCount;
    const bytes = bytesTo - this.#doneBytes;
    const hasFilledWindow = count >= this.#countMax || bytes >= this.#bytesMax;
    return { sentMs, busySinceMs: this.#busySinceMs, allowanceMs, countTo, bytesTo, count, bytes, hasFilledWindow };
  }

  /**
   * An answer also frees the room of all earlier tickets: what it has overtaken is slow by itself, and stands in no queue.
   * A ticket that is abandoned early keeps its room until then, because its work may still be ahead of the others.
   */
  end(ticket: Ticket, nowMs: number, how: TicketEnd): void {
    const tookMs = nowMs - ticket.sentMs;
    const targetMs = 2 * (this.#baseMs === Infinity ? 0 : this.#baseMs) + ticket.allowanceMs;
    const isOver = how !== "abandoned" || tookMs > targetMs;
    if (isOver && ticket.countTo > this.#doneCount) {
      this.#busySinceMs = nowMs;
      this.#doneCount = ticket.countTo;
      this.#doneBytes = ticket.bytesTo;
      if (how === "answered") this.#resize(ticket, tookMs, nowMs);
      // It would have taken even longer, so its time is no base.
      else if (how === "abandoned") this.#cut(ticket, Math.min(0.5, targetMs / tookMs));
    }
    if (--this.#openTickets > 0) return;
    this.#doneCount = this.#sentCount;
    this.#doneBytes = this.#sentBytes;
  }

  #resize(ticket: Ticket, tookMs: number, nowMs: number): void {
    this.latestMs = tookMs;
    this.#baseMsMin = Math.min(this.#baseMsMin, tookMs);
    this.#baseMs = Math.min(this.#baseMs, tookMs);
    if (ticket.hasFilledWindow && SIMILAR * tookMs > this.#baseMs && nowMs >= this.#decayAtMs) {
      this.#baseMs = Math.max(this.#baseMsMin, DECAY * this.#baseMs);
      this.#decayAtMs = nowMs + tookMs;
    }
    if (tookMs <= 2 * this.#baseMs + ticket.allowanceMs) this.#slow = null;
    else this.#explainDelay(ticket, tookMs);
    const targetMs = 2 * this.#baseMs + ticket.allowanceMs;
    if (tookMs > targetMs) return this.#cut(ticket, targetMs / tookMs);
    // Answers come in lumps. The last one of a lump seems fast, because the work before it had begun earlier.
    const factor = Math.min(GROWTH_MAX, targetMs / (nowMs - ticket.busySinceMs));
    this.#countMax = Math.max(this.#countMax, ticket.count * factor);
    this.#bytesMax = Math.max(this.#bytesMax, ticket.bytes * factor);
  }

  #cut(ticket: Ticket, factor: number): void {
    this.#countMax = Math.max(this.#settings.countMin, ticket.count * factor);
    this.#bytesMax = Math.max(BYTES_MIN, ticket.bytes * factor);
  }

  /** Raises the base if no queue has caused the delay. */
  #explainDelay(ticket: Ticket, tookMs: number): void {
    const slow = this.#slow;
    const isSimilar = slow !== null && tookMs >= SIMILAR * slow.tookMs && SIMILAR * tookMs <= slow.tookMs;
    if (isSimilar && 2 * ticket.count <= slow.ticket.count && 2 * ticket.bytes <= slow.ticket.bytes) {
      this.#baseMs = tookMs;
      this.#countMax = Math.max(this.#countMax, slow.ticket.count);
      this.#bytesMax = Math.max(this.#bytesMax, slow.ticket.bytes);
      this.#slow = null;
    } else if (ticket.count === 1 || (ticket.count <= this.#settings.countMin && ticket.bytes <= BYTES_MIN)) {
      this.#baseMs = tookMs / 2;
    } else if (!isSimilar || ticket.count > slow.ticket.count) {
      this.#slow = { ticket, tookMs };
    }
  }
}
