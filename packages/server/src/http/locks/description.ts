/** Reads the reply of `describe`. */
import { hasClass } from "@quorate/base";
import { type DescribedClaim, election, type LockListing } from "@quorate/lock";
import type { Quorate } from "@quorate/sdk";
import { CALL_OPTIONS } from "./operation.ts";

/** The schema `Description` of docs/reference/locks.openapi.yaml has all fields. */
export interface Description extends Readonly<Record<string, unknown>> {
  /** The fencing token of the oldest holder that is not `lost`; 0 if there is none. */
  readonly holderToken: number;
}

export async function readDescription(quorate: Quorate, lock: string): Promise<Description> {
  // A read has the log time of the last write, which is long ago in an idle cluster. A session writes regularly.
  await quorate.client.session(CALL_OPTIONS).catch((error: unknown) => {
    if (!hasClass(error, "full")) throw error;
  });
  const listing = await quorate.lock.describe(lock, CALL_OPTIONS);
  const listed = listing.occupants.find(({ state }) => state !== "lost");
  // A listing has only the oldest holders, and all of them may be lost.
  const mayBeUnlisted = listed === undefined && listing.occupantCount > listing.occupants.length;
  const holder = mayBeUnlisted ? await election(lock, quorate.client, quorate.lock).leader(CALL_OPTIONS) : listed;
  return toDescription(listing, holder?.token ?? 0);
}

function toDescription(listing: LockListing, holderToken: number): Description {
  const { logTimeMs } = listing;
  const between = (fromMs: number, toMs: number): number => Math.max(0, Math.round(toMs - fromMs));
  const common = (lockRequest: DescribedClaim): object => ({
    owner: new TextDecoder().decode(lockRequest.value),
    mode: lockRequest.mode,
    permits: lockRequest.permits,
  });
  return {
    lock: listing.name,
    holderToken,
    permitsMax: listing.permitsMax,
    holders: listing.occupants.map((lockRequest) => ({
      ...common(lockRequest),
      state: lockRequest.state,
      token: lockRequest.token,
      isLease: lockRequest.isLease === true,
      heldMs: between(lockRequest.grantedAtMs, logTimeMs),
      remainingMs: lockRequest.endsAtMs === 0 ? null : between(logTimeMs, lockRequest.endsAtMs),
    })),
    holderCount: listing.occupantCount,
    waiters: listing.waiters.map((lockRequest) => ({
      ...common(lockRequest),
      waitedMs: between(lockRequest.queuedAtMs, logTimeMs),
    })),
    waiterCount: listing.waiterCount,
  };
}
