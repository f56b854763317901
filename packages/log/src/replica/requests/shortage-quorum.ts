import { type Member, type Members, quorumOf, standbyReplicasOf } from "@quorate/paxos";
import type { HeardNodes } from "../context/heard-nodes.ts";

export interface LivenessContext {
  readonly node: number;
  readonly heardNodes: Pick<HeardNodes, "all">;
}

/** Replicas of which enough must store each write. */
export interface WriteQuorum {
  readonly members: readonly Member[];
  isMetBy(able: readonly Member[]): boolean;
}

export function voterQuorumOf(members: Members): WriteQuorum {
  const quorum = quorumOf(members);
  const bitsOf = (able: readonly Member[]): number =>
    able.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0);
  return { members: quorum.voters, isMetBy: (able) => quorum.isAcceptQuorum(bitsOf(able)) };
}

export function standbyQuorumOf(members: Members): WriteQuorum {
  const standby = standbyReplicasOf(members);
  return { members: standby, isMetBy: (able) => 2 * able.length > standby.length };
}

/**
 * The one test of whether a shortage concerns a group (rules 63 and 65). Returns a living member that is short, and
 * without which there is no quorum; 0 if there is none. A minority that is short falls behind instead. A member that is
 * down does not count, because it could never take its announcement back.
 *
 * @param isUnfit - whether a member cannot stand in for those that are short.
 */
export function findNeededMember(
  context: LivenessContext,
  quorum: WriteQuorum,
  isShort: (member: Member) => boolean,
  isUnfit: (member: Member) => boolean = isShort,
): number {
  const living = quorum.members.filter((member) => isLiving(context, member));
  const short = living.find(isShort);
  return short === undefined || quorum.isMetBy(living.filter((member) => !isUnfit(member))) ? 0 : short.node;
}

export function isLiving(context: LivenessContext, { node, incarnation }: Member): boolean {
  for (const { from, isAlive } of context.heardNodes.all())
    if (isAlive && from.node === node && from.incarnation === incarnation) return true;
  return node === context.node;
}
