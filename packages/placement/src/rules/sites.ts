import { explainMissingSites } from "@quorate/catalog";
import { siteCrowdingRise } from "../crowding.ts";
import { type GroupState, MAIN_GROUP } from "../groups.ts";
import type { PlanDraft } from "../plan-draft.ts";
import { copyFor } from "../replacement.ts";
import { findSuccessor } from "../successor.ts";

/**
 * Plans copies, so that the voters of each keyed group are spread evenly over the sites. Sites of
 * leaders get the remainder. The main group needs no copies: `finishMoves` swaps its voters with its
 * non-voters.
 */
export function spreadOverSites(draft: PlanDraft): void {
  const { nodes, available } = draft;
  if (!nodes.hasSites) return;
  if (nodes.withoutSite.length > 0)
    return draft.notes.add(`Replicas do not move between sites, because ${explainMissingSites(nodes.present)}.`);
  for (const group of draft.groups) {
    if (group.group === MAIN_GROUP || !draft.isChangeable(group)) continue;
    const voters = group.voters.map(({ member }) => member.node);
    const canImprove = available.some(
      ({ node }) => !voters.includes(node) && voters.some((from) => siteCrowdingRise(nodes, group, from, node) < 0),
    );
    if (canImprove) copyFor(draft, group, "site");
  }
}

/** Plans that the sites of leaders take over all groups, including the main group. */
export function moveLeadersToSites(draft: PlanDraft): void {
  const { nodes } = draft;
  if (!nodes.hasLeaderSites) return;
  for (const group of draft.groups) {
    if (nodes.isInLeaderSite(group.leader) || draft.hasStep(group)) continue;
    const why = `node ${group.leader} is not in a site of leaders`;
    const successor = findSuccessor(draft, group);
    if (successor !== null && mayTakeOver(draft, group, successor))
      draft.handOver(group, successor, `${why}: node ${successor} leads`);
    else draft.notes.add("its leader is not in a site of leaders, and no voter there is ready to lead", group.group);
  }
}

/**
 * Each hand-over pauses the group. So a site that fails again and again gets a group back only after
 * `stableAfterMs`. In a cluster that has just started, the present leader is no safer than its
 * successor, so the wait is shorter.
 */
function mayTakeOver({ nodes }: PlanDraft, { leader, leadingMs }: GroupState, successor: number): boolean {
  const node = nodes.find(successor);
  if (node === undefined || !nodes.isInLeaderSite(successor) || !nodes.isHealthy(node)) return false;
  if (nodes.avoidsLeading(successor)) return false;
  const waitMs = Math.min(nodes.stableAfterMs, (nodes.find(leader)?.report?.upMs ?? Infinity) / 2);
  return Math.min(node.report!.upMs, leadingMs) >= waitMs;
}
