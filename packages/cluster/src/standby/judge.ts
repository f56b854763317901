import { addressesOfArbiter, isSameDisk, type NodeDisk, PARTICIPANTS_MAX } from "@quorate/catalog";
import { findLogEnd, isSynchronous, type LogEnd, type Members, quorumOf, standbyReplicasOf } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { decisionsOver, findSurvivingRevision, weighEarlier } from "./earlier-failovers.ts";
import { type Decision, type GroupHoldings, type GroupLoss, type NodeHoldings } from "./messages.ts";

/** How one group continues after a failover. `why` is empty if it is complete. */
export interface GroupVerdict extends GroupLoss {
  readonly voters: readonly NodeDisk[];
  /** The newest members that a participant knows to be chosen; null if none has a replica. */
  readonly members: Members | null;
  /** Null if the voters have every chosen entry. */
  readonly end: LogEnd | null;
  /** Whether it may lose more than an earlier failover has lost already. */
  readonly needsConsent: boolean;
  /** Whether the participants may even lack entries that a majority of the standby replicas had. */
  readonly lacksStandby: boolean;
  /** See `Timeline`. */
  readonly emptyAt?: number;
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
    const leftAt = nodes.flatMap(({ left }) => left.find((each) => each.group === group)?.slot ?? []);
    return {
      group,
      why: "no participant has a replica, so it starts empty",
      end: findLogEnd([]),
      needsConsent: true,
      revision: 0,
      silentMs: null,
      voters: nodes.map(diskOf),
      members: null,
      lacksStandby: true,
      ...(leftAt.length === 0 ? {} : { emptyAt: Math.max(...leftAt) + 1 }),
    };
  }
  const voters = holders.map(diskOf);
  const newest = replicas.reduce((best, other) => (other.chosen.slot > best.chosen.slot ? other : best));
  // An undecided membership may have been chosen, and may have chosen more entries since.
  const possible = [newest.chosen.members, ...replicas.flatMap(({ undecided }) => undecided)];
  const gaps = possible.flatMap((members) => {
    const reasons = decisionsOver(decision, members).map((each) => explainGap(each, members, voters, newest));
    return reasons.includes("") ? [] : [{ members, why: reasons[0]! }];
  });
  const tails = replicas.map(({ tail }) => tail);
  const silences = replicas.flatMap(({ silentMs }) => silentMs ?? []);
  const { lacksStandby, ...loss } = weighEarlier(decision, { newest, voters, tails, gaps });
  return {
    group,
    ...loss,
    revision: findSurvivingRevision(decision, replicas),
    silentMs: silences.length === 0 ? null : Math.min(...silences),
    voters,
    members: newest.chosen.members,
    lacksStandby: lacksStandby || gaps.some(({ members }) => lacksStandbyMajority(members, voters)),
  };
}

/** Whether a failover with these verdicts needs nothing more from an operator. */
export function mayOpen(verdicts: readonly GroupVerdict[], acceptsLoss: boolean): boolean {
  return acceptsLoss || verdicts.every(({ needsConsent }) => !needsConsent);
}

function lacksStandbyMajority(members: Members, holders: readonly NodeDisk[]): boolean {
  const replicas = standbyReplicasOf(members);
  const present = replicas.filter((replica) => holders.some((holder) => isSameDisk(holder, replica)));
  return 2 * present.length <= replicas.length;
}

/** Returns why `holders` may lack entries that `members` have chosen; empty if they cannot. */
function explainGap(decision: Decision, members: Members, holders: readonly NodeDisk[], newest: GroupHoldings): string {
  const quorum = quorumOf(members);
  if (quorum.isPrepareQuorum(holders.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0)))
    return newest.group === MAIN_GROUP ? explainRival(decision, members) : "";
  if (standbyReplicasOf(members).length === 0) return "it has no standby replicas yet";
  if (!isSynchronous(members)) return "its writes do not wait for the standby";
  if (lacksStandbyMajority(members, holders)) return "a majority of its standby replicas is missing";
  const { mode, arbiter } = members.standby!;
  if (arbiter === "" && mode === "availability") return "without an arbiter, a fall-back leaves no trace";
  if (arbiter === "")
    return decision.isConfirmed ? "" : "an operator may have run site fall-back. If nobody has, use --force";
  if (addressesOfArbiter(arbiter) !== addressesOfArbiter(decision.arbiter)) return "its arbiter was not asked";
  if (arbiter !== decision.arbiter) return "its arbiter has lost its data";
  const mark = decision.marks.find(({ group }) => group === newest.group);
  if (mark?.isInSync !== true) return "it is out of sync";
  return mark.membersSlot > newest.chosen.slot ? "its standby replicas have been replaced" : "";
}

/**
 * During a switchover, each site has all entries of every group. Unless an arbiter chooses between them, only the
 * standby of the main group takes over without a loss. Returns why its voters may not; empty if they may.
 */
function explainRival(decision: Decision, members: Members): string {
  if (!isSynchronous(members)) return "";
  const { mode, arbiter } = members.standby!;
  const isOnlyOne = arbiter === "" ? mode === "availability" : arbiter === decision.arbiter;
  return isOnlyOne ? "" : "the other site could take over too, and no arbiter decides";
}

/** Returns as many of `nodes` as can take part, with node `self`. If possible, leaves out those that no group needs. */
export function limitParticipants(
  decision: Decision,
  nodes: readonly NodeHoldings[],
  self: number,
): readonly NodeHoldings[] {
  if (nodes.length <= PARTICIPANTS_MAX) return nodes;
  const countLosses = (some: readonly NodeHoldings[]): number =>
    judge(decision, some).filter(({ why }) => why !== "").length;
  const lossCount = countLosses(nodes);
  const choices = nodes
    .filter(({ node }) => node !== self)
    .sort((one, other) => one.groups.length - other.groups.length)
    .map((left) => nodes.filter((node) => node !== left));
  return limitParticipants(decision, choices.find((rest) => countLosses(rest) <= lossCount) ?? choices[0]!, self);
}
