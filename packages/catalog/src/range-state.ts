import type { CatalogState } from "./catalog-state.ts";

/** What the catalog records about ranges. */
export interface RangeCatalog {
  /** The number of groups that were created together, and shared all positions. Later ones began empty. */
  readonly initialCount: number;
  /** Whether the rooms of all machines may move: the groups were created under version 2. */
  readonly mayMoveAll: boolean;
  /** The keyed machines whose rooms an operator has allowed to move. */
  readonly movable: readonly string[];
}

/** Returns `state.ranges`, or what holds for groups that were created under version 1. */
export function rangesOf(state: CatalogState): RangeCatalog {
  return state.ranges ?? { initialCount: state.groups.length, mayMoveAll: false, movable: [] };
}
