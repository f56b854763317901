import type { Member, MembershipEpoch } from "@quorate/paxos";
import { LAG_SLOTS_MAX, REPLICAS } from "./limits.ts";
import { Nodes } from "./nodes.ts";
import type { GroupReport, View } from "./view.ts";

/**
 * The group with the key-value store, the locks and the catalog. Operators choose how many voters
 * it has.
 */
export const MAIN_GROUP = 1;

/** A member of a group, and the state of its replica. */
export interface MemberState {
  readonly member: Member;
  /**
   * - `running`: its replica runs.
   * - `silent`: its replica does not run now, or its node does not report.
   * - `lost`: the replica must be replaced. Its node has been silent or crashing for
   *   `View.repairAfterMs`, or has used another disk for that long, or an operator has replaced its
   *   disk, or the replica cannot vote (see `GroupReport.canVote`).
   */
  readonly health: "running" | "silent" | "lost";
  /** Whether its replica runs, and has nearly all entries that the leader has. */
  readonly hasCaughtUp: boolean;
  /** See `HealthReport.isDiskStalled`. */
  readonly isDiskStalled?: true;
  /** See `GroupReport.arriving`. */
  readonly arriving: GroupReport["arriving"];
  /** Whether an operator removes its node, so that the replica must move to another one. */
  readonly isLeaving: boolean;
}

/**
 * A group, as its leader sees it. Without a leader, as the replica with the latest state sees it.
 */
export interface GroupState {
  readonly group: number;
  /** The node that leads; 0 if no leader reports. */
  readonly leader: number;
  /** For how long it has been leading, in milliseconds. */
  readonly leadingMs: number;
  readonly membership: MembershipEpoch;
  readonly voters: readonly MemberState[];
  readonly nonVoters: readonly MemberState[];
  /**
   * How many voters the group should have in a cluster of this size. Operators choose the voters of
   * the main group, so it wants those that it has.
   */
  readonly wantedVoters: number;
  readonly versions: GroupReport["versions"];
  readonly bytes: number;
  readonly commandsPerSecond: number;
}

type ReportedGroup = Omit<GroupState, "wantedVoters">;

interface Replica {
  readonly node: number;
  readonly report: GroupReport;
}

/** Returns all groups in a view, in the order of their numbers. */
export function groupsOf(view: View): readonly GroupState[] {
  return readGroups(new Nodes(view));
}

/** Returns all groups that the nodes have reported, in the order of their numbers. */
export function readGroups(nodes: Nodes): readonly GroupState[] {
  const byGroup = new Map<number, Replica[]>();
  for (const { node, groups } of nodes.reports) {
    for (const report of groups) {
      if (report.role === "stopped") continue;
      byGroup.getOrInsert(report.group, []).push({ node, report });
    }
  }
  const groups = [...byGroup.values()]
    .flatMap((replicas) => readGroup(nodes, replicas) ?? [])
    .sort((one, other) => one.group - other.group);
  const main = groups.find(({ group }) => group === MAIN_GROUP);
  const wanted = countWantedVoters(countStayingNodes(nodes, main), nodes.replicas);
  return groups.map((each) => ({ ...each, wantedVoters: each === main ? each.voters.length : wanted }));
}

/**
 * Returns how many voters a keyed group should have on `nodeCount` nodes. The number is odd, except
 * for two: a fourth voter without a fifth one would not help if two voters fail.
 */
export function countWantedVoters(nodeCount: number, replicas: number = REPLICAS): number {
  const count = Math.min(replicas, nodeCount);
  return count > 2 && count % 2 === 0 ? count - 1 : count;
}

/** Returns whether a group has fewer voters than it should have, however healthy they are. */
export function lacksVoters({ voters, wantedVoters }: GroupState): boolean {
  return voters.length < wantedVoters;
}

