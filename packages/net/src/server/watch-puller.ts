import { type Clock, RecentMax, type Usage, UsageMeter } from "@quorate/base";

/** If other work makes the turns long, the budget is a share of that work, so that watches keep up with writes. */
const BUDGET = { msMin: 5, msMax: 50, shareOfOtherWork: 0.5 };
const BUSIEST_COUNT = 3;

export interface WatchBacklog {
  readonly delayMs: number;
  readonly busiest: readonly Usage<string>[];
}

/** The watches of one client, or a part of them. */
export interface PullableWatches {
  /** Names the connection. */
  readonly caller: string;
  /** Pulls events and writes them, for one watch at least and until `untilMs` at most. Returns their size in bytes. */
  pull(untilMs: number): number;
}

/**
 * Lets the watches of all clients of a node pull their events at the end of each turn.
 *
 * One change may be an event for thousands of watches, and all these events would be in memory at
 * the same time. A watch that catches up may scan the whole history, and find no event. So once a
 * turn has pulled `bytesPerTurn` bytes, or has used its budget of time, the other clients wait for
 * the next turn. They then go first.
 */
export class WatchPuller {
  readonly #clock: Clock;
  readonly #bytesPerTurn: number;
  /** The clients whose watches may have events, in the order in which they may pull, and since when they wait. */
  readonly #waiting = new Map<PullableWatches, number>();
  readonly #waits = new RecentMax();
  readonly #usage = new UsageMeter<string>();
  /** When the last turn ended, if it has used its budget. */
  #yieldedMs: number | null = null;
  #isScheduled = false;

  constructor(clock: Clock, bytesPerTurn: number) {
    this.#clock = clock;
    this.#bytesPerTurn = bytesPerTurn;
  }

  /** Calls `watches.pull` once, at the end of this turn or of a later one. */
  add(watches: PullableWatches): void {
    if (!this.#waiting.has(watches)) this.#waiting.set(watches, this.#clock.nowMs());
    this.#schedule();
  }

  findBacklog(): WatchBacklog {
    const nowMs = this.#clock.nowMs();
    return { delayMs: this.#waits.read(nowMs), busiest: this.#usage.top(BUSIEST_COUNT, nowMs) };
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
    let nowMs = this.#clock.nowMs();
    const isBehind = this.#yieldedMs !== null;
    const shareMs = BUDGET.shareOfOtherWork * (nowMs - (this.#yieldedMs ?? nowMs));
    const untilMs = nowMs + Math.min(BUDGET.msMax, Math.max(BUDGET.msMin, shareMs));
    let bytes = 0;
    // Clients that are added again during this loop wait for the next turn.
    let remaining = this.#waiting.size;
    for (const [watches, sinceMs] of this.#waiting) {
      if (remaining === 0 || bytes >= this.#bytesPerTurn || nowMs >= untilMs) break;
      remaining -= 1;
      this.#waiting.delete(watches);
      bytes += watches.pull(untilMs);
      const beganMs = nowMs;
      nowMs = this.#clock.nowMs();
      if (!isBehind) continue;
      this.#waits.add(beganMs - sinceMs, nowMs);
      this.#usage.add(watches.caller, nowMs - beganMs, nowMs);
    }
    this.#yieldedMs = nowMs >= untilMs && this.#waiting.size > 0 ? nowMs : null;
    if (this.#waiting.size > 0) this.#schedule();
  }
}
