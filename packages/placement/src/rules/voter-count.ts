import { nodesBySite } from "@quorate/catalog";
import { crowdingAt } from "../crowding.ts";
import { countWantedVoters, type GroupState, lacksVoters, MAIN_GROUP, type MemberState } from "../groups.ts";
import type { PlanDraft } from "../plan-draft.ts";
import { removeVoter } from "../remove-voter.ts";
import { compareRanks, findTarget, possibleTargets } from "../targets.ts";

/** Plans to remove one voter from each group that has too many. */
export function removeSurplusVoters(draft: PlanDraft): void {
  for (const group of draft.groups)
    if (draft.isChangeable(group) && hasTooManyVoters(draft, group)) removeSurplusVoter(draft, group);
}

/** Plans to add one voter to each group that has too few. */
export function addMissingVoters(draft: PlanDraft): void {
  for (const group of draft.groups) {
    if (!draft.isChangeable(group)) continue;
    if (hasTooFewVoters(draft, group)) addVoter(draft, group);
    else if (lacksVoters(group)) {
      const copies = `only ${group.voters.length} of ${group.wantedVoters} copies exist`;
      draft.notes.add(`${copies}, and no node can take another one yet`, group.group);
    }
  }
}

/**
 * The main group keeps the voters that operators gave it. But if they have set `SiteSettings.replicas`,
 * it gives up those beyond that number while the loss of one site would stop it.
 */
export function hasTooManyVoters({ replicas, nodes }: PlanDraft, { group, voters }: GroupState): boolean {
  if (voters.length <= replicas) return false;
  if (group !== MAIN_GROUP) return true;
  const bySite = nodesBySite(voters.flatMap(({ member }) => nodes.find(member.node) ?? []));
  return nodes.sites.replicas !== undefined && [...bySite.values()].some(({ length }) => 2 * length >= voters.length);
}

/** Returns whether the group needs more voters, and there are nodes for them. */
export function hasTooFewVoters(draft: PlanDraft, group: GroupState): boolean {
  const { length } = group.voters;
  if (group.group === MAIN_GROUP) return isReplacementInterrupted(draft, group) || lacksChosenVoters(draft, group);
  if (length >= draft.replicas) return false;
  const possible = length + group.nonVoters.length + possibleTargets(draft, group).length;
  return length < countWantedVoters(possible, draft.replicas);
}

/** Returns whether the main group has fewer voters than `SiteSettings.replicas`, and non-voters for the rest. */
function lacksChosenVoters({ nodes }: PlanDraft, { voters, nonVoters }: GroupState): boolean {
  const { replicas } = nodes.sites;
  const usable = nonVoters.filter(({ hasCaughtUp, isLeaving }) => hasCaughtUp && !isLeaving);
  return replicas !== undefined && voters.length < countWantedVoters(voters.length + usable.length, replicas);
}

/**
 * Returns whether the main group probably lacks a vote because the replacement of a lost disk was
 * interrupted. The old disk loses its vote first, and the new one gets it once it has all data. If
 * the leader changes in the meantime, only the command of the operator continues the replacement. It
 * does this at once, unless it has ended.
 *
 * Otherwise, operators choose the number of voters. But two are never a good choice: the group stops
 * if one of them fails.
 */
function isReplacementInterrupted({ nodes }: PlanDraft, { voters, leadingMs }: GroupState): boolean {
  return voters.length === 2 && leadingMs >= nodes.stableAfterMs;
}

function addVoter(draft: PlanDraft, group: GroupState): void {
  const target = findTarget(draft, group, null);
  if (target === null) return;
  const why = `the group has ${group.voters.length} of ${draft.replicas} voters: node ${target.node} gets a replica`;
  draft.copyTo(group, target, null, why);
}

/** Plans to remove the least useful voter of the group. */
function removeSurplusVoter(draft: PlanDraft, group: GroupState): void {
  const rank = ({ member: { node }, hasCaughtUp, isLeaving }: MemberState): readonly number[] => [
    hasCaughtUp ? 1 : 0,
    isLeaving ? 0 : 1,
    -crowdingAt(draft.nodes, group.voters, node, node),
    node === group.leader ? 1 : 0,
    -draft.bytes.of(node),
  ];
  const voter = group.voters.reduce((best, other) => (compareRanks(rank(other), rank(best)) < 0 ? other : best));
  removeVoter(draft, group, voter, `the group has ${group.voters.length} voters instead of ${draft.replicas}`);
}
