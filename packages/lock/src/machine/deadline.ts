/**
 * Claims that end by themselves: those with `holdMsMax`, and leases (lock rules 7 to 10).
 *
 * 1. Such a claim waits in the queues like any other, and belongs to its session.
 * 2. Its owner _collects_ the grant, which starts the deadline. An `acquire` that is granted at once does both.
 * 3. If the claim has a secret, it now leaves the session, and is a lease.
 * 4. At the deadline, the claim is lost, as if its session had expired.
 *
 * Invariants:
 * - A deadline never moves to an earlier time, because a holder may rely on any earlier result.
 * - The deadline of a revoked claim does not move.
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
    const owner = deadline.secret === "" ? {} : { session: sequence, id: LEASE_CLAIM };
    table.replace({ ...extended(claim, deadline.ttlMs, at), ...owner });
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
  return { ...claim, endsAtMs: Math.max(claim.endsAtMs, at.logTimeMs + ttlMs) };
}

function leaseResult({ state, sequence, token, endsAtMs }: Claim, at: At): LockResult {
  const remainingMs = Math.max(0, endsAtMs - at.logTimeMs);
  return { kind: "lease", state: state === "held" ? "held" : "revoked", sequence, token, remainingMs };
}
