import type { LockRequest, Want } from "./lock-request.ts";

const NO_LOST: ReadonlyMap<number, Want> = new Map();
const NO_WAITING: ReadonlySet<number> = new Set();

/**
 * One lock: the lock requests that occupy it, and the queue of those that wait for it.
 *
 * Invariants, kept by `LockRequestTable` and `grantWaiting`:
 * - The occupying requests are compatible: one exclusive request, or only shared ones, or permits whose
 *   sum is at most `permitsMax`.
 * - Waiting requests are in `sequence` order, and only the first may be granted. No request overtakes
 *   another, so none starves.
 * - A request for several locks waits in the queue of each. Once it is first in all of these queues
 *   and all of its locks have room for it, it is granted in the same step.
 */
export class LockQueue {
  readonly name: string;
  /**
   * Sequence numbers of the lock requests that occupy the lock: they are held or revoked, or they are lost
   * and still in their lock delay.
   */
  readonly occupants: Set<number> = new Set();
  /** Most locks end without needing these two. */
  #lost: Map<number, Want> | null = null;
  #waiting: Set<number> | null = null;
  /**
   * Number of holders by fencing token. Shared lock requests that are granted in the same step have the same
   * token. Without this index, each check of a token would have to search all occupants.
   */
  readonly #holderCounts: Map<number, number> = new Map();
  /** Size of the semaphore; 0 if no lock request has or wants permits. */
  permitsMax = 0;
  /** Number of lock requests that share the lock, and number of permits that are taken. */
  #sharedCount = 0;
  #permitsTaken = 0;
  /** Number of lock requests for permits, including waiting ones. */
  #permitRequestCount = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** The lost lock requests that still occupy the lock, by sequence, and how each of them uses it. */
  get lost(): ReadonlyMap<number, Want> {
    return this.#lost ?? NO_LOST;
  }

  /** Sequences of the waiting lock requests, in log order. */
  get waiting(): ReadonlySet<number> {
    return this.#waiting ?? NO_WAITING;
  }

  get requestCount(): number {
    return this.occupants.size + this.waiting.size;
  }

  /**
   * Whether `want` assumes the same semaphore size as the existing lock requests. Always true if `want` is
   * not for permits.
   */
  hasSameSemaphoreSize(want: Want): boolean {
    return want.mode !== "permits" || this.permitsMax === 0 || this.permitsMax === want.permitsMax;
  }

  /** Whether the lock has room for `want`, ignoring the queue. */
  hasRoomFor(want: Want): boolean {
    return this.#hasRoom(want, this.occupants.size, this.#sharedCount, this.#permitsTaken);
  }

  /** Whether the lock will have room for `want` once the delays of all lost lock requests have ended. */
  hasRoomAfterDelays(want: Want): boolean {
    let sharedCount = this.#sharedCount;
    let permitsTaken = this.#permitsTaken;
    for (const lost of this.lost.values()) {
      if (lost.mode === "shared") sharedCount -= 1;
      permitsTaken -= lost.permits;
    }
    return this.#hasRoom(want, this.occupants.size - this.lost.size, sharedCount, permitsTaken);
  }

  #hasRoom(want: Want, occupantCount: number, sharedCount: number, permitsTaken: number): boolean {
    switch (want.mode) {
      case "exclusive":
        return occupantCount === 0;
      case "shared":
        return occupantCount === sharedCount;
      case "permits":
        return permitsTaken === 0 ? occupantCount === 0 : permitsTaken + want.permits <= this.permitsMax;
    }
  }

  /** Whether a lock request holds the lock under `token`. Lost requests no longer hold it. */
  isHeldUnder(token: number): boolean {
    return this.#holderCounts.has(token);
  }

  /** Returns the sequence of the lock request that has waited longest; 0 if none waits. */
  firstWaiting(): number {
    for (const sequence of this.waiting) return sequence;
    return 0;
  }

  enqueue(request: LockRequest, want: Want): void {
    (this.#waiting ??= new Set()).add(request.sequence);
    this.#changePermitRequestCount(want, 1);
  }

  /** Removes a waiting lock request that was not granted. */
  dequeue(request: LockRequest, want: Want): void {
    this.#waiting?.delete(request.sequence);
    this.#changePermitRequestCount(want, -1);
  }

  /** Adds a lock request to the occupants, and removes it from the queue if it waited there. */
  occupy(request: LockRequest, want: Want): void {
    if (!this.#waiting?.delete(request.sequence)) this.#changePermitRequestCount(want, 1);
    this.occupants.add(request.sequence);
    if (request.state === "lost") (this.#lost ??= new Map()).set(request.sequence, want);
    else this.#holderCounts.set(request.token, (this.#holderCounts.get(request.token) ?? 0) + 1);
    if (want.mode === "shared") this.#sharedCount += 1;
    this.#permitsTaken += want.permits;
  }

  /** Must be called when a holder becomes lost. It still occupies the lock. */
  loseHolder(request: LockRequest, want: Want): void {
    this.#removeHolder(request);
    (this.#lost ??= new Map()).set(request.sequence, want);
  }

  #removeHolder({ token }: LockRequest): void {
    const count = this.#holderCounts.get(token)!;
    if (count === 1) this.#holderCounts.delete(token);
    else this.#holderCounts.set(token, count - 1);
  }

  vacate(request: LockRequest, want: Want): void {
    this.occupants.delete(request.sequence);
    if (!this.#lost?.delete(request.sequence)) this.#removeHolder(request);
    if (want.mode === "shared") this.#sharedCount -= 1;
    this.#permitsTaken -= want.permits;
    this.#changePermitRequestCount(want, -1);
  }

  #changePermitRequestCount(want: Want, change: 1 | -1): void {
    if (want.mode !== "permits") return;
    this.#permitRequestCount += change;
    this.permitsMax = this.#permitRequestCount === 0 ? 0 : want.permitsMax;
  }
}
