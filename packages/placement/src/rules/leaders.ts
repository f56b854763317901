import { balance, fitsGap } from "../balance.ts";
import { groupsByNode } from "../by-node.ts";
import { type GroupState, MAIN_GROUP } from "../groups.ts";
import { leaderLoadOf, type PlanDraft } from "../plan-draft.ts";
import { findSuccessor } from "../successor.ts";

/** Plans that drained and leaving nodes hand over all groups that they lead. */
export function moveLeadersAway(draft: PlanDraft): void {
  for (const group of draft.groups) {
    const state = draft.nodes.find(group.leader)?.state ?? "up";
    if (state === "up" || draft.hasStep(group)) continue;
    const why = `node ${group.leader} is ${state === "drained" ? "drained" : "leaving"}`;
    const successor = findSuccessor(draft, group);
    if (successor !== null && draft.nodes.find(successor)?.state === "up")
      draft.handOver(group, successor, `${why}: node ${successor} leads`);
    else draft.notes.add(`${why}, and no other voter can lead now`, group.group, group.leader);
  }
}

/** Plans hand-overs, so that all nodes have about the same load as leaders. No group leaves a site of leaders. */
export function balanceLeaders(draft: PlanDraft): void {
  const nodes = draft.nodes.present
    .filter(({ state, report }) => state === "up" && report !== null)
    .map(({ node }) => node);
  const preferred = nodes.filter((node) => draft.nodes.isInLeaderSite(node));
  const others = nodes.filter((node) => !preferred.includes(node));
  for (const some of [preferred, others]) balanceAmong(draft, some);
}

function balanceAmong(draft: PlanDraft, nodes: readonly number[]): void {
  const byLeader = groupsByNode(
    draft.groups.filter(({ group, leadingMs }) => group !== MAIN_GROUP && leadingMs >= draft.nodes.stableAfterMs),
    ({ leader }) => [leader],
  );
  balance(draft.leading, nodes, (from, to, gap) => {
    if (!draft.available.some(({ node }) => node === to)) return false;
    if (draft.nodes.avoidsLeading(to)) return false;
    const groups = (byLeader.get(from) ?? []).filter(
      (group) =>
        !draft.hasStep(group) &&
        fitsGap(leaderLoadOf(group), gap) &&
        group.voters.some((voter) => voter.member.node === to && voter.hasCaughtUp),
    );
    if (groups.length === 0) return false;
    // Choose the group that makes the loads of both nodes most similar.
    const distance = (group: GroupState): number => Math.abs(gap / 2 - leaderLoadOf(group));
    const group = groups.reduce((best, other) => (distance(other) < distance(best) ? other : best));
    draft.handOver(group, to, `node ${from} has more to do than node ${to}`);
    return true;
  });
}
