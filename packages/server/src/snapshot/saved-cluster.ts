import type { SavedSnapshot } from "@quorate/log";

/**
 * The content of a saved file: the snapshot of the main group, which has the key-value store, the
 * locks and most state machines, and the snapshots of all keyed groups.
 */
export interface SavedCluster extends SavedSnapshot {
  /** The snapshots of the keyed groups, which have the keys of machines made by `keyed`. */
  readonly keyedGroups: readonly SavedSnapshot[];
}

/** @param snapshots - the snapshots of a saved file, in their order. */
export function toSavedCluster([first, ...keyedGroups]: readonly SavedSnapshot[]): SavedCluster {
  return { ...first!, keyedGroups };
}
