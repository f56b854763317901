import { findAwaitedNode } from "./awaited-node.ts";
import { crowdingRise, siteCrowdingRise } from "./crowding.ts";
import { type GroupState, MAIN_GROUP, type MemberState } from "./groups.ts";
import { type PlanDraft, sizeOf } from "./plan-draft.ts";
import { compareRanks, findTarget } from "./targets.ts";

/** The reasons to replace a voter, the most urgent one first. */
const REASONS = ["lost", "leaving", "site", "crowded", "full"] as const;
type Reason = (typeof REASONS)[number];

const WORDS: Readonly<Record<Reason, string>> = {
  lost: "whose replica is lost",
  leaving: "which is leaving",
  site: "whose site has more voters than it should",
  crowded: "which is in the same zone as another voter",
  full: "which has more data",
};

/** A voter that should be replaced. */
export interface Replacement {
  readonly voter: MemberState;
  readonly reason: Reason;
  /** The node of the voter and the reason, as the end of a sentence for people. */
  readonly words: string;
}

/**
 * Returns which voter the non-voter on node `by` should replace; null if there is no reason to
 * replace any.
 *
 * The result depends only on the present state, not on the reason for which the non-voter was
 * added. So another controller can finish the move. And if that reason no longer exists, the copy
 * can still be used for another one.
 */
export function findVoterToReplace(draft: PlanDraft, group: GroupState, by: number): Replacement | null {
  let best: { readonly replacement: Replacement; readonly rank: readonly number[] } | null = null;
  for (const voter of group.voters) {
    const { node } = voter.member;
    const rise = crowdingRise(draft.nodes, group, node, by);
    const reason = reasonToReplace(draft, group, voter, by, rise);
    if (reason === null || findAwaitedNode(draft, group, voter, by) !== null) continue;
    // Do not replace the leader if another voter is as good a choice. Otherwise, the choice could
    // change after each hand-over, and the leadership would move back and forth.
    const fullness = draft.bytes.of(node) - (node === group.leader ? sizeOf(group) : 0);
    const rank = [REASONS.indexOf(reason), rise, -fullness];
    if (best === null || compareRanks(rank, best.rank) < 0)
      best = { replacement: { voter, reason, words: `node ${node}, ${WORDS[reason]}` }, rank };
  }
  if (best === null) return null;
  // A move that is not urgent would wait for the lost voter, and so prevent its repair.
  const isUrgent = best.replacement.reason === "lost" || best.replacement.reason === "leaving";
  return isUrgent || group.voters.every(({ health }) => health !== "lost") ? best.replacement : null;
}

/** Plans a copy that will replace a voter for this reason, if a node is a better place. */
export function copyFor(draft: PlanDraft, group: GroupState, reason: "site" | "crowded"): void {
  if (!group.voters.every(({ hasCaughtUp }) => hasCaughtUp)) return;
  for (const target of group.voters.flatMap((voter) => findTarget(draft, group, voter) ?? [])) {
    const replaced = findVoterToReplace(draft, group, target.node);
    if (replaced?.reason === reason)
      return draft.copyTo(group, target, replaced.voter, `node ${target.node} will replace ${replaced.words}`);
  }
}

/** @param rise - by how much the crowding of the group would rise. */
function reasonToReplace(
  { available, bytes, nodes }: PlanDraft,
  group: GroupState,
  { member, health, isLeaving }: MemberState,
  by: number,
  rise: number,
): Reason | null {
  if (health === "lost") return "lost";
  if (isLeaving) return "leaving";
  if (rise > 0) return null;
  const isForSite = siteCrowdingRise(nodes, group, member.node, by) < 0;
  if (group.group === MAIN_GROUP) {
    // Nearly all nodes are members of the main group, also those that are drained or have just started.
    const canVote = available.some(({ node }) => node === by);
    if (rise === 0 || !canVote || (nodes.hasSites && nodes.withoutSite.length > 0)) return null;
    return isForSite ? "site" : nodes.withoutZone.length === 0 ? "crowded" : null;
  }
  if (rise < 0) return isForSite ? "site" : "crowded";
  // Both sums include the size of the group. So the new node will have less data after the move
  // than the old one had before it.
  return bytes.of(by) < bytes.of(member.node) ? "full" : null;
}
