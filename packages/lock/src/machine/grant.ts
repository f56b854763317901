import type { At, MachineContext } from "@quorate/machine";

import type { LockRequest, Want } from "./lock-request.ts";
import { listWaitingCopies } from "./copies.ts";
import type { LockRequestTable } from "./request-table.ts";

/**
 * Whether a new lock request could be granted immediately: all its locks have room, and nobody waits for
 * them.
 */
export function isFree(table: LockRequestTable, wants: readonly Want[]): boolean {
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
 * Grants all waiting lock requests that can be granted now, after the holders or queues of `locks` have
 * changed.
 *
 * A request gets all its locks at once. It must be first in the queue of each of them, and each of
 * them must have room for it.
 *
 * Requests never deadlock with each other. All queues are in log order, so the oldest waiting request
 * is first in all of its queues. It waits only for requests that were already granted.
 *
 * The result does not depend on the order in which the locks are checked. If two waiting requests
 * conflict, they want the same lock, and only one of them is first in its queue.
 *
 * A waiting request of an ended session is removed and not granted, because nobody would use the
 * lock. The deadline of `holdMsMax` starts here, and that of a lease only when it is collected.
 */
export function grantWaiting(table: LockRequestTable, locks: readonly string[], context: MachineContext, at: At): void {
  const locksToCheck = [...locks];
  for (let name = locksToCheck.pop(); name !== undefined; name = locksToCheck.pop()) {
    for (let request = findFirstWaiting(table, name); request !== null; request = findFirstWaiting(table, name)) {
      if (!hasLivingCopy(request, context)) {
        table.remove(request);
        table.counter?.countWait(request, "abandoned", at);
      } else if (isFirstAndFits(table, request) && !isPaused(context, request.wants, at)) {
        const endsAtMs = request.deadline?.secret === "" ? at.logTimeMs + request.deadline.ttlMs : 0;
        table.replace({ ...request, state: "held", token: at.revision, grantedAtMs: at.logTimeMs, endsAtMs });
        table.counter?.countWait(request, "granted", at);
      } else {
        break;
      }
      for (const want of request.wants) if (want.lock !== name) locksToCheck.push(want.lock);
    }
  }
}

function hasLivingCopy(request: LockRequest, context: MachineContext): boolean {
  if (context.sessionLives(request.session)) return true;
  return listWaitingCopies(request).some(({ session }) => context.sessionLives(session));
}

function findFirstWaiting(table: LockRequestTable, name: string): LockRequest | null {
  const sequence = table.locks.get(name)?.firstWaiting() ?? 0;
  return sequence === 0 ? null : table.getRequest(sequence);
}

function isFirstAndFits(table: LockRequestTable, request: LockRequest): boolean {
  return request.wants.every((want) => {
    const lock = table.locks.get(want.lock)!;
    return lock.firstWaiting() === request.sequence && lock.hasRoomFor(want);
  });
}
