import type { Want } from "../machine/lock-request.ts";
import type { DescribedClaim } from "../machine/query.ts";
import type { LockListing } from "./lock-client.ts";

/** A lock that keeps a lock request waiting. */
export interface Blocker {
  readonly listing: LockListing;
  /** Undefined if the lock is free, but reserved for an earlier waiter. */
  readonly holder: DescribedClaim | undefined;
  /** Whether the holder is the session that waits. */
  readonly isSelf: boolean;
}

/** Returns null if this lock does not keep the lock request waiting. */
export function findBlocker(want: Want, listing: LockListing, session: number, requestNumber: number): Blocker | null {
  const { occupants, occupantCount, waiters } = listing;
  const isThisRequest = (each: DescribedClaim): boolean => each.session === session && each.claim === requestNumber;
  if (occupants.some(isThisRequest)) return null;
  const isBehindWaiter = waiters[0] !== undefined && !isThisRequest(waiters[0]);
  const hasUnlistedPermits = want.mode === "permits" && occupantCount > occupants.length;
  if (!isBehindWaiter && !hasUnlistedPermits && !conflicts(want, occupants)) return null;

  const living = occupants.filter(({ state }) => state !== "lost");
  const own = living.filter((each) => each.session === session);
  // Holding some permits is no obstacle if the other holders can free enough.
  const other = conflicts(want, own) ? undefined : living.find((each) => each.session !== session);
  const holder = (want.mode === "permits" ? other : undefined) ?? own[0] ?? living[0] ?? occupants[0];
  return { listing, holder, isSelf: holder !== undefined && own.includes(holder) };
}

function conflicts(want: Want, holders: readonly DescribedClaim[]): boolean {
  if (holders.some(({ mode }) => mode === "exclusive" || mode !== want.mode)) return true;
  return holders.reduce((sum, { permits }) => sum + permits, want.permits) > want.permitsMax;
}
