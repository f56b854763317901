import { isLease } from "./lock-request.ts";
import type { LockRequestTable } from "./request-table.ts";
import { DESCRIBED_VALUE_BYTES_MAX, LOCK_LIMITS } from "./limits.ts";
import type { DescribedClaim, DescribedLock } from "./query.ts";
import { findWant } from "./status.ts";

/** Describes one lock. A free lock has no occupants and no waiters. */
export function describeLock(table: LockRequestTable, name: string): DescribedLock {
  const lock = table.locks.get(name);
  if (lock === undefined) {
    return { name, permitsMax: 0, occupants: [], occupantCount: 0, waiters: [], waiterCount: 0 };
  }
  // Sort, so that all replicas return the same order. Usually, `occupants` is in the order of the
  // grants. But after a restore from a snapshot, it is in the order in which the lock requests were
  // created.
  const occupants = [...lock.occupants].map((sequence) => table.getRequest(sequence));
  occupants.sort((a, b) => a.token - b.token || a.sequence - b.sequence);
  const waiters: DescribedClaim[] = [];
  for (const sequence of lock.waiting) {
    if (waiters.length === LOCK_LIMITS.described.value) break;
    waiters.push(describeRequest(table, name, sequence));
  }
  return {
    name,
    permitsMax: lock.permitsMax,
    occupants: occupants
      .slice(0, LOCK_LIMITS.described.value)
      .map((request) => describeRequest(table, name, request.sequence)),
    occupantCount: lock.occupants.size,
    waiters,
    waiterCount: lock.waiting.size,
  };
}

/** Returns one page of the locks that are not free, sorted by name. */
export function listLocks(
  table: LockRequestTable,
  prefix: string,
  after: string,
  limit: number,
): { readonly locks: readonly DescribedLock[]; readonly more: boolean } {
  const names: string[] = [];
  /** No name above this one can be on the page, or be the first after it. */
  let lastName: string | undefined;
  const keepLowest = (): void => {
    names.sort().splice(limit + 1);
    lastName = names[limit];
  };
  for (const name of table.locks.keys()) {
    if (name <= after || !name.startsWith(prefix)) continue;
    if (lastName !== undefined && name > lastName) continue;
    // Sorting in bulk keeps the cost low for any order of the names.
    if (names.push(name) > 4 * limit) keepLowest();
  }
  keepLowest();
  return { locks: names.slice(0, limit).map((name) => describeLock(table, name)), more: names.length > limit };
}

function describeRequest(table: LockRequestTable, lock: string, sequence: number): DescribedClaim {
  const request = table.getRequest(sequence);
  const { session, id, state, token, queuedAtMs, grantedAtMs, endsAtMs, sessionTtlMs } = request;
  const { mode, permits } = findWant(request, lock);
  const value = request.value.subarray(0, DESCRIBED_VALUE_BYTES_MAX);
  const owner = { session, claim: id, ...(isLease(request) ? { isLease: true as const } : {}) };
  return { ...owner, state, mode, permits, token, queuedAtMs, grantedAtMs, endsAtMs, sessionTtlMs, value };
}