/** A new node is a member of the main group before it has registered in the catalog. */
function countStayingNodes({ present, primarySite }: Nodes, main: ReportedGroup | undefined): number {
  const registered = present.filter(({ state }) => state !== "leaving");
  const inPrimary = registered.filter(({ site }) => primarySite !== undefined && site === primarySite);
  if (inPrimary.length > 0) return inPrimary.length;
  const members = [...(main?.voters ?? []), ...(main?.nonVoters ?? [])].filter(({ isLeaving }) => !isLeaving);
  return new Set([...registered, ...members.map(({ member }) => member)].map(({ node }) => node)).size;
}

/** Returns null if all replicas that report were removed. */
function readGroup(nodes: Nodes, replicas: readonly Replica[]): ReportedGroup | null {
  // A removed replica is reported until it has deleted itself. A new member also reports this role,
  // until its first copy of the data is complete. Before that, it does not know that it is a member.
  const members = replicas.filter(({ report }) => report.role !== "removed");
  if (members.length === 0) return null;
  const latest = members.reduce((best, other) => (isLater(other.report, best.report) ? other : best));
  const { group, role, leadingMs, membership, versions } = latest.report;
  const read = (member: Member): MemberState => {
    const replica = replicas.find((other) => other.node === member.node);
    return readMember(nodes, member, replica?.report, latest.report);
  };
  return {
    group,
    leader: role === "leader" ? latest.node : 0,
    leadingMs,
    membership,
    voters: membership.members.voters.map(read),
    nonVoters: membership.members.nonVoters.map(read),
    versions,
    // A replica that is being copied reports less than the others.
    bytes: members.reduce((most, other) => Math.max(most, other.report.bytes), 0),
    // A replica that catches up reports more than the others.
    commandsPerSecond: latest.report.commandsPerSecond,
  };
}

/**
 * Returns whether report `one` is newer than `other`. These criteria are compared in this order:
 * whether the replica knows the members, which membership it has, whether it leads, and how many
 * slots it knows. The membership comes before the leader, because a deposed leader may still
 * believe that it leads.
 */
function isLater(one: GroupReport, other: GroupReport): boolean {
  const difference =
    Number(one.role !== "fetching") - Number(other.role !== "fetching") ||
    one.membership.slot - other.membership.slot ||
    Number(one.role === "leader") - Number(other.role === "leader") ||
    one.chosenTo - other.chosenTo;
  return difference > 0;
}

function readMember(
  nodes: Nodes,
  member: Member,
  replica: GroupReport | undefined,
  { chosenTo, membershipMs }: GroupReport,
): MemberState {
  const node = nodes.find(member.node);
  const report = node?.report ?? null;
  const isSameDisk = report?.incarnation === member.incarnation;
  // A node registers another disk in the catalog only after an operator has accepted this disk.
  const isReplaced = !isSameDisk && report?.incarnation === node?.incarnation;
  const isRunning = isSameDisk && replica !== undefined;
  const canVote = isRunning && replica.canVote;
  // The node uses another disk, or the replica does not run. Right after a start of the node or a
  // change of the members, the replica may only need more time to start.
  const isMissing =
    !isRunning &&
    report !== null &&
    (isReplaced || (report.upMs >= nodes.repairAfterMs && (!isSameDisk || membershipMs >= nodes.repairAfterMs)));
  // A disk that returns to a group in which it has lost a promise regains its vote once it has the data.
  const isMute = isRunning && !canVote && (replica.role === "follower" || membershipMs >= nodes.repairAfterMs);
  const isLost = nodes.isDead(member.node) || isMissing || isMute;
  const state = nodes.stateOf(member);
  const arriving = isRunning ? replica.arriving : ([0, 0] as const);
  const knowsRole = isRunning && replica.role !== "fetching" && replica.role !== "removed";
  const isDiskStalled = node?.health?.isDiskStalled === true;
  return {
    member,
    health: isLost ? "lost" : isRunning ? "running" : "silent",
    ...(isDiskStalled ? { isDiskStalled } : {}),
    hasCaughtUp:
      !isDiskStalled && canVote && knowsRole && arriving[1] === 0 && chosenTo - replica.chosenTo < LAG_SLOTS_MAX,
    arriving,
    isLeaving: state === "leaving" || state === "removed",
  };
}
