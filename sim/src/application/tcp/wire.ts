/** One direction of a connection. Its segments keep their order, and are retransmitted while the route is blocked. */
import type { VirtualTime } from "../../world/virtual-time.ts";

export interface Data {
  readonly type: "data";
  readonly bytes: Uint8Array;
  readonly topic: string;
}

export type Segment = Data | { readonly type: "syn" | "accept" | "fin" | "reset" | "probe" };

/** Real backoff has no such low limit, but bytes must not arrive long after the faults have ended. */
const RETRY_MS = { first: 200, most: 1_000 };
/** The defaults of Linux. */
const GIVE_UP_MS = { connecting: 127_000, connected: 924_000 };

interface Route {
  isBlocked(): boolean;
  arrive(segment: Segment): void;
  giveUp(): void;
}

export class Wire {
  readonly #time: VirtualTime;
  readonly #route: Route;
  #queue: { readonly segment: Segment; readonly dueMs: number }[] = [];
  #lastDueMs = 0;
  #blockedMs = 0;
  #retransmits = true;

  constructor(time: VirtualTime, route: Route) {
    this.#time = time;
    this.#route = route;
  }

  /** Returns when the segment is due: `extraMs` after both its latency has passed and its predecessor is due. */
  send(segment: Segment, latencyMs: number, extraMs: number): number {
    const dueMs = Math.max(this.#lastDueMs, this.#time.nowMs + latencyMs) + extraMs;
    this.#lastDueMs = dueMs;
    this.#queue.push({ segment, dueMs });
    if (this.#queue.length === 1) this.#time.at(dueMs, () => this.#deliver());
    return dueMs;
  }

  /** The sender has forgotten the connection, so segments that meet a blocked route are lost. */
  abandon(): void {
    this.#retransmits = false;
  }

  #deliver(): void {
    if (this.#route.isBlocked() || (this.#blockedMs > 0 && !this.#retransmits)) return this.#retry();
    this.#blockedMs = 0;
    const later = this.#queue.findIndex(({ dueMs }) => dueMs > this.#time.nowMs);
    const due = this.#queue.splice(0, later < 0 ? Infinity : later);
    if (later >= 0) this.#time.at(this.#queue[0]!.dueMs, () => this.#deliver());
    for (const { segment } of due) this.#route.arrive(segment);
  }

  #retry(): void {
    const limitMs = this.#queue[0]!.segment.type === "syn" ? GIVE_UP_MS.connecting : GIVE_UP_MS.connected;
    if (this.#retransmits && this.#blockedMs < limitMs) {
      const waitMs = Math.min(RETRY_MS.most, RETRY_MS.first + this.#blockedMs);
      this.#blockedMs += waitMs;
      return this.#time.after(waitMs, () => this.#deliver());
    }
    this.#queue = [];
    this.#blockedMs = 0;
    this.#route.giveUp();
  }
}
