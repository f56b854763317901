import type { CatalogNode, CatalogState, NodeDisk } from "./catalog-state.ts";

/** The `life` of a node that a restore has entered, until it starts and registers its site and zone. */
export const NOT_STARTED = 0;

/**
 * Returns the catalog with which a restored cluster begins. It has only the nodes in `members`, and no failover has
 * happened. The settings of the sites stay, and apply as far as the new nodes allow.
 *
 * The groups keep their first members. These disks no longer exist, so no node can begin a restored group anew.
 * They lose `emptyAt`, or a node would discard the snapshot that replaces a lost group, whose slot is lower.
 */
export function restoredCatalog(saved: CatalogState, members: readonly NodeDisk[]): CatalogState {
  const { timeline: _timeline, ...state } = saved;
  const keyed = saved.nodes.findLast((node) => node.state !== "removed")?.keyed ?? [];
  return {
    ...state,
    nodes: members.map(({ node, incarnation }): CatalogNode => {
      return { node, incarnation, life: NOT_STARTED, zone: "", keyed: [...keyed], state: "up" };
    }),
    groups: saved.groups.map(({ standby: _standby, timeline: _createdIn, emptyAt: _emptyAt, ...group }) => group),
  };
}
