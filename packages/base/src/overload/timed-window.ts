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

/** The place of one request or batch in a window. Only the window changes it. */
export interface Ticket {
  readonly sentMs: number;
  /** Since when the work in flight has been under way: the last answer, or the end of an idle time. */
  readonly busySinceMs: number;
  readonly allowanceMs: number;
  readonly ownCount: number;
  readonly ownBytes: number;
  /** What was in flight, including this one. */
  readonly count: number;
  readonly bytes: number;
  readonly hasFilledWindow: boolean;
  isCounted: boolean;
  next: Ticket | null;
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
  /** The tickets in the order of their sending, from the oldest that counts. */
  #first: Ticket | null = null;
  #last: Ticket | null = null;
  #count = 0;
  #bytes = 0;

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
    return this.#count + count < this.#countMax && this.#bytes + bytes < this.#bytesMax;
  }

  /** `end` must be called once for the ticket. */
  send(ownCount: number, ownBytes: number, sentMs: number, allowanceMs: number = this.#settings.allowanceMs): Ticket {
    if (this.#first === null) this.#busySinceMs = sentMs;
    const count = (this.#count += ownCount);
    const bytes = (this.#bytes += ownBytes);
    const ticket = {
      sentMs,
      busySinceMs: this.#busySinceMs,
      allowanceMs,
      ownCount,
      ownBytes,
      count,
      bytes,
      hasFilledWindow: count >= this.#countMax || bytes >= this.#bytesMax,
      isCounted: true,
      next: null,
    };
    if (this.#first === null) this.#first = ticket;
    else this.#last!.next = ticket;
    this.#last = ticket;
    return ticket;
  }

  /** An answer also frees the room of the tickets that are more than twice as old: they are slow by themselves. */
  end(ticket: Ticket, nowMs: number, how: TicketEnd): void {
    if (!ticket.isCounted) return;
    const tookMs = nowMs - ticket.sentMs;
    const slowBeforeMs = how === "answered" ? ticket.sentMs - tookMs : -Infinity;
    this.#free(ticket);
    for (let first = this.#first; first !== null; first = this.#first) {
      if (first.isCounted && first.sentMs >= slowBeforeMs) break;
      if (first.isCounted) this.#free(first);
      this.#first = first.next;
      first.next = null;
    }
    if (how === "answered") {
      this.#busySinceMs = nowMs;
      this.#resize(ticket, tookMs, nowMs);
    } else if (how === "abandoned") {
      // It would have taken even longer, so its time is no base.
      const targetMs = this.targetMs - this.#settings.allowanceMs + ticket.allowanceMs;
      if (tookMs > targetMs) this.#cut(ticket, Math.min(0.5, targetMs / tookMs));
    }
  }

  #free(ticket: Ticket): void {
    ticket.isCounted = false;
    this.#count -= ticket.ownCount;
    this.#bytes -= ticket.ownBytes;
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
