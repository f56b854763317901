import type { MissingGroup, SavedSnapshot } from "@quorate/log";
import type { SavedGroup } from "./saved-snapshots.ts";

/**
 * The content of a saved file: the snapshot of the main group, which has the key-value store, the
 * locks and most state machines, and the snapshots of all keyed groups.
 */
export interface SavedCluster extends SavedSnapshot {
  /** The snapshots of the keyed groups, which have the keys of machines made by `keyed`. */
  readonly keyedGroups: readonly SavedSnapshot[];
  /** The keyed groups that a save with `allowPartial` has left out. They are not in `keyedGroups`. */
  readonly missing: readonly MissingGroup[];
}

/** @param groups - those of a saved file, in their order. */
export function toSavedCluster(groups: readonly SavedGroup[]): SavedCluster {
  const [first, ...keyedGroups] = groups.filter((group) => "head" in group);
  return { ...first!, keyedGroups, missing: groups.filter((group) => "reason" in group) };
}
