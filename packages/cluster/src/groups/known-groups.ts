import { type CatalogGroup, type CatalogState, mapOfCatalog, rangesOf } from "@quorate/catalog";
import { FIRST_KEYED_GROUP, type GroupMap, KEYSPACE_MACHINE, MAIN_GROUP, type RangeHint } from "@quorate/ranges";

/** The keyed groups of the cluster, as this node has read them from the catalog. */
export interface KnownGroups {
  readonly map: GroupMap;
  /** The first members of each group, from `FIRST_KEYED_GROUP` on. */
  readonly groups: readonly CatalogGroup[];
  /** The ranges of the meta table; missing while it has no rows. With `map`, this is the root table. */
  readonly meta?: readonly RangeHint[];
}

/** Returns null if the catalog has no groups. `revision` is that at which it was read. */
export function knownGroupsOf(state: CatalogState, revision: number): KnownGroups | null {
  const map = mapOfCatalog(state, revision);
  const meta = rangesOf(state).root.find(({ machine }) => machine === KEYSPACE_MACHINE)?.ranges;
  return map === null ? null : { map, groups: state.groups, ...(meta === undefined ? {} : { meta }) };
}

/** Returns the number of groups that shared all positions at first. Later ones began empty. */
export function initialCountOf({ ranges }: GroupMap): number {
  return ranges.filter(({ machine }) => machine === "").length;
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
