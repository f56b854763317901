/**
 * Bounds the work in flight by time, so that a backlog waits in front of the window, where it can be ordered or dropped.
 *
 * The _base_ is the latency without a queue, and the _target_ is twice the base plus an allowance. Each answer measures
 * the delivery rate, as in BBR: what was answered while it was in flight. The window is what that rate delivers in the target.
 *
 * A slower disk or a more distant leader raises the latency too, but a smaller window does not help against that. So:
 * 1. If a window of half the size takes about as long, that latency becomes the base, and the window gets its size back.
 * 2. If the smallest window is too slow, the base rises so that the window can grow.
 * 3. While the window is full and the latency above the base, a high base decays. So a wrong base cannot keep a long queue.
 */

const BYTES_MIN = 64 << 10;
const FIRST_BYTES = 256 << 10;
const GROWTH_MAX = 4;
/** Of the base, in each round trip. */
const DECAY = 0.75;
/** A latency above this share of another one is about as long. */
const SIMILAR = 0.75;

export interface WindowSettings {
  readonly allowanceMs: number;
  readonly countMin: number;
  readonly firstCount: number;
  /**
   * Limits the bytes in flight until the first answer. Otherwise a backlog fills the first window, and the time of that
   * queue passes for the base. A window that stays full never sees a lower latency.
   */
  readonly probeBytes?: number;
}

/** The place of one request or batch in a window. Only the window changes it. */
export interface Ticket {
  readonly sentMs: number;
  /** Since when the work in flight has been under way: the last answer, or the end of an idle time. */
  readonly busySinceMs: number;
  readonly allowanceMs: number;
  count: number;
  bytes: number;
  /** The requests that share it, and have not left it. */
  holderCount: number;
  /** The totals of all that was answered before it was sent. */
  readonly countBefore: number;
  readonly bytesBefore: number;
  /** The size of the window when it was sent, or what was in flight before it, if that was more. */
  readonly countMax: number;
  readonly bytesMax: number;
  /** Whether no less could have been in flight. */
  isMinimal: boolean;
  hasFilledWindow: boolean;
  isCounted: boolean;
  next: Ticket | null;
}

/** `repeated`: it was answered, but its time says nothing about a queue. */
export type TicketEnd = "answered" | "repeated" | "abandoned";

