/** Groups follow nodes, not data: where all groups share their nodes, more of them only make calls dearer. */
import type { CatalogNode, CatalogState } from "@quorate/catalog";
import { REPLICAS } from "../limits.ts";

/** Returns how many groups have a set of nodes for themselves, and at least 1. */
export function countGroupsFor(nodes: number, { sites }: Pick<CatalogState, "sites">): number {
  return Math.max(1, Math.floor(nodes / (sites?.replicas ?? REPLICAS)));
}

/** The same for the nodes that stay, and may vote. */
export function countGroupsForNodes(catalog: CatalogState): number {
  return countGroupsFor(findVotingNodes(catalog).length, catalog);
}

/** Returns how many groups give each node a replica. A single extra node is left to `NodeLoads`, which waits longer. */
export function countGroupsToShare(catalog: CatalogState): number {
  const withoutSpare = findVotingNodes(catalog).length - 1;
  return Math.max(countGroupsForNodes(catalog), Math.ceil(withoutSpare / (catalog.sites?.replicas ?? REPLICAS)));
}

/** Returns how many nodes the placement gives leaders to. */
export function countLeadingNodes(catalog: CatalogState): number {
  const voting = findVotingNodes(catalog);
  const preferred = voting.filter(({ site }) => site !== undefined && catalog.sites?.leaders?.includes(site) === true);
  return preferred.length > 0 ? preferred.length : voting.length;
}

export function findVotingNodes(catalog: CatalogState): readonly CatalogNode[] {
  const staying = catalog.nodes.filter(({ state }) => state === "up" || state === "drained");
  return staying.filter(({ site }) => catalog.standby === undefined || site === catalog.standby.primary);
}

/** Returns how many groups hold `bytes` with room to grow. */
export function countGroupsForBytes(bytes: number, splitBytes: number): number {
  return Math.max(1, Math.ceil((2 * bytes) / splitBytes));
}
