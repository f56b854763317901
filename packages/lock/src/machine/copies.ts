/**
 * The copies of a request with a `requestId` (lock rules 10, 12 and 13). Each `acquire` with its secret is one.
 *
 * The log cannot tell which copy a caller still listens to, so it treats all alike:
 * 1. A copy joins the lock request, and waits in its own session.
 * 2. After the grant, each copy may collect the lease. The copy is then a _recipient_, and outlives its session.
 * 3. A copy leaves by `cancel`. One that is not a recipient also leaves by `dequeue`, or with its session.
 * 4. The lock request is removed with its last copy, because nobody can know of its lease.
 *
 * Invariants:
 * - No copy ends the wait of another, unless there are more than `COPIES_MAX`.
 * - A lease stays until its deadline or its release, unless each copy that has got it has cancelled.
 * - Until the lock request is a lease, its `session` and `id` are those of its newest copy, which listings show.
 */
import { sameBytes } from "@quorate/base";

import { COPIES_MAX } from "./limits.ts";
import { type Copy, isLease, type LockRequest, type Requester } from "./lock-request.ts";

/** Returns the copies that belong to sessions. A lock request without a `requestId` is its only copy, until it is a lease. */
export function listWaitingCopies(request: LockRequest): readonly Pick<Copy, "session" | "id">[] {
  if (request.repetitions !== undefined) return request.repetitions.copies.filter(({ isRecipient }) => !isRecipient);
  return isLease(request) ? [] : [request];
}

/**
 * Whether `requester` has made `request`, as far as the log can tell.
 *
 * @param value - the requester's owner, if it has one.
 */
export function isMadeBy(request: LockRequest, requester: Requester, value: Uint8Array): boolean {
  const { tokenName, hasOwner } = request.repetitions?.requester ?? requester;
  if (tokenName !== requester.tokenName || hasOwner !== requester.hasOwner) return false;
  return !hasOwner || sameBytes(request.value, value);
}

/** Adds the list of copies to a lock request that lacks it: a new one, or one whose earlier copies had no requester. */
export function asRepeatable(request: LockRequest, requester: Requester): LockRequest {
  if (request.repetitions !== undefined) return request;
  const copies = listWaitingCopies(request).map(({ session, id }) => ({ session, id, isRecipient: false }));
  return { ...request, repetitions: { requester, copies, hasUnlistedRecipient: isLease(request) } };
}

/** Adds a waiting copy. At the limit, a recipient gives way first, since that ends no wait. */
export function withCopy(request: LockRequest, session: number, id: number): LockRequest {
  const repetitions = request.repetitions!;
  const { copies } = repetitions;
  const dropped = copies.length < COPIES_MAX ? null : (copies.find(({ isRecipient }) => isRecipient) ?? copies[0]!);
  const hasUnlistedRecipient = repetitions.hasUnlistedRecipient || dropped?.isRecipient === true;
  const joined = [...copies, { session, id, isRecipient: false }];
  const larger = { ...request, repetitions: { ...repetitions, copies: joined, hasUnlistedRecipient } };
  return withoutCopies(larger, (copy) => copy === dropped)!;
}

/** Notes that the log tells this copy of the lease. */
export function withRecipient(request: LockRequest, session: number, id: number): LockRequest {
  const { repetitions } = request;
  if (repetitions === undefined) return request;
  const copies = repetitions.copies.map((copy) =>
    copy.session === session && copy.id === id ? { ...copy, isRecipient: true } : copy,
  );
  return { ...request, repetitions: { ...repetitions, copies } };
}

/** Returns null if nothing keeps the lock request alive. That is always so if it has no list of copies. */
export function withoutCopies(request: LockRequest, isLeaving: (copy: Copy) => boolean): LockRequest | null {
  const { repetitions } = request;
  if (repetitions === undefined) return null;
  const copies = repetitions.copies.filter((copy) => !isLeaving(copy));
  if (copies.length === 0 && !repetitions.hasUnlistedRecipient) return null;
  const { session, id } = isLease(request) ? request : copies.at(-1)!;
  return { ...request, session, id, repetitions: { ...repetitions, copies } };
}