/** What was delivered while one ticket was in flight. */
interface Sample {
  readonly count: number;
  readonly bytes: number;
  readonly tookMs: number;
}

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
  /** The fullest of the last samples, if all of them have exceeded the target, and have taken about as long. */
  #slow: Sample | null = null;
  #busySinceMs = 0;
  /** The tickets in the order of their sending, from the oldest that counts. */
  #first: Ticket | null = null;
  #last: Ticket | null = null;
  #count = 0;
  #bytes = 0;
  #answeredCount = 0;
  #answeredBytes = 0;

  constructor(settings: WindowSettings) {
    this.#settings = settings;
    this.#countMax = settings.firstCount;
    this.#baseMsMin = settings.allowanceMs;
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get targetMs(): number {
    return 2 * (this.#baseMs === Infinity ? 0 : this.#baseMs) + this.#settings.allowanceMs;
  }

  /** Whether one more may follow those in flight, and `count` others of `bytes` bytes. */
  hasRoom(count: number = 0, bytes: number = 0): boolean {
    const bytesMax = this.#baseMs === Infinity ? (this.#settings.probeBytes ?? this.#bytesMax) : this.#bytesMax;
    return this.#count + count < this.#countMax && this.#bytes + bytes < bytesMax;
  }

  /** `end` must be called once for the ticket. */
  send(count: number, bytes: number, sentMs: number, allowanceMs: number = this.#settings.allowanceMs): Ticket {
    if (this.#first === null) this.#busySinceMs = sentMs;
    const ticket = {
      sentMs,
      busySinceMs: this.#busySinceMs,
      allowanceMs,
      count: 0,
      bytes: 0,
      holderCount: 0,
      countBefore: this.#answeredCount,
      bytesBefore: this.#answeredBytes,
      countMax: Math.max(this.#countMax, this.#count),
      bytesMax: Math.max(this.#bytesMax, this.#bytes),
      isMinimal: false,
      hasFilledWindow: false,
      isCounted: true,
      next: null,
    };
    if (this.#first === null) this.#first = ticket;
    else this.#last!.next = ticket;
    this.#last = ticket;
    this.share(ticket, count, bytes);
    return ticket;
  }

  /** Adds a holder to a ticket. No later ticket may have ended, because that may have freed this one. */
  share(ticket: Ticket, count: number, bytes: number): void {
    this.#count += count;
    this.#bytes += bytes;
    ticket.count += count;
    ticket.bytes += bytes;
    ticket.holderCount += 1;
    ticket.isMinimal = this.#count === 1 || (this.#count <= this.#settings.countMin && this.#bytes <= BYTES_MIN);
    ticket.hasFilledWindow = this.#count >= this.#countMax || this.#bytes >= this.#bytesMax;
  }

  /** Removes one of several holders of a ticket. Returns false for the last one, which must call `end`. */
  leave(ticket: Ticket): boolean {
    if (ticket.holderCount === 1) return false;
    ticket.holderCount -= 1;
    return true;
  }

  /** A quick answer also frees the room of the tickets that are more than twice as old: they are slow by themselves. */
  end(ticket: Ticket, nowMs: number, how: TicketEnd): void {
    if (how !== "abandoned") {
      this.#answeredCount += ticket.count;
      this.#answeredBytes += ticket.bytes;
      this.#busySinceMs = nowMs;
    }
    if (!ticket.isCounted) return;
    const tookMs = nowMs - ticket.sentMs;
    const isQuick = how === "answered" && tookMs <= 2 * this.#baseMsMin + this.#settings.allowanceMs;
    const slowBeforeMs = isQuick ? ticket.sentMs - tookMs : -Infinity;
    this.#free(ticket);
    for (let first = this.#first; first !== null; first = this.#first) {
      if (first.isCounted && first.sentMs >= slowBeforeMs) break;
      if (first.isCounted) this.#free(first);
      this.#first = first.next;
      first.next = null;
    }
    const count = this.#answeredCount - ticket.countBefore;
    const sample = { count, bytes: this.#answeredBytes - ticket.bytesBefore, tookMs };
    if (how === "answered") this.#resize(ticket, sample, nowMs);
    else if (how === "abandoned") {
      // It would have taken even longer, so its time is no base.
      const targetMs = this.targetMs - this.#settings.allowanceMs + ticket.allowanceMs;
      if (tookMs > targetMs) this.#cut(sample, Math.min(0.5, targetMs / tookMs));
    }
  }

  #free(ticket: Ticket): void {
    ticket.isCounted = false;
    this.#count -= ticket.count;
    this.#bytes -= ticket.bytes;
  }

  #resize(ticket: Ticket, sample: Sample, nowMs: number): void {
    const { tookMs } = sample;
    this.latestMs = tookMs;
    this.#baseMsMin = Math.min(this.#baseMsMin, tookMs);
    this.#baseMs = Math.min(this.#baseMs, tookMs);
    if (ticket.hasFilledWindow && SIMILAR * tookMs > this.#baseMs && nowMs >= this.#decayAtMs) {
      this.#baseMs = Math.max(this.#baseMsMin, DECAY * this.#baseMs);
      this.#decayAtMs = nowMs + tookMs;
    }
    if (tookMs <= 2 * this.#baseMs + ticket.allowanceMs) this.#slow = null;
    else this.#explainDelay(ticket, sample);
    const targetMs = 2 * this.#baseMs + ticket.allowanceMs;
    // Answers come in lumps. The last one of a lump seems fast, because the work before it had begun earlier.
    const factor = Math.min(GROWTH_MAX, targetMs / (nowMs - ticket.busySinceMs));
    if (tookMs > targetMs) return this.#cut(sample, factor);
    this.#countMax = Math.max(this.#countMax, sample.count * factor);
    this.#bytesMax = Math.max(this.#bytesMax, sample.bytes * factor);
  }

  #cut({ count, bytes }: Sample, factor: number): void {
    this.#countMax = Math.max(this.#settings.countMin, count * factor);
    this.#bytesMax = Math.max(BYTES_MIN, bytes * factor);
  }

  /** Raises the base if no queue has caused the delay. The first answer of a lump has waited for those sent after it. */
  #explainDelay({ countMax, bytesMax, isMinimal }: Ticket, sample: Sample): void {
    const slow = this.#slow;
    const { count, tookMs } = sample;
    const isSimilar = slow !== null && tookMs >= SIMILAR * slow.tookMs && SIMILAR * tookMs <= slow.tookMs;
    if (isSimilar && (2 * countMax <= slow.count || 2 * bytesMax <= slow.bytes)) {
      this.#baseMs = tookMs;
      this.#countMax = Math.max(this.#countMax, slow.count);
      this.#bytesMax = Math.max(this.#bytesMax, slow.bytes);
      this.#slow = null;
    } else if (isMinimal && this.#count < this.#settings.countMin && this.#bytes < BYTES_MIN) this.#baseMs = tookMs / 2;
    else if (!isSimilar || count > slow.count) this.#slow = sample;
  }
}
