import type { Engine } from "@quorate/paxos";
import type { ReplicaContext } from "./replica-context.ts";
import type { ReplicaParts } from "./replica-parts.ts";

/**
 * Returns when a replica next needs a turn if it gets no input before. This is the earliest time at
 * which one of its parts has something to do. The result is Infinity if the group is idle.
 *
 * This function must ask each part that has something to do at a certain time. Otherwise, the part
 * would only do it after the next input.
 */
export function findNextTurnMs(
  engine: Engine,
  parts: ReplicaParts,
  { retention }: ReplicaContext,
  nowMs: number,
): number {
  const { rounds, reads, watches, snapshotRequests, digestExchange, checkpoints, fullDisk, upgrades } = parts;
  const engineDueMs = engine.dueMs;
  // These requests of clients are refused if they wait too long, so check them in every turn.
  if (engineDueMs <= nowMs || reads.count > 0 || watches.hasPending || snapshotRequests.hasWaiting) return nowMs;
  return Math.min(
    engineDueMs,
    rounds.dueMs(nowMs),
    digestExchange.dueMs,
    checkpoints.dueMs,
    fullDisk.dueMs,
    upgrades.dueMs,
    retention.dueMs,
    parts.audits.dueMs,
    parts.repair.dueMs,
  );
}
