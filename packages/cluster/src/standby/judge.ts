import type { NodeDisk } from "@quorate/catalog";
import { isSynchronous, type Members, quorumOf, standbyReplicasOf } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { type Decision, type GroupHoldings, type GroupLoss, isSameDisk, type NodeHoldings } from "./messages.ts";

/** How one group continues after a failover. `why` is empty if it is complete. */
export interface GroupVerdict extends GroupLoss {
  readonly voters: readonly NodeDisk[];
  /** The newest members that a participant knows to be chosen; null if none has a replica. */
  readonly members: Members | null;
}

/**
 * Says for each group whether the participants have all of its chosen entries (standby rule 8). Each
 * participant calls this with the same arguments, so all agree on the voters.
 *
 * @param nodes - what each participant has, ascending by node.
 */
export function judge(decision: Decision, nodes: readonly NodeHoldings[]): readonly GroupVerdict[] {
  const groupCount = Math.max(...nodes.map((node) => node.groupCount));
  const groups = new Set([
    ...Array.from({ length: groupCount }, (_, index) => MAIN_GROUP + index),
    ...nodes.flatMap((node) => node.groups.map(({ group }) => group)),
    ...decision.marks.map(({ group }) => group),
  ]);
  return [...groups].sort((one, other) => one - other).map((group) => judgeGroup(decision, nodes, group));
}

function judgeGroup(decision: Decision, nodes: readonly NodeHoldings[], group: number): GroupVerdict {
  const diskOf = ({ node, incarnation }: NodeDisk): NodeDisk => ({ node, incarnation });
  const holders = nodes.filter((node) => node.groups.some((each) => each.group === group));
  const replicas = holders.map((node) => node.groups.find((each) => each.group === group)!);
  if (replicas.length === 0) {
    const voters = nodes.filter(({ left }) => !left.includes(group)).map(diskOf);
    const why = `no participant has a replica, so it ${voters.length > 0 ? "starts empty" : "cannot start"}`;
    return { group, why, revision: 0, silentMs: null, voters, members: null };
  }
  const voters = holders.map(diskOf);
  const newest = replicas.reduce((best, other) => (other.chosen.slot > best.chosen.slot ? other : best));
  // An undecided membership may have been chosen, and may have chosen more entries since.
  const reasons = [newest.chosen.members, ...replicas.flatMap(({ undecided }) => undecided)].map((members) =>
    explainGap(decision, members, voters, newest),
  );
  const isUnfinished = decision.isRetry || newest.isProvisional;
  const silences = replicas.flatMap(({ silentMs }) => silentMs ?? []);
  return {
    group,
    why: isUnfinished ? "an earlier failover has not finished" : (reasons.find((reason) => reason !== "") ?? ""),
    revision: Math.max(...replicas.map(({ revision }) => revision)),
    silentMs: silences.length === 0 ? null : Math.min(...silences),
    voters,
    members: newest.chosen.members,
  };
}

/** Returns why `holders` may lack entries that `members` have chosen; empty if they cannot. */
function explainGap(decision: Decision, members: Members, holders: readonly NodeDisk[], newest: GroupHoldings): string {
  const quorum = quorumOf(members);
  if (quorum.isPrepareQuorum(holders.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0)))
    return "";
  const replicas = standbyReplicasOf(members);
  if (replicas.length === 0) return "it has no standby replicas yet";
  if (!isSynchronous(members)) return "its writes do not wait for the standby";
  const present = replicas.filter((replica) => holders.some((holder) => isSameDisk(holder, replica)));
  if (2 * present.length <= replicas.length) return "a majority of its standby replicas is missing";
  const { mode, arbiter } = members.standby!;
  if (arbiter === "" && mode === "availability") return "without an arbiter, a fall-back leaves no trace";
  if (arbiter === "")
    return decision.isConfirmed ? "" : "an operator may have run site fall-back. If nobody has, use --force";
  if (arbiter !== decision.arbiter) return "its arbiter was not asked";
  const mark = decision.marks.find(({ group }) => group === newest.group);
  if (mark?.isInSync !== true) return "it is out of sync";
  return mark.membersSlot > newest.chosen.slot ? "its standby replicas have been replaced" : "";
}
