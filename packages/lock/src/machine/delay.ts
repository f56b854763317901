import { createSortedMap, type SortedMap } from "@quorate/base";
import { type Claim, isLease } from "./claim.ts";

/**
 * End times of claims. A held claim ends at its deadline, if it has one. A revoked claim ends when the log's last confirmation to
 * its holder has expired. A lost claim ends at the end of its lock delay.
 *
 * Source for lock delays: M. Burrows, "The Chubby lock service for loosely-coupled distributed
 * systems" (OSDI 2006), section 2.4.
 */
export class ClaimEndTimes {
  readonly #endsAt = new Map<number, number>();
  readonly #byEnd: SortedMap<readonly [endsAtMs: number, sequence: number], true> = createSortedMap(
    (one, other) => one[0] - other[0] || one[1] - other[1],
  );

  /**
   * Sets the end time of a claim.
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

  /** Returns the `sequence` of each claim whose end time has come, in log order. */
  findEnded(logTimeMs: number): readonly number[] {
    const sequences: number[] = [];
    for (const [endsAtMs, sequence] of this.#byEnd.keys()) {
      if (endsAtMs > logTimeMs) break;
      sequences.push(sequence);
    }
    return sequences.sort((a, b) => a - b);
  }
}

/** Returns the claim in state `lost`, with its lock delay running; null if it has no lock delay. */
export function asLost(claim: Claim, logTimeMs: number): Claim | null {
  return claim.delayMs === 0 ? null : { ...claim, state: "lost", endsAtMs: logTimeMs + claim.delayMs };
}

/**
 * Returns the claim in state `revoked`. Its client learns of the revocation when it next asks the
 * log to confirm the claim. All earlier confirmations have expired by `endsAtMs`.
 */
export function asRevoked(claim: Claim, logTimeMs: number): Claim {
  // The holder of a lease gets no confirmations, so it may rely on the lock until the deadline.
  const confirmedUntilMs = isLease(claim) ? Infinity : logTimeMs + claim.sessionTtlMs;
  return { ...claim, state: "revoked", endsAtMs: Math.min(confirmedUntilMs, claim.endsAtMs || Infinity) };
}
