/**
 * Counts contention for the metrics of one node. The counts are not replicated state: no step reads
 * them, and no image has them.
 *
 * Every replica applies every step, and applies it again after a restart or a repair. So a step
 * counts only on the leader, and only the first time. The sum over all nodes has it at most once.
 */
import type { At } from "@quorate/machine";

import type { LockRequest, Want } from "./lock-request.ts";

/** Inclusive upper bounds of the buckets of waits. */
export const LOCK_WAIT_BOUNDS_MS: readonly number[] = [
  5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000,
];

type WaitOutcome = "granted" | "abandoned";
type LossCause = "expired" | "closed" | "forced";

interface Waits {
  /** By bucket. The last one is for waits above all bounds. */
  readonly counts: Float64Array;
  sumMs: number;
}

/** The metrics leave out Quorate's own locks: spare workers wait for those of schedules for ever. */
export function isCountedLock(name: string): boolean {
  return !name.startsWith("quorate/");
}

/** The totals of a node. They outlive its lock machines, which each restore replaces. */
export class LockCounts {
  readonly waits: Readonly<Record<WaitOutcome, Waits>> = { granted: noWaits(), abandoned: noWaits() };
  readonly lost: Record<LossCause, number> = { expired: 0, closed: 0, forced: 0 };
  busyTries = 0;
  #lastRevision = 0;
  /** The counter whose events of `#lastRevision` count; null if this node did not lead then. */
  #lastCounter: LockCounter | null = null;
  readonly #isLeading: () => boolean;

  /** @param isLeading - whether the node leads, and has applied all steps of earlier leaders. */
  constructor(isLeading: () => boolean) {
    this.#isLeading = isLeading;
  }

  /** Whether an event counts. One step can have several, but only from the machine that ran it first. */
  admit(counter: LockCounter, wants: readonly Want[], { revision }: At): boolean {
    if (revision < this.#lastRevision) return false;
    if (revision > this.#lastRevision) {
      this.#lastRevision = revision;
      this.#lastCounter = this.#isLeading() ? counter : null;
    }
    return counter === this.#lastCounter && wants.some(({ lock }) => isCountedLock(lock));
  }
}

/** Adds the events of one lock machine to the totals. */
export class LockCounter {
  readonly #totals: LockCounts;

  constructor(totals: LockCounts) {
    this.#totals = totals;
  }

  countWait(request: LockRequest, outcome: WaitOutcome, at: At): void {
    if (!this.#totals.admit(this, request.wants, at)) return;
    const waitedMs = at.logTimeMs - request.queuedAtMs;
    const bucket = LOCK_WAIT_BOUNDS_MS.findIndex((boundMs) => waitedMs <= boundMs);
    const waits = this.#totals.waits[outcome];
    waits.counts[bucket === -1 ? LOCK_WAIT_BOUNDS_MS.length : bucket]! += 1;
    waits.sumMs += waitedMs;
  }

  countLoss({ wants }: LockRequest, cause: LossCause, at: At): void {
    if (this.#totals.admit(this, wants, at)) this.#totals.lost[cause] += wants.length;
  }

  countBusyTry(wants: readonly Want[], at: At): void {
    if (this.#totals.admit(this, wants, at)) this.#totals.busyTries += 1;
  }
}

function noWaits(): Waits {
  return { counts: new Float64Array(LOCK_WAIT_BOUNDS_MS.length + 1), sumMs: 0 };
}
