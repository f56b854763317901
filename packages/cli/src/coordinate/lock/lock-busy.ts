import { QuorateError, showDuration } from "@quorate/base";
import type { LockClient, LockListing } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";

/**
 * Asks the cluster who holds the locks that could not be acquired, and returns that in words.
 *
 * @throws QuorateError `NO_LEADER` if this query fails. The locks may then be free, because the
 * cluster may not have answered the request for them either.
 */
export async function describeBusy(lock: LockClient, names: readonly string[], options: CallOptions): Promise<string> {
  const listings = await Promise.all(names.map((name) => lock.describe(name, options))).catch((error: unknown) => {
    throw new QuorateError("NO_LEADER", (error as Error).message, { outcome: "not-applied" });
  });
  const held = listings.filter(({ occupantCount }) => occupantCount > 0);
  if (held.length === 0) return `${names.join(", ")} is busy: other clients wait for it`;
  return held.map((listing) => `${listing.name} is busy: ${describeHolders(listing)}`).join("; ");
}

function describeHolders({ occupants, logTimeMs }: LockListing): string {
  const holders = occupants.map(({ value, state, grantedAtMs, endsAtMs, isLease }) => {
    const who = new TextDecoder().decode(value) || "an unnamed client";
    const left = showDuration(endsAtMs - logTimeMs);
    if (state === "lost") return `${who} has lost it, but its lock delay runs for another ${left}`;
    const lease = isLease ? `, as a lease with ${left} left` : "";
    return `${who} has held it for ${showDuration(logTimeMs - grantedAtMs)}${lease}`;
  });
  return holders.join(", ");
}
