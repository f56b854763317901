import { MAIN_GROUP } from "./groups.ts";
import type { Nodes } from "./nodes.ts";
import type { ViewedNode } from "./view.ts";

/**
 * Returns null unless a third of the nodes or a whole site or zone has failed: they are silent, or crash again
 * and again. Then they probably have the same problem, such as a power failure or too little memory.
 * Copying their replicas would only add load. In this case, the function returns which nodes have
 * failed, as a part of a sentence for people.
 *
 * It ignores nodes that an operator removes, and failed nodes whose replicas of keyed groups were all
 * replaced.
 */
export function findOutage(nodes: Nodes): string | null {
  const hasFailed = (node: number): boolean => nodes.isSilent(node) || nodes.isDead(node);
  if (!nodes.present.some(({ node }) => hasFailed(node))) return null;
  const members = membersOfGroups(nodes);
  const counted = nodes.present.filter(
    ({ node, state, report }) => state !== "leaving" && (members.has(node) || (report !== null && !nodes.isDead(node))),
  );
  const silent = counted.filter(({ node }) => hasFailed(node));
  if (silent.length === 0) return null;
  if (silent.length * 3 >= counted.length) {
    const nodes = silent.map(({ node }) => node).join(", ");
    return `${silent.length} of ${counted.length} nodes ${silent.length === 1 ? "is silent or crashes" : "are silent or crash"} (${nodes})`;
  }
  const haveAllFailed = (isThere: (node: ViewedNode) => boolean): boolean => {
    const there = counted.filter(isThere);
    // If a site or zone has only one node, a dead machine looks the same, and is more likely.
    return there.length > 1 && there.every((node) => silent.includes(node));
  };
  for (const { node, site } of silent) {
    const zone = nodes.zoneOf(node);
    if (site !== undefined && haveAllFailed((other) => other.site === site))
      return `all nodes in site "${site}" are silent or crash`;
    if (haveAllFailed((other) => nodes.zoneOf(other.node) === zone))
      return `all nodes in zone "${zone}" are silent or crash`;
  }
  return null;
}

/**
 * Returns the members of the keyed groups; if there are none, the voters of the main group. The main
 * group may keep lost members forever, so they do not show that a node has other replicas.
 */
function membersOfGroups({ reports }: Nodes): ReadonlySet<number> {
  const replicas = reports.flatMap(({ groups }) => groups.filter(({ role }) => role !== "removed"));
  const keyed = replicas.filter(({ group }) => group !== MAIN_GROUP);
  const members =
    keyed.length > 0
      ? keyed.flatMap(({ membership }) => [...membership.members.voters, ...membership.members.nonVoters])
      : replicas.flatMap(({ membership }) => membership.members.voters);
  return new Set(members.map(({ node }) => node));
}
