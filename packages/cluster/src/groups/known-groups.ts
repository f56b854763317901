import type { CatalogGroup } from "@quorate/catalog";
import { FIRST_KEYED_GROUP, type GroupMap, MAIN_GROUP } from "@quorate/ranges";

/** The keyed groups of the cluster, as this node has read them from the catalog. */
export interface KnownGroups {
  readonly map: GroupMap;
  /** The first members of each group, from `FIRST_KEYED_GROUP` on. They never change. */
  readonly groups: readonly CatalogGroup[];
}

/** Returns the entry of `group`; undefined if there is no such group. */
export function findKnownGroup({ groups }: KnownGroups, group: number): CatalogGroup | undefined {
  return groups[group - FIRST_KEYED_GROUP];
}

/**
 * Returns the names of the keyed machines whose keys are in the main group. They were created by an
 * earlier release, which had no keyed groups.
 */
export function machinesInMainGroup({ ranges }: GroupMap): readonly string[] {
  return ranges.filter(({ machine, group }) => machine !== "" && group === MAIN_GROUP).map(({ machine }) => machine);
}
