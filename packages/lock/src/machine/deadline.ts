/**
 * Lock requests that end by themselves: those with `holdMsMax`, and leases (lock rules 7 to 11).
 *
 * 1. Such a request waits in the queues like any other, and belongs to its session.
 * 2. Without a secret, its deadline starts at the grant, and again if its owner _collects_ the grant.
 * 3. With a secret, it starts only when the owner collects the grant. The request then leaves the session, and is a lease.
 *    An `acquire` that is granted at once also collects.
 * 4. At the deadline, the request is lost, as if its session had expired.
 *
 * Invariants:
 * - The deadline of a lease never moves to an earlier time, because a holder may rely on any earlier result.
 * - Nothing postpones the deadline of a revoked request.
 * - At most one request that is not lost has a given secret.
 */
import type { At } from "@quorate/machine";

import { type LockRequest, isLease, LEASE_REQUEST_NUMBER } from "./lock-request.ts";
import type { LockRequestTable } from "./request-table.ts";
import type { LeaseKey, LockResult } from "./command.ts";
import { withRecipient } from "./copies.ts";
import { getRequestStatus } from "./status.ts";

export const ENDED: LockResult = { kind: "lease", state: "ended", sequence: 0, token: 0, remainingMs: 0 };

/**
 * Starts the deadline of a held lock request, if it has one. Returns the lease, or else the status of the request.
 *
 * @param id - the number by which the sender's session knows the lock request.
 */
export function collect(table: LockRequestTable, request: LockRequest, id: number, at: At): LockResult {
  const { deadline, sequence } = request;
  const { session } = at;
  if (deadline !== undefined && request.state === "held") {
    const owner =
      deadline.secret === "" ? {} : { session: sequence, id: LEASE_REQUEST_NUMBER, sessionTtlMs: deadline.ttlMs };
    const owned = isLease(request) ? request : { ...request, ...owner };
    table.replace(extended(withRecipient(owned, session, id), deadline.ttlMs, at));
  }
  const collected = table.getRequest(sequence);
  if (isLease(collected)) return leaseResult(collected, at);
  return { kind: "claim", session, status: getRequestStatus(table, session, id) };
}

export function extendLease(table: LockRequestTable, key: LeaseKey, ttlMs: number, at: At): LockResult {
  const request = findByKey(table, key);
  if (request === null || !isLease(request)) return ENDED;
  if (request.state === "held") table.replace(extended(request, ttlMs || request.deadline!.ttlMs, at));
  return leaseResult(table.getRequest(request.sequence), at);
}

export function findByKey(table: LockRequestTable, { sequence, secret, locks }: LeaseKey): LockRequest | null {
  const request = table.findBySecret(secret);
  if (request === null || (sequence !== 0 && sequence !== request.sequence)) return null;
  return isForLocks(request, locks) ? request : null;
}

export function isForLocks({ wants }: LockRequest, locks: readonly string[]): boolean {
  return wants.length === locks.length && wants.every(({ lock }, index) => lock === locks[index]);
}

function extended(request: LockRequest, ttlMs: number, at: At): LockRequest {
  const sessionTtlMs = isLease(request) ? Math.max(request.sessionTtlMs, ttlMs) : request.sessionTtlMs;
  return { ...request, sessionTtlMs, endsAtMs: Math.max(request.endsAtMs, at.logTimeMs + ttlMs) };
}

/** Returns the longest time to live that any lease has been given, or is about to get. */
export function findLongestLeaseMs(table: LockRequestTable): number {
  return table
    .listWithSecret()
    .reduce(
      (longest, request) => Math.max(longest, isLease(request) ? request.sessionTtlMs : request.deadline!.ttlMs),
      0,
    );
}

/**
 * Ends all leases, because missing entries may have passed their locks on (lock rule 11). Their holders do not know that, so
 * the locks stay closed. Lock requests that were to become leases stay with their old sessions.
 *
 * @param findEndMs - returns the latest deadline that a holder may rely on.
 * @returns the leases as they were.
 */
export function loseLeases(table: LockRequestTable, findEndMs: (lease: LockRequest) => number): readonly LockRequest[] {
  const requests = table.listWithSecret();
  for (const request of requests) {
    if (isLease(request)) table.replace({ ...request, state: "lost", endsAtMs: findEndMs(request) + request.delayMs });
    else table.replace({ ...request, deadline: undefined, repetitions: undefined });
  }
  return requests.filter(isLease);
}

function leaseResult({ state, sequence, token, endsAtMs }: LockRequest, at: At): LockResult {
  const remainingMs = Math.max(0, endsAtMs - at.logTimeMs);
  return { kind: "lease", state: state === "held" ? "held" : "revoked", sequence, token, remainingMs };
}
