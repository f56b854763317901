/**
 * Claims that end by themselves: those with `holdMsMax`, and leases (lock rules 7 to 11).
 *
 * 1. Such a claim waits in the queues like any other, and belongs to its session.
 * 2. Without a secret, its deadline starts at the grant, and again if its owner _collects_ the grant.
 * 3. With a secret, it starts only when the owner collects the grant. The claim then leaves the session, and is a lease. An
 *    `acquire` that is granted at once also collects.
 * 4. At the deadline, the claim is lost, as if its session had expired.
 *
 * Invariants:
 * - The deadline of a lease never moves to an earlier time, because a holder may rely on any earlier result.
 * - Nothing postpones the deadline of a revoked claim.
 * - At most one claim that is not lost has a given secret.
 */
import type { At } from "@quorate/machine";

import { type Claim, isLease, LEASE_CLAIM } from "./claim.ts";
import type { ClaimTable } from "./claim-table.ts";
import type { LeaseKey, LockResult } from "./command.ts";
import { getClaimStatus } from "./status.ts";

const ENDED: LockResult = { kind: "lease", state: "ended", sequence: 0, token: 0, remainingMs: 0 };

/** Starts the deadline of a held claim, if it has one. Returns the lease, or else the status of the claim. */
export function collect(table: ClaimTable, claim: Claim, at: At): LockResult {
  const { deadline, sequence, session, id } = claim;
  if (deadline !== undefined && claim.state === "held") {
    const owner = deadline.secret === "" ? {} : { session: sequence, id: LEASE_CLAIM, sessionTtlMs: deadline.ttlMs };
    table.replace(extended(isLease(claim) ? claim : { ...claim, ...owner }, deadline.ttlMs, at));
  }
  const collected = table.getClaim(sequence);
  if (isLease(collected)) return leaseResult(collected, at);
  return { kind: "claim", session, status: getClaimStatus(table, session, id) };
}

export function extendLease(table: ClaimTable, key: LeaseKey, ttlMs: number, at: At): LockResult {
  const claim = findByKey(table, key);
  if (claim === null || !isLease(claim)) return ENDED;
  if (claim.state === "held") table.replace(extended(claim, ttlMs || claim.deadline!.ttlMs, at));
  return leaseResult(table.getClaim(claim.sequence), at);
}

export function findByKey(table: ClaimTable, { sequence, secret, locks }: LeaseKey): Claim | null {
  const claim = table.findBySecret(secret);
  if (claim === null || (sequence !== 0 && sequence !== claim.sequence)) return null;
  const isForLocks =
    claim.wants.length === locks.length && claim.wants.every(({ lock }, index) => lock === locks[index]);
  return isForLocks ? claim : null;
}

function extended(claim: Claim, ttlMs: number, at: At): Claim {
  const sessionTtlMs = isLease(claim) ? Math.max(claim.sessionTtlMs, ttlMs) : claim.sessionTtlMs;
  return { ...claim, sessionTtlMs, endsAtMs: Math.max(claim.endsAtMs, at.logTimeMs + ttlMs) };
}

/** Returns the longest time to live that any lease has been given, or is about to get. */
export function findLongestLeaseMs(table: ClaimTable): number {
  return table
    .listWithSecret()
    .reduce((longest, claim) => Math.max(longest, isLease(claim) ? claim.sessionTtlMs : claim.deadline!.ttlMs), 0);
}

/**
 * Ends all leases, because missing entries may have passed their locks on (lock rule 11). Their holders do not know that, so
 * the locks stay closed. Claims that were to become leases stay with their old sessions.
 *
 * @param findEndMs - returns the latest deadline that a holder may rely on.
 */
export function loseLeases(table: ClaimTable, findEndMs: (lease: Claim) => number): void {
  for (const claim of table.listWithSecret()) {
    if (isLease(claim)) table.replace({ ...claim, state: "lost", endsAtMs: findEndMs(claim) + claim.delayMs });
    else table.replace({ ...claim, deadline: undefined });
  }
}

function leaseResult({ state, sequence, token, endsAtMs }: Claim, at: At): LockResult {
  const remainingMs = Math.max(0, endsAtMs - at.logTimeMs);
  return { kind: "lease", state: state === "held" ? "held" : "revoked", sequence, token, remainingMs };
}
