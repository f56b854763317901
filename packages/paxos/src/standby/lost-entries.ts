import type { Core } from "../core.ts";
import type { Entry } from "../entry.ts";

/**
 * Whether the reported `entry` was anchored on an entry that a failover has lost, and so must give
 * way to a no-op: the log ends at the first lost entry. A leader anchors on entries of its own ballot
 * or earlier ones, but the no-op in a lost slot has a later origin. The result depends only on the
 * slot below, so all leaders of the new timeline agree on it.
 */
export function followsLostEntry({ learner, votes }: Core, { slot, anchored, origin }: Entry): boolean {
  if (learner.pendingTakeover?.isComplete !== false) return false;
  return anchored && origin < (votes.get(slot - 1)?.origin ?? learner.lastOrigin);
}
