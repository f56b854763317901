import type { Member } from "@quorate/paxos";
import { type GroupState, MAIN_GROUP, type MemberState } from "./groups.ts";
import { type PlanDraft, sizeOf } from "./plan-draft.ts";
import { findSuccessor } from "./successor.ts";

/**
 * Plans that a voter loses its vote without a replacement. If the voter leads, plans that it
 * first hands over. If no majority of the other voters has caught up, only adds a note.
 *
 * @param why - why the voter loses its vote, as the beginning of a sentence for people.
 * @param namedNode - the node that `why` names, if any.
 */
export function removeVoter(
  draft: PlanDraft,
  group: GroupState,
  voter: MemberState,
  why: string,
  namedNode?: number,
): void {
  const { node } = voter.member;
  const rest = group.voters.filter((other) => other !== voter);
  if (rest.filter(({ hasCaughtUp }) => hasCaughtUp).length * 2 <= rest.length)
    return draft.notes.add(`${why}, and too few of its other voters answer to remove one`, group.group, namedNode);
  const successor = node === group.leader ? findSuccessor(draft, group) : null;
  if (successor !== null)
    return draft.handOver(group, successor, `${why}: node ${successor} leads before node ${node} loses its vote`);
  draft.bytes.add(node, -sizeOf(group));
  draft.change(
    group,
    rest.map(({ member }) => member),
    nonVotersWithout(group, voter),
    `${why}: node ${node} loses its vote`,
  );
}

/**
 * Returns the non-voters of the group after a voter has lost its vote.
 *
 * Only members of the main group can register to get replicas. So a node that is not leaving stays
 * there as a non-voter. If it is lost, it may return.
 */
export function nonVotersWithout({ group, membership }: GroupState, voter: MemberState): readonly Member[] {
  const { nonVoters } = membership.members;
  return group === MAIN_GROUP && !voter.isLeaving ? [...nonVoters, voter.member] : nonVoters;
}
