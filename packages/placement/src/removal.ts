import { type GroupState, MAIN_GROUP, readGroups } from "./groups.ts";
import { Nodes } from "./nodes.ts";
import { nameGroups } from "./notes.ts";
import { canRun } from "./targets.ts";
import type { View, ViewedNode } from "./view.ts";

/**
 * Returns why a node cannot be removed now, as a sentence for people; null if it can. A running node
 * cannot be removed while one of its groups has no leader. No node can be removed if no other node
 * could get one of its replicas.
 */
export function findRemovalObstacle(view: View, node: number): string | null {
  const nodes = new Nodes(view);
  const removed = nodes.present.find((other) => other.node === node);
  if (removed === undefined) return `The cluster has no node ${node}.`;
  const groups = readGroups(nodes).filter((group) => isMember(group, node));
  // If the node itself is dead, some groups may have lost their majority for good. The controller may
  // repair the other groups only after the node was removed.
  const withoutLeader = removed.report === null ? [] : groups.filter(({ leader }) => leader === 0);
  if (withoutLeader.length > 0) {
    const has = withoutLeader.length === 1 ? "has" : "have";
    return `${nameGroups(numbersOf(withoutLeader))} ${has} no leader, so no replica can move away from node ${node}. Start the nodes that are down first.`;
  }
  const others = nodes.present.filter(
    (other) => other.node !== node && other.report !== null && (other.state === "up" || other.state === "drained"),
  );
  // The nodes of a standby site take no votes.
  const targets = others.filter(({ site }) => nodes.primarySite === undefined || site === nodes.primarySite);
  const stuck = groups.filter((group) => !canSpare(view, group, node) && !hasTarget(group, targets));
  if (stuck.length === 0) return null;
  const run = others.length === 1 ? "1 other node runs" : `${others.length} other nodes run`;
  return `${nameGroups(numbersOf(stuck))} would lose a replica: ${run}, and no free one can take it. Start another node first.`;
}

/**
 * Returns the nodes that are leaving and have no replicas any more. They can be marked as removed.
 *
 * @param groups - the number of groups in the cluster. If fewer leaders report, the result is
 * empty: any node may be a member of the other groups.
 */
export function findEmptiedNodes(view: View, groups: number): readonly ViewedNode[] {
  const nodes = new Nodes(view);
  const leaving = nodes.present.filter(({ state, hasDeparted }) => state === "leaving" && hasDeparted !== true);
  if (leaving.length === 0) return [];
  const led = readGroups(nodes).filter(({ leader }) => leader !== 0);
  if (led.length < groups) return [];
  return leaving.filter(({ node, report }) => {
    // A removed replica reports until it has deleted itself. In the main group, it never does that. A
    // replica that has stopped cannot do it either.
    const replicas = report?.groups.filter(
      ({ group, role }) => role !== "stopped" && (group !== MAIN_GROUP || role !== "removed"),
    );
    return (replicas ?? []).length === 0 && led.every((group) => !isMember(group, node));
  });
}

function isMember({ voters, nonVoters }: GroupState, node: number): boolean {
  return [...voters, ...nonVoters].some(({ member }) => member.node === node);
}

/** Returns whether the group has enough voters without this node. */
function canSpare({ replicas }: View, { voters }: GroupState, node: number): boolean {
  const others = voters.filter(({ member }) => member.node !== node).length;
  return others === voters.length || others >= replicas;
}

function hasTarget(group: GroupState, others: readonly ViewedNode[]): boolean {
  return others.some((other) => group.voters.every(({ member }) => member.node !== other.node) && canRun(other, group));
}

function numbersOf(groups: readonly GroupState[]): readonly number[] {
  return groups.map(({ group }) => group);
}
