import { findAwaitedNode } from "../awaited-node.ts";
import { crowdingAt } from "../crowding.ts";
import { type GroupState, MAIN_GROUP, type MemberState } from "../groups.ts";
import { type PlanDraft, sizeOf } from "../plan-draft.ts";
import { findVoterToReplace, type Replacement } from "../replacement.ts";
import { nonVotersWithout } from "../remove-voter.ts";
import { findSuccessor } from "../successor.ts";
import { compareRanks } from "../targets.ts";
import { hasTooManyVoters, hasTooFewVoters } from "./voter-count.ts";

/**
 * Plans the second step of each move: a non-voter that has caught up becomes a voter, and the voter
 * that it replaces leaves in the same step. So the group always has enough voters.
 *
 * Removes non-voters that are not needed any more.
 */
export function finishMoves(draft: PlanDraft): void {
  for (const group of draft.groups) {
    if (group.nonVoters.length > 0 && draft.isChangeable(group)) finishGroup(draft, group);
  }
}

function finishGroup(draft: PlanDraft, group: GroupState): void {
  for (const nonVoter of sortNonVoters(draft, group)) {
    if (nonVoter.isLeaving) return remove(draft, group, nonVoter, "its node is leaving");
    const obstacle = findObstacle(draft, nonVoter);
    const isNewVoter = obstacle === null && hasTooFewVoters(draft, group);
    const takesMainVote = isNewVoter && group.group === MAIN_GROUP;
    if (takesMainVote && findAwaitedNode(draft, group, null, nonVoter.member.node) !== null) continue;
    const canReplace = obstacle === null && !isNewVoter && !hasTooManyVoters(draft, group);
    const replaced = canReplace ? findVoterToReplace(draft, group, nonVoter.member.node) : null;
    if (replaced === null && !isNewVoter) {
      // In the main group, an operator may have added the non-voter, for example to read from it.
      if (group.group === MAIN_GROUP) continue;
      return remove(draft, group, nonVoter, obstacle ?? "the group does not need it");
    }
    if (replaced !== null) draft.bytes.add(replaced.voter.member.node, -sizeOf(group));
    draft.keepMembers(group);
    if (nonVoter.hasCaughtUp) promote(draft, group, nonVoter, replaced);
    return;
  }
}

/**
 * Returns the non-voters of a group, the best new voter first, because only one of them is used. It
 * has caught up, and the fewest of the voters that stay are in its site and zone.
 */
function sortNonVoters({ nodes }: PlanDraft, { voters, nonVoters }: GroupState): readonly MemberState[] {
  const staying = voters.filter(({ health, isLeaving }) => health !== "lost" && !isLeaving);
  const rank = ({ member: { node }, hasCaughtUp }: MemberState): readonly number[] => [
    hasCaughtUp ? 0 : 1,
    crowdingAt(nodes, staying, 0, node),
  ];
  return nonVoters.toSorted((one, other) => compareRanks(rank(one), rank(other)));
}

/** Returns why a non-voter will not get all data; null if it has them, or if it probably will. */
function findObstacle({ nodes }: PlanDraft, { member, health, hasCaughtUp }: MemberState): string | null {
  if (health === "lost") return "its replica is lost";
  return !hasCaughtUp && nodes.isDiskFull(member.node)
    ? "the disk of its node has too little free space, or its memory is full"
    : null;
}

function remove(draft: PlanDraft, group: GroupState, { member }: MemberState, why: string): void {
  // The copy may continue after the outage. But if it does not fit, it would fill the disk again and
  // again until then.
  if (draft.outage !== null && !draft.nodes.isDiskFull(member.node)) return draft.keepMembers(group);
  const { voters, nonVoters } = group.membership.members;
  draft.bytes.add(member.node, -sizeOf(group));
  draft.change(
    group,
    voters,
    nonVoters.filter((other) => other !== member),
    `remove the non-voter on node ${member.node}: ${why}`,
  );
}

function promote(draft: PlanDraft, group: GroupState, nonVoter: MemberState, replaced: Replacement | null): void {
  const { node } = nonVoter.member;
  const voters = [...group.voters.filter((voter) => voter !== replaced?.voter), nonVoter];
  const caughtUp = voters.filter(({ hasCaughtUp }) => hasCaughtUp).length;
  const isUrgent = replaced === null || replaced.reason === "lost" || replaced.reason === "leaving";
  // A move that is not urgent waits for silent voters: the new replica may have to replace one of
  // them.
  if (caughtUp < (isUrgent ? Math.floor(voters.length / 2) + 1 : voters.length))
    return draft.notes.add("a new replica is ready, and waits until the other voters answer", group.group);
  if (replaced?.voter.member.node === group.leader) {
    const successor = findSuccessor(draft, group);
    // Without a successor, this is the only voter of the group. It hands over by itself when it
    // leaves.
    if (successor !== null)
      return draft.handOver(
        group,
        successor,
        `node ${successor} leads, because node ${node} will replace ${replaced.words}`,
      );
  }
  const nonVoters = replaced === null ? group.membership.members.nonVoters : nonVotersWithout(group, replaced.voter);
  draft.change(
    group,
    voters.map(({ member }) => member),
    nonVoters.filter((member) => member !== nonVoter.member),
    replaced === null
      ? `node ${node} has caught up and becomes a voter`
      : `node ${node} has caught up and replaces ${replaced.words}`,
  );
}
