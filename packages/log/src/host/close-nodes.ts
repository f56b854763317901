import type { Members } from "@quorate/paxos";

/** What a replica knows about its group. */
export interface GroupMembers {
  readonly group: number;
  readonly members: Members;
}

const MAIN_GROUP = 1;

/**
 * Returns the nodes whose failure `self` must notice within an election timeout: those with which it shares a group.
 *
 * All nodes are members of the main group, so only its voters count. No quorum waits for its non-voters, and they
 * elect nobody, unless the cluster has a standby.
 */
export function findCloseNodes(self: number, replicas: Iterable<GroupMembers>): ReadonlySet<number> {
  const close = new Set<number>();
  for (const { group, members } of replicas) {
    const { voters, nonVoters, standby } = members;
    const countsAll = group !== MAIN_GROUP || standby !== undefined;
    if (countsAll || voters.some(({ node }) => node === self)) for (const { node } of voters) close.add(node);
    if (countsAll) for (const { node } of nonVoters) close.add(node);
  }
  return close;
}
