import type { CatalogGroup, CatalogNode, CatalogState, NodeDisk } from "./catalog-state.ts";
import { termsOf } from "./standby.ts";

/** A new group has this many members, or one on each node if there are fewer nodes. */
export const FIRST_MEMBER_COUNT = 3;

type PlacedDisk = Pick<CatalogNode, "node" | "incarnation" | "zone" | "site">;

/**
 * Chooses the first members of `count` groups. The members of a group are in different sites, and then
 * in different zones, if there are enough. All nodes get about the same number of groups.
 *
 * @param nodes - one or more, with different node ids.
 * @param existing - the groups that count for the shares of the nodes.
 */
export function chooseFirstMembers(
  nodes: readonly PlacedDisk[],
  count: number,
  existing: readonly CatalogGroup[] = [],
): readonly CatalogGroup[] {
  const countGroups = ({ node }: NodeDisk): number =>
    existing.filter(({ firstMembers }) => firstMembers.some((member) => member.node === node)).length;
  return chooseLeastUsed(nodes, count, countGroups);
}

/** Like `chooseFirstMembers`, but prefers the nodes with the lowest `usageOf`. Each new group adds 1 to that. */
export function chooseLeastUsed(
  nodes: readonly PlacedDisk[],
  count: number,
  usageOf: (node: NodeDisk) => number,
): readonly CatalogGroup[] {
  const candidates = [...nodes]
    .sort(byNode)
    .map((node) => ({ ...node, zone: zoneWithSite(node), usage: usageOf(node) }));
  return Array.from({ length: count }, () => {
    const members: typeof candidates = [];
    while (members.length < Math.min(FIRST_MEMBER_COUNT, candidates.length)) {
      const countInZone = (zone: string): number => members.filter((member) => member.zone === zone).length;
      const countInSite = ({ site }: (typeof members)[number]): number =>
        members.filter((member) => member.site === site).length;
      const next = candidates
        .filter((node) => !members.includes(node))
        .reduce((best, node) => {
          const otherwise = countInZone(node.zone) - countInZone(best.zone) || node.usage - best.usage;
          return (countInSite(node) - countInSite(best) || otherwise) < 0 ? node : best;
        });
      next.usage++;
      members.push(next);
    }
    return { firstMembers: members.sort(byNode).map(({ node, incarnation }) => ({ node, incarnation })) };
  });
}

/**
 * Returns `count` new groups on `nodes`. With a standby, their voters are in the primary site.
 *
 * @param version - that of the catalog. From 3 on, the standby replicas are among `nodes`, if any is in their site.
 */
export function createGroupRecords(
  state: CatalogState,
  nodes: readonly CatalogNode[],
  count: number,
  version: number,
): readonly CatalogGroup[] {
  const { standby: settings, timeline } = state;
  const inPrimary = nodes.filter(({ site }) => settings !== undefined && site === settings.primary);
  const groups = chooseFirstMembers(inPrimary.length > 0 ? inPrimary : nodes, count, state.groups).map(
    (group): CatalogGroup => (timeline === undefined ? group : { ...group, timeline: timeline.number }),
  );
  if (settings === undefined || inPrimary.length === 0) return groups;
  const inStandby = state.nodes.filter(
    (node) => node.site === settings.standby && (node.state === "up" || node.state === "drained"),
  );
  const named = version < 3 ? [] : nodes.filter(({ site }) => site === settings.standby);
  const pool = named.length > 0 ? named : inStandby;
  const candidates = inStandby.length < FIRST_MEMBER_COUNT ? pool.slice(0, 1) : pool;
  const standbys = chooseFirstMembers(candidates, count);
  return groups.map((group, index) => ({
    ...group,
    standby: { ...termsOf(settings), replicas: standbys[index]!.firstMembers },
  }));
}

/** Returns a name for the zone of a node that is unique in the cluster: two sites may each have a "rack1". */
export function zoneWithSite({ zone, site }: Pick<CatalogNode, "zone" | "site">): string {
  return site === undefined ? zone : `${site}/${zone}`;
}

function byNode(one: NodeDisk, other: NodeDisk): number {
  return one.node - other.node;
}
