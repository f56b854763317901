import type { At, MachineContext } from "@quorate/machine";

import type { Claim, Want } from "./claim.ts";
import type { ClaimTable } from "./claim-table.ts";

/**
 * Whether a new claim could be granted immediately: all its locks have room, and nobody waits for
 * them.
 */
export function isFree(table: ClaimTable, wants: readonly Want[]): boolean {
  return wants.every((want) => {
    const lock = table.locks.get(want.lock);
    return lock === undefined || (lock.waiting.size === 0 && lock.hasRoomFor(want));
  });
}

/**
 * Whether these locks must wait after a failover that has lost entries: a holder that the log does
 * not know may still rely on them. The cluster's own locks guard nothing that two holders could harm.
 */
export function isPaused({ locksFromMs = 0 }: MachineContext, wants: readonly Want[], at: At): boolean {
  return at.logTimeMs < locksFromMs && wants.some(({ lock }) => !lock.startsWith("quorate/"));
}

/**
 * Grants all waiting claims that can be granted now, after the holders or queues of `locks` have
 * changed.
 *
 * A claim gets all its locks at once. It must be first in the queue of each of them, and each of
 * them must have room for it.
 *
 * Claims never deadlock with each other. All queues are in log order, so the oldest waiting claim
 * is first in all of its queues. It waits only for claims that were already granted.
 *
 * The result does not depend on the order in which the locks are checked. If two waiting claims
 * conflict, they want the same lock, and only one of them is first in its queue.
 *
 * A waiting claim of an ended session is removed and not granted, because nobody would use the
 * lock. The deadline of `holdMsMax` starts here, and that of a lease only when it is collected.
 */
export function grantWaiting(table: ClaimTable, locks: readonly string[], context: MachineContext, at: At): void {
  const locksToCheck = [...locks];
  for (let name = locksToCheck.pop(); name !== undefined; name = locksToCheck.pop()) {
    for (let claim = findFirstWaiting(table, name); claim !== null; claim = findFirstWaiting(table, name)) {
      if (!context.sessionLives(claim.session)) {
        table.remove(claim);
        table.counter?.countWait(claim, "abandoned", at);
      } else if (isFirstAndFits(table, claim) && !isPaused(context, claim.wants, at)) {
        const endsAtMs = claim.deadline?.secret === "" ? at.logTimeMs + claim.deadline.ttlMs : 0;
        table.replace({ ...claim, state: "held", token: at.revision, grantedAtMs: at.logTimeMs, endsAtMs });
        table.counter?.countWait(claim, "granted", at);
      } else {
        break;
      }
      for (const want of claim.wants) if (want.lock !== name) locksToCheck.push(want.lock);
    }
  }
}

function findFirstWaiting(table: ClaimTable, name: string): Claim | null {
  const sequence = table.locks.get(name)?.firstWaiting() ?? 0;
  return sequence === 0 ? null : table.getClaim(sequence);
}

function isFirstAndFits(table: ClaimTable, claim: Claim): boolean {
  return claim.wants.every((want) => {
    const lock = table.locks.get(want.lock)!;
    return lock.firstWaiting() === claim.sequence && lock.hasRoomFor(want);
  });
}
