import { findAwaitedNode } from "./awaited-node.ts";
import { type GroupState, MAIN_GROUP, type MemberState } from "./groups.ts";
import type { PlanDraft } from "./plan-draft.ts";
import { removeVoter } from "./remove-voter.ts";
import { canRun, findTarget } from "./targets.ts";
import type { ViewedNode } from "./view.ts";

/**
 * Plans a replacement for each voter for which `mustReplace` returns true, but only for one voter
 * of each group at a time.
 *
 * @param words - why the voter is replaced, as the beginning of a sentence for people.
 */
export function replaceVoters(
  draft: PlanDraft,
  mustReplace: (voter: MemberState) => boolean,
  words: (voter: MemberState) => string,
): void {
  for (const group of draft.groups) {
    if (!draft.isChangeable(group)) continue;
    const voter = group.voters.find(mustReplace);
    if (voter !== undefined) replaceVoter(draft, group, voter, words(voter));
  }
}

function replaceVoter(draft: PlanDraft, group: GroupState, voter: MemberState, words: string): void {
  const { node } = voter.member;
  const best = findTarget(draft, group, voter);
  const awaited = best === null ? null : findAwaitedNode(draft, group, voter, best.node);
  const target = best !== null && awaited === null ? best : findNewDisk(draft, group, voter);
  if (target === null && canShrink(draft, group, voter)) removeVoter(draft, group, voter, words, node);
  else if (target === null && awaited !== null)
    draft.notes.add(
      `${words}, and the group waits for node ${awaited.node}, which is in a better zone`,
      group.group,
      node,
    );
  else if (target === null) draft.notes.add(`${words}, and no other node can take its replica`, group.group, node);
  else draft.copyTo(group, target, voter, `${words}: node ${target.node} gets a replica`);
}

/**
 * Returns whether a voter may lose its vote without a replacement. The main group must then still
 * have as many voters as the other groups. And an operator must be removing the node of the voter, or
 * the voter is lost and the number of voters is even: a majority is then smaller without it.
 *
 * A keyed group shrinks only with the cluster, after the node has left the main group.
 */
function canShrink(
  { replicas, nodes }: PlanDraft,
  { group, voters, wantedVoters }: GroupState,
  { member, health, isLeaving }: MemberState,
): boolean {
  if (group !== MAIN_GROUP) return nodes.hasDeparted(member.node) && voters.length > wantedVoters;
  const isUseless = health === "lost" && voters.length % 2 === 0;
  return voters.length > replicas && (isLeaving || isUseless);
}

/**
 * Returns the node of a lost disk if this node has a new disk, and no other node should get the
 * replica. The lost disk then leaves the group before the new one has caught up. This is safe: the
 * group does not need more of the remaining votes than before.
 */
function findNewDisk({ availableAtOnce }: PlanDraft, group: GroupState, { member }: MemberState): ViewedNode | null {
  if (group.group === MAIN_GROUP) return null;
  const node = availableAtOnce.find((other) => other.node === member.node && other.incarnation !== member.incarnation);
  return node !== undefined && canRun(node, group) ? node : null;
}
