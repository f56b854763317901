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

interface Route {
  isBlocked(): boolean;
  arrive(segment: Segment): void;
  /** Learns for how long the oldest segment has been retransmitted in vain. */
  noteBlocked(ms: number): void;
}

export class Wire {
  readonly #time: VirtualTime;
  readonly #route: Route;
  #queue: { readonly segment: Segment; readonly dueMs: number; isAbandoned: boolean }[] = [];
  #lastDueMs = 0;
  #blockedMs = 0;

  constructor(time: VirtualTime, route: Route) {
    this.#time = time;
    this.#route = route;
  }

  /** Returns when the segment is due: `extraMs` after both its latency has passed and its predecessor is due. */
  send(segment: Segment, latencyMs: number, extraMs: number): number {
    const dueMs = Math.max(this.#lastDueMs, this.#time.nowMs + latencyMs) + extraMs;
    this.#lastDueMs = dueMs;
    this.#queue.push({ segment, dueMs, isAbandoned: false });
    if (this.#queue.length === 1) this.#time.at(dueMs, () => this.#deliver());
    return dueMs;
  }

  /**
   * The sender has forgotten the connection, so its segments are lost if they meet a blocked route. Resets are not:
   * they stand for the answers to the peer's retransmissions.
   */
  abandon(): void {
    for (const each of this.#queue) each.isAbandoned = each.segment.type !== "reset";
  }

  #deliver(): void {
    const isBlocked = this.#route.isBlocked();
    if (isBlocked || this.#blockedMs > 0) this.#queue = this.#queue.filter(({ isAbandoned }) => !isAbandoned);
    if (isBlocked && this.#queue.length > 0) return this.#retry();
    this.#blockedMs = 0;
    const later = this.#queue.findIndex(({ dueMs }) => dueMs > this.#time.nowMs);
    const due = this.#queue.splice(0, later < 0 ? Infinity : later);
    if (later >= 0) this.#time.at(this.#queue[0]!.dueMs, () => this.#deliver());
    for (const { segment } of due) this.#route.arrive(segment);
  }

  #retry(): void {
    this.#route.noteBlocked(this.#blockedMs);
    const waitMs = Math.min(RETRY_MS.most, RETRY_MS.first + this.#blockedMs);
    this.#blockedMs += waitMs;
    this.#time.after(waitMs, () => this.#deliver());
  }
}
