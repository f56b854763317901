import type { Direction } from "./socket-pair.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * If data cannot arrive, for example because the link is cut, it is sent again after this delay, in
 * milliseconds. The delay doubles with each attempt, up to the maximum, as in TCP.
 */
const RESEND_MS_MIN = 200;
const RESEND_MS_MAX = 120_000;
/** The receiver of a long message sees a part of it at this interval. */
const PART_MS = 50;

/** The network conditions of one direction of a connection. */
export interface StreamConditions {
  /** Whether data can reach the receiver now. */
  isOpen(): boolean;
  /** Whether the sending machine has power. Without it, nothing is sent. */
  isPowered(): boolean;
  /**
   * Latency of the `count`-th message, in milliseconds, from sending its last byte to its arrival.
   */
  latencyMs(count: number): number;
  /** Bytes per millisecond; Infinity for no limit. */
  bandwidth(): number;
}

/**
 * One direction of a connection. Like TCP, it delivers everything in order, and retransmits instead
 * of losing data.
 */
export class Stream implements Direction {
  readonly #time: VirtualTime;
  readonly #conditions: StreamConditions;
  readonly #queue: (() => void)[] = [];
  /**
   * Number of queued messages whose arrival time has come. They stay in the queue until the link is
   * open.
   */
  #dueCount = 0;
  #count = 0;
  /** When the last byte of the queued messages leaves the sender. */
  #lastByteSentMs = 0;
  /** When the last queued message arrives. */
  #lastArrivalMs = 0;
  #isBlocked = false;
  #resendMs = RESEND_MS_MIN;

  constructor(time: VirtualTime, conditions: StreamConditions) {
    this.#time = time;
    this.#conditions = conditions;
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  carry(bytes: number, arrive: () => void, advance?: () => void): void {
    if (!this.#conditions.isPowered()) return;
    const firstByteSentMs = Math.max(this.#lastByteSentMs, this.#time.nowMs);
    const latencyMs = this.#conditions.latencyMs(++this.#count);
    this.#lastByteSentMs = firstByteSentMs + bytes / this.#conditions.bandwidth();
    if (advance !== undefined) {
      for (let sentMs = firstByteSentMs + PART_MS; sentMs < this.#lastByteSentMs; sentMs += PART_MS)
        this.#schedule(sentMs + latencyMs, advance);
    }
    this.#schedule(this.#lastByteSentMs + latencyMs, arrive);
  }

  #schedule(atMs: number, arrive: () => void): void {
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, atMs);
    this.#queue.push(arrive);
    this.#time.at(this.#lastArrivalMs, this.#messageDue);
  }

  readonly #messageDue = (): void => {
    this.#dueCount += 1;
    if (!this.#isBlocked) this.#deliver();
  };

  #deliver(): void {
    if (!this.#conditions.isOpen()) {
      this.#isBlocked = true;
      this.#time.after(this.#resendMs, this.#retry);
      this.#resendMs = Math.min(2 * this.#resendMs, RESEND_MS_MAX);
      return;
    }
    this.#resendMs = RESEND_MS_MIN;
    while (this.#dueCount > 0) {
      this.#dueCount -= 1;
      this.#queue.shift()!();
    }
  }

  readonly #retry = (): void => {
    this.#isBlocked = false;
    this.#deliver();
  };
}
