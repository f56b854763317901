import type { Core } from "../core.ts";
import { must } from "../invariants.ts";

/**
 * Returns the length, in milliseconds, of the longest lease that may still bind this node.
 *
 * The record of this length on disk may be lost. So the result is at least the `leaseMs` of every
 * membership under which this node may have granted a lease that has not expired yet.
 */
export function longestGrantMs({ grants, learner }: Core): number {
  const memberships = learner.knownMemberships.filter(({ slot }) => slot >= grants.oldestLeaseMembershipSlot);
  return Math.max(grants.longestLeaseMs, ...memberships.map(({ members }) => members.leaseMs));
}

/**
 * Records the length of the leases that this node grants now, if it is longer than the last recorded
 * one. Call it before each grant.
 */
export function recordLongerLease(core: Core): void {
  const { leaseMs } = core.learner.membership.members;
  if (leaseMs > core.grants.longestLeaseMs) recordLength(core, leaseMs);
}

/**
 * Whether the last record of a lease length is on disk. Before that, no lease may count. An earlier
 * record of a longer lease is not enough: if the node crashes, the disk may also have a later record
 * of a shorter lease, which then counts.
 */
export function isLeaseLengthDurable({ grants, durability }: Core): boolean {
  return durability.persistedSeq >= grants.lengthSeq;
}

function recordLength({ grants, durability }: Core, leaseMsMax: number): void {
  grants.longestLeaseMs = leaseMsMax;
  const membershipSlot = grants.oldestLeaseMembershipSlot;
  grants.lengthSeq = durability.record({ kind: "lease", leaseMsMax, membershipSlot });
}

/**
 * Lowers the recorded maximum lease length to that of the membership in force. Does this only when
 * all leases that were granted under earlier memberships have expired.
 *
 * After a restart, a node assumes that it granted a lease of the recorded length just before. It
 * promises no higher ballot until this lease would have expired. A lower maximum makes this time
 * shorter.
 */
export function forgetLongLeases(core: Core): void {
  const { grants, learner, nowMs } = core;
  const { slot, members } = learner.membership;
  if (slot <= grants.oldestLeaseMembershipSlot || nowMs < grants.earlierGrantsUntilMs) return;
  const isShorter = members.leaseMs < longestGrantMs(core);
  must(grants.untilMs <= nowMs + members.leaseMs, "no lease outlasts what a restart would wait for (rule 19)");
  grants.oldestLeaseMembershipSlot = slot;
  if (isShorter) recordLength(core, members.leaseMs);
}
