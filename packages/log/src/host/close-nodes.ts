import { Knob } from "@quorate/base";
import type { Members } from "@quorate/paxos";
import { MAIN_GROUP } from "../main-group.ts";

/** What a replica knows about its group. */
export interface GroupMembers {
  readonly group: number;
  readonly members: Members;
}

/** If the main group has at most so many members, all nodes are close. */
const ALL_CLOSE_MAX = new Knob("heartbeats.allCloseMax", 12);

/**
 * Returns the nodes whose failure `self` must notice within an election timeout: those with which it shares a group.
 * Null stands for all nodes.
 *
 * All nodes are members of the `main` group, so only its voters count. No quorum waits for its non-voters, and they
 * elect nobody, unless the cluster has a standby.
 */
export function findCloseNodes(
  self: number,
  main: Members | undefined,
  replicas: Iterable<GroupMembers>,
): ReadonlySet<number> | null {
  if (main === undefined || main.standby !== undefined) return null;
  if (main.voters.length + main.nonVoters.length <= ALL_CLOSE_MAX.value) return null;
  const close = new Set(main.voters.map(({ node }) => node));
  if (!close.has(self)) close.clear();
  for (const { group, members } of replicas)
    if (group !== MAIN_GROUP) for (const { node } of [...members.voters, ...members.nonVoters]) close.add(node);
  return close;
}
