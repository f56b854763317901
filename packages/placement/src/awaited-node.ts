/**
 * Keeps a vote from moving into the zone of another voter while a better node is expected.
 *
 * Two of three voters in one zone acknowledge writes that no other zone has. So such a repair is worse than none if a
 * zone is only restarting: its nodes return one by one, and each must run for a while before it gets replicas.
 */
import { crowdingAt, crowdingRise, othersInZone } from "./crowding.ts";
import { type GroupState, MAIN_GROUP, type MemberState } from "./groups.ts";
import type { PlanDraft } from "./plan-draft.ts";
import { canRun } from "./targets.ts";
import type { ViewedNode } from "./view.ts";

/**
 * Returns the node for which the group should wait instead of giving a vote to node `target`; null if there is none.
 *
 * @param replaced - the voter that would lose its vote; null for one more voter.
 */
export function findAwaitedNode(
  draft: PlanDraft,
  group: GroupState,
  replaced: MemberState | null,
  target: number,
): ViewedNode | null {
  const { nodes } = draft;
  const { voters } = group;
  const from = replaced?.member.node ?? 0;
  if (othersInZone(nodes, voters, from, target) === 0) return null;
  if (replaced !== null && crowdingRise(nodes, group, from, target) <= 0) return null;
  const isFree = ({ node, incarnation }: ViewedNode): boolean =>
    node === from ? incarnation !== replaced!.member.incarnation : voters.every(({ member }) => member.node !== node);
  const crowding = crowdingAt(nodes, voters, from, target);
  const better = nodes.present.filter((node) => isFree(node) && crowdingAt(nodes, voters, from, node.node) < crowding);
  const running = better.find((node) => nodes.isHealthy(node) && !nodes.isDead(node.node) && canRun(node, group));
  if (running !== undefined) return running;
  // By removing a node, an operator says that it will not return.
  if (replaced === null || replaced.isLeaving) return null;
  return better.find((node) => hasFailedWith(draft, group, from, node)) ?? null;
}

/** Returns whether `other` has failed together with the node of a lost voter, so that both will probably return. */
function hasFailedWith({ nodes, outage }: PlanDraft, { group }: GroupState, lost: number, other: ViewedNode): boolean {
  if (other.state === "leaving" || nodes.zoneOf(other.node) !== nodes.zoneOf(lost)) return false;
  const waitsToBeAdded = other.report !== null && other.report.incarnation !== other.incarnation;
  if (waitsToBeAdded) return true;
  if (!nodes.isSilent(other.node) && !nodes.isDead(other.node)) return false;
  if (outage !== null) return true;
  // `findOutage` ignores nodes that have only a non-voter of the main group.
  return group === MAIN_GROUP && nodes.silenceMs(other.node) < nodes.silenceMs(lost) + nodes.repairAfterMs;
}
