import { crowdingAt } from "./crowding.ts";
import { type GroupState, lacksVoters, type MemberState } from "./groups.ts";
import type { Nodes } from "./nodes.ts";
import type { PlanDraft } from "./plan-draft.ts";
import type { NodeReport, ViewedNode } from "./view.ts";

/**
 * Returns whether a node can run a new replica of a group. Its program must support the state machines
 * of the group, in their versions. It must not have a replica of the group that has stopped, and its disk must
 * be able to vote in new groups.
 */
export function canRun({ report }: ViewedNode, { group, versions }: GroupState): boolean {
  if (report?.hasLostPromises === true) return false;
  if (report?.groups.some((replica) => replica.group === group && replica.role === "stopped")) return false;
  return versions.every((needed) => report !== null && supports(report, needed));
}

export function supports({ machines }: NodeReport, [name, version]: readonly [string, number]): boolean {
  return machines.some(
    (machine) => machine.name === name && machine.versionMin <= version && version <= machine.versionMax,
  );
}

/** Returns whether a group has too few voters, or one whose node may stop for good at any time. */
export function lacksCopies(nodes: Nodes, group: GroupState): boolean {
  return lacksVoters(group) || group.voters.some(({ member }) => nodes.hasDeparted(member.node));
}

/** Returns the nodes that can get a new replica of the group, including busy ones. */
export function possibleTargets(draft: PlanDraft, group: GroupState): readonly ViewedNode[] {
  const available = lacksCopies(draft.nodes, group) ? draft.availableAtOnce : draft.available;
  const members = [...group.voters, ...group.nonVoters].map(({ member }) => member.node);
  return available.filter((node) => !members.includes(node.node) && canRun(node, group));
}

/**
 * Returns the best node for a new replica of the group; null if no node can get it.
 *
 * It is more important that the node is in the right site and zone than that it is not busy. Otherwise, the
 * replica might have to move again later.
 *
 * @param replaced - the voter that the new replica will replace; null for one more voter.
 */
export function findTarget(draft: PlanDraft, group: GroupState, replaced: MemberState | null): ViewedNode | null {
  const rank = ({ node }: ViewedNode): readonly number[] => [
    crowdingAt(draft.nodes, group.voters, replaced?.member.node ?? 0, node),
    draft.isBusy(node) ? 1 : 0,
    draft.bytes.of(node),
  ];
  let best: { readonly node: ViewedNode; readonly rank: readonly number[] } | null = null;
  for (const node of possibleTargets(draft, group)) {
    const next = { node, rank: rank(node) };
    if (best === null || compareRanks(next.rank, best.rank) < 0) best = next;
  }
  return best?.node ?? null;
}

/** Compares two lists of numbers by the first number in which they differ, for `sort`. */
export function compareRanks(one: readonly number[], other: readonly number[]): number {
  for (const [index, number] of one.entries()) {
    const difference = number - other[index]!;
    if (difference !== 0) return difference;
  }
  return 0;
}
