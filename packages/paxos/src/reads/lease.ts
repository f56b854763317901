import { type Ballot, NO_BALLOT } from "../ballot.ts";
import { must } from "../invariants.ts";

/**
 * The leases that this node granted to leaders in its heartbeat replies. Until a grant expires,
 * this node neither promises a higher ballot nor campaigns (rule 19). After a restart it assumes
 * that it granted the longest possible lease just before.
 *
 * Source: C. Gray, D. Cheriton, *Leases*, SOSP 1989; rule 19.
 */
export class Grants {
  /** When the last grant expires, on this node's clock in milliseconds. */
  untilMs: number;
  /** Until `untilMs`, this node promises no ballot above this one. */
  ballot: Ballot;
  /**
   * The disk of the node that leads in `ballot`. 0 if this node granted the lease before a restart:
   * it then no longer knows the disk.
   */
  private holderIncarnation = 0;
  /**
   * The longest lease that may still bind this node, in milliseconds. It is also recorded on disk.
   */
  longestLeaseMs: number;
  /** The output with the last record of `longestLeaseMs`; 0 if this process has made none. */
  lengthSeq = 0;
  /**
   * Slot of a membership change. All leases that this node granted before that change have expired.
   */
  oldestLeaseMembershipSlot: number;
  /**
   * All leases that this node granted under an earlier membership, or before a restart, have
   * expired by this time.
   */
  earlierGrantsUntilMs: number = -Infinity;

  constructor(startedMs: number, promised: Ballot, longestMs: number, membershipSlot: number) {
    this.untilMs = longestMs > 0 ? startedMs + longestMs : -Infinity;
    this.ballot = promised;
    this.longestLeaseMs = longestMs;
    this.oldestLeaseMembershipSlot = membershipSlot;
  }

  /**
   * Remembers when all leases granted so far will have expired. Call it when a new membership comes
   * into force: its lease length applies only to leases that are granted from then on.
   */
  onMembershipChange(): void {
    this.earlierGrantsUntilMs = Math.max(this.earlierGrantsUntilMs, this.untilMs);
    must(this.earlierGrantsUntilMs >= this.untilMs, "every grant made so far counts until it expires (rule 19)");
  }

  /** Whether a lease forbids this node to promise `ballot` now. */
  forbids(ballot: Ballot, nowMs: number): boolean {
    return nowMs < this.untilMs && ballot > this.ballot;
  }

  grant(ballot: Ballot, incarnation: number, nowMs: number, leaseMs: number): void {
    must(leaseMs > 0 && leaseMs <= this.longestLeaseMs, "no lease is longer than a restart would wait for (rule 19)");
    must(!this.forbids(ballot, nowMs), "no lease is granted against another one that still holds (rule 19)");
    if (ballot >= this.ballot) {
      this.ballot = ballot;
      this.holderIncarnation = incarnation;
    }
    this.untilMs = Math.max(this.untilMs, nowMs + leaseMs);
    must(this.ballot >= ballot && this.untilMs >= nowMs + leaseMs, "a grant binds for its whole length (rule 19)");
  }

  /**
   * Ends the lease that this node granted to the leader of `ballot`, because that leader has
   * resigned.
   *
   * Does nothing if the lease belongs to another ballot, even if `ballot` is higher. The voters of
   * an older membership may have elected the leader of `ballot`. The leader that has the lease may
   * then still use it.
   *
   * @param incarnation - identifies the disk of the leader that resigned. Another disk of the same
   * node cannot end the lease, unless this node has restarted and no longer knows which disk
   * received the lease.
   */
  release(ballot: Ballot, incarnation: number): void {
    must(ballot !== NO_BALLOT, "a lease is released by the leader of a ballot (rule 19)");
    const isHolder = this.holderIncarnation === 0 || this.holderIncarnation === incarnation;
    if (this.ballot === ballot && isHolder) this.untilMs = -Infinity;
  }
}

/**
 * Maximum time, in milliseconds, for which a leader's clock may have stopped while the machine
 * slept. If such pauses add up to more, the host must call `suspended` (rule 26).
 *
 * To be safe, the leader stops using each lease this much earlier. So a lease of this length or
 * less is useless.
 */
export const CLOCK_PAUSE_MS_MAX = 20;

/**
 * Returns how long a leader may use a lease of `leaseMs`, in milliseconds from when it sent the
 * heartbeat. The result is safe if the clocks of both nodes drift by at most the fraction `drift`.
 */
export function usableMs(leaseMs: number, drift: number): number {
  return (leaseMs * (1 - drift)) / (1 + drift) - CLOCK_PAUSE_MS_MAX;
}
