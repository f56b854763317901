/** The number of voters that each keyed group should have, unless `SiteSettings.replicas` is set. */
export const REPLICAS = 3;
/** Default of `View.repairAfterMs`. */
export const REPAIR_AFTER_MS = 300_000;
const STABLE_AFTER_MS_MAX = 60_000;
/** A node counts as silent if it has not been heard for so long (see `Nodes.silenceMs`). */
export const SILENT_AFTER_MS = 1_000;
/** Maximum number of replicas that are copied to one node at the same time. */
export const ARRIVALS_MAX = 2;
/** A replica counts as caught up if it lacks fewer slots than this. */
export const LAG_SLOTS_MAX = 1_000;

/**
 * Returns how long a node must run before it gets new replicas and leaders, because a node that has
 * just started may fail again. A leader must also have led for this long before it hands over to
 * balance the load.
 */
export function stableAfterMsOf(repairAfterMs: number): number {
  return Math.min(STABLE_AFTER_MS_MAX, repairAfterMs / 5);
}
