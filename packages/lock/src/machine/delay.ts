import { createSortedMap, type SortedMap } from "@quorate/base";
import { type LockRequest, isLease } from "./lock-request.ts";

/**
 * End times of lock requests. A held request ends at its deadline, if it has one. A revoked request ends when the log's last
 * confirmation to its holder has expired. A lost request ends at the end of its lock delay.
 *
 * Source for lock delays: M. Burrows, "The Chubby lock service for loosely-coupled distributed
 * systems" (OSDI 2006), section 2.4.
 */
export class RequestEndTimes {
  readonly #endsAt = new Map<number, number>();
  readonly #byEnd: SortedMap<readonly [endsAtMs: number, sequence: number], true> = createSortedMap(
    (one, other) => one[0] - other[0] || one[1] - other[1],
  );

  /**
   * Sets the end time of a lock request.
   *
   * @param endsAtMs - log time; 0 removes the end time.
   */
  set(sequence: number, endsAtMs: number): void {
    const before = this.#endsAt.get(sequence) ?? 0;
    if (before === endsAtMs) return;
    if (before !== 0) this.#byEnd.delete([before, sequence]);
    if (endsAtMs === 0) {
      this.#endsAt.delete(sequence);
    } else {
      this.#endsAt.set(sequence, endsAtMs);
      this.#byEnd.set([endsAtMs, sequence], true);
    }
  }

  /** Returns the earliest end time, as log time; Infinity if there is none. */
  dueMs(): number {
    return this.#endsAt.size === 0 ? Infinity : this.#byEnd.minKey()![0];
  }

  /** Returns the `sequence` of each lock request whose end time has come, in log order. */
  findEnded(logTimeMs: number): readonly number[] {
    const sequences: number[] = [];
    for (const [endsAtMs, sequence] of this.#byEnd.keys()) {
      if (endsAtMs > logTimeMs) break;
      sequences.push(sequence);
    }
    return sequences.sort((a, b) => a - b);
  }
}

/** Returns the lock request in state `lost`, with its lock delay running; null if it has no lock delay. */
export function asLost(request: LockRequest, logTimeMs: number): LockRequest | null {
  return request.delayMs === 0 ? null : { ...request, state: "lost", endsAtMs: logTimeMs + request.delayMs };
}

/**
 * Returns the lock request in state `revoked`. Its client learns of the revocation when it next asks the
 * log to confirm the request. All earlier confirmations have expired by `endsAtMs`.
 */
export function asRevoked(request: LockRequest, logTimeMs: number): LockRequest {
  // The holder of a lease gets no confirmations, so it may rely on the lock until the deadline.
  const confirmedUntilMs = isLease(request) ? Infinity : logTimeMs + request.sessionTtlMs;
  return { ...request, state: "revoked", endsAtMs: Math.min(confirmedUntilMs, request.endsAtMs || Infinity) };
}
