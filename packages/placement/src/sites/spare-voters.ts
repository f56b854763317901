import { type Member, quorumOf } from "@quorate/paxos";
import type { GroupState } from "../groups.ts";
import type { Links } from "./links.ts";

/**
 * Returns how many more voters of a group may fail after the nodes in `lost`; −1 if the group stops.
 * Voters that do not run now count as failed. While links between the others are cut, the result is
 * at most 0, because the group may depend on the one voter that reaches a quorum.
 */
export function countSpareVoters(group: GroupState, lost: ReadonlySet<number>, links: Links): number {
  const quorum = quorumOf(group.membership.members);
  const left = group.voters
    .filter(({ member, health }) => health === "running" && !lost.has(member.node))
    .map(({ member }) => member);
  const countSpares = (voters: readonly Member[]): number =>
    quorum.countSpares(voters.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0));
  const reachedByEach = left.map((leader) => left.filter(({ node }) => !links.isCut(leader.node, node)));
  if (reachedByEach.every((reached) => reached.length === left.length)) return countSpares(left);
  return reachedByEach.some((reached) => countSpares(reached) >= 0) ? 0 : -1;
}
