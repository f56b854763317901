import type { Replica } from "@quorate/log";
import type { Member } from "@quorate/paxos";

/**
 * Returns whether this node needs a connection to `node`: both are members of the same group. If
 * this node is not a member of the main group, the result is always true, because its list of
 * members may be outdated.
 *
 * @param main - this node's replica of the main group; null while the node starts.
 * @param others - its replicas of the other groups.
 */
export function mustReach(node: number, main: Replica | null, others: readonly Replica[]): boolean {
  if (main === null || main.state().role === "removed" || hasMember(main, node)) return true;
  return others.some((replica) => hasMember(replica, node));
}

/** Returns whether `node` is in none of this node's groups; null if the lists of members may be outdated. */
export function hasLeft(node: number, main: Replica | null, others: readonly Replica[]): boolean | null {
  if (main === null) return null;
  if ([main, ...others].some((replica) => hasMember(replica, node))) return false;
  const { role, leader } = main.state();
  return role === "removed" || leader === 0 ? null : true;
}

/**
 * Returns the incarnation with which `node` is a member of the main group. Returns 0 if it is not a
 * member, or if this node does not know the members.
 */
export function memberIncarnation(node: number, main: Replica | null): number {
  if (main === null || main.state().role === "removed") return 0;
  return findMember(main, node)?.incarnation ?? 0;
}

function hasMember(replica: Replica, node: number): boolean {
  return findMember(replica, node) !== undefined;
}

function findMember(replica: Replica, node: number): Member | undefined {
  const { voters, nonVoters } = replica.state().membership.members;
  return [...voters, ...nonVoters].find((member) => member.node === node);
}
