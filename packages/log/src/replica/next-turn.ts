import type { ReplicaContext } from "./context/replica-context.ts";
import type { ReplicaParts } from "./replica-parts.ts";

/**
 * Returns when the upkeep of a replica is next due if it gets no input before: the earliest time at
 * which a part other than the engine and its rounds has something to do. Infinity means never.
 *
 * This function must ask each part that has something to do at a certain time. Otherwise, the part
 * would only do it after the next input.
 */
export function findUpkeepMs(parts: ReplicaParts, { retention }: ReplicaContext, nowMs: number): number {
  const { reads, watches, snapshotRequests, digestExchange, checkpoints, fullDisk, upgrades } = parts;
  // These requests of clients are refused if they wait too long, so check them in every turn.
  if (reads.count > 0 || watches.hasPending || snapshotRequests.hasWaiting) return nowMs;
  return Math.min(
    // A replica that cannot answer also notifies no watches.
    parts.health.isTorn ? Infinity : watches.dueMs,
    digestExchange.dueMs,
    checkpoints.dueMs,
    fullDisk.dueMs,
    upgrades.dueMs,
    retention.dueMs,
    parts.audits.dueMs,
    parts.repair.dueMs,
    parts.doubts.dueMs,
    parts.orders.dueMs,
  );
}
