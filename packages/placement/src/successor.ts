import type { GroupState } from "./groups.ts";
import type { PlanDraft } from "./plan-draft.ts";
import { compareRanks } from "./targets.ts";

/**
 * Returns the node that should lead the group instead of the present leader; null if no other voter
 * has caught up. Prefers nodes that are neither drained nor leaving, then those that do not avoid leading, then sites
 * of leaders, then nodes that are available (see `Nodes.isAvailable`), then nodes that have less load as leaders.
 */
export function findSuccessor(draft: PlanDraft, group: GroupState): number | null {
  const candidates = group.voters
    .filter(({ member, hasCaughtUp }) => hasCaughtUp && member.node !== group.leader)
    .map(({ member: { node }, isLeaving }) => {
      const isAvailable = draft.available.some((other) => other.node === node);
      const isUp = !isLeaving && draft.nodes.find(node)?.state === "up";
      const isInLeaderSite = draft.nodes.isInLeaderSite(node);
      const merits = [isUp, !draft.nodes.avoidsLeading(node), isInLeaderSite, isAvailable];
      return { node, rank: [...merits.map((hasMerit) => (hasMerit ? 0 : 1)), draft.leading.of(node), node] };
    })
    .sort((one, other) => compareRanks(one.rank, other.rank));
  return candidates[0]?.node ?? null;
}
