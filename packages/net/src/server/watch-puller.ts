import type { Clock } from "@quorate/base";

/** The watches of one client, or a part of them. */
export interface PullableWatches {
  /** Pulls events and writes them. Returns their size in bytes. */
  pull(): number;
}

/**
 * Lets the watches of all clients of a node pull their events at the end of each turn.
 *
 * One change may be an event for thousands of watches, and all these events would be in memory at
 * the same time. So once a turn has pulled `bytesPerTurn` bytes, the other clients wait for the next
 * turn. They then go first.
 */
export class WatchPuller {
  readonly #clock: Clock;
  readonly #bytesPerTurn: number;
  /** The clients whose watches may have events, in the order in which they may pull. */
  readonly #waiting = new Set<PullableWatches>();
  #isScheduled = false;

  constructor(clock: Clock, bytesPerTurn: number) {
    this.#clock = clock;
    this.#bytesPerTurn = bytesPerTurn;
  }

  /** Calls `watches.pull` once, at the end of this turn or of a later one. */
  add(watches: PullableWatches): void {
    this.#waiting.add(watches);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#pull();
    });
  }

  #pull(): void {
    let bytes = 0;
    // Clients that are added again during this loop wait for the next turn.
    let remaining = this.#waiting.size;
    for (const watches of this.#waiting) {
      if (remaining === 0 || bytes >= this.#bytesPerTurn) break;
      remaining -= 1;
      this.#waiting.delete(watches);
      bytes += watches.pull();
    }
    if (this.#waiting.size > 0) this.#schedule();
  }
}
