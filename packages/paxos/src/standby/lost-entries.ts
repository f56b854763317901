import type { Core } from "../core.ts";
import { type Entry, NO_BYTES } from "../entry.ts";

/**
 * Returns the reported `entry`, or a no-op if it follows an entry that a failover has lost: the log ends
 * at the first lost entry.
 *
 * The no-op in a lost slot has a later origin than all entries of the old timeline. Each replacement
 * passes that origin on to the next slot. Where nothing is lost, origins fall only at entries that are
 * void anyway. The result depends only on the slot below, so all leaders of the new timeline agree on it.
 */
export function unlessAfterLoss({ learner, votes }: Core, entry: Entry): Entry {
  if (learner.pendingTakeover?.isComplete !== false) return entry;
  const origin = votes.get(entry.slot - 1)?.origin ?? learner.lastOrigin;
  return entry.origin < origin ? { ...entry, origin, anchored: false, kind: "noop", bytes: NO_BYTES } : entry;
}
