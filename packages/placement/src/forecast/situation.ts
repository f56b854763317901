/** The input of `forecastWithout`. */
import type { StandbySettings } from "@quorate/catalog";
import type { Members } from "@quorate/paxos";
import { type GroupState, groupsOf, MAIN_GROUP } from "../groups.ts";
import type { StandbyGroupReport, StandbyReport } from "../messages/standby-report.ts";
import { Links } from "../sites/links.ts";
import { type HealthReport, NO_MEMBERSHIP, type View } from "../view.ts";
import { describeObstacles, isShortage, type WriteObstacle } from "./write-obstacle.ts";

export interface NodeSituation {
  readonly node: number;
  readonly site: string | undefined;
  readonly isUp: boolean;
  readonly obstacle: WriteObstacle;
  /** Whether it is known that the node cannot use the arbiter. */
  readonly lacksArbiter: boolean;
  /** What `quorate site fall-back` has allowed it. */
  readonly permit: "none" | "with-arbiter" | "forced";
}

export interface GroupSituation {
  readonly group: number;
  /** 0 if there is none. */
  readonly leader: number;
  readonly members: Members;
  /** The nodes whose replicas run, and those that also have nearly all entries. */
  readonly running: readonly number[];
  readonly caughtUp: readonly number[];
  /** The state of the standby, if a leader reports one. */
  readonly sync: StandbyGroupReport["state"] | undefined;
}

/** All that decides which failures a cluster survives. */
export interface Situation {
  readonly standby: StandbySettings | undefined;
  /** Without the removed ones. */
  readonly nodes: readonly NodeSituation[];
  readonly groups: readonly GroupSituation[];
  readonly links: Links;
}

/** What a tool has found out besides the view. */
export interface Findings {
  /** The number of groups, including the main group. With it, a group without reports counts as stopped. */
  readonly groupCount?: number;
  /** It takes precedence over `ViewedNode.health`. */
  readonly health?: ReadonlyMap<number, HealthReport>;
  readonly standbyReports?: ReadonlyMap<number, StandbyReport>;
  /** By default, no link counts as cut. */
  readonly links?: Links;
  /** The nodes that have just failed to use the arbiter. Their reports show that only after some seconds. */
  readonly withoutArbiter?: readonly number[];
}

export function situationOf(view: View, findings: Findings = {}): Situation {
  const { groupCount = 0, standbyReports, links = new Links(new Map()), withoutArbiter = [] } = findings;
  const reported = new Map(groupsOf(view).map((group) => [group.group, group]));
  const numbers = new Set([
    ...Array.from({ length: groupCount }, (_, index) => MAIN_GROUP + index),
    ...reported.keys(),
  ]);
  const nodes = view.nodes
    .filter(({ state }) => state !== "removed")
    .map((viewed): NodeSituation => {
      const { node, site, incarnation, report } = viewed;
      const { lacksArbiter, permit } = readArbiterAndPermit(standbyReports?.get(node));
      const isUp = report?.incarnation === incarnation;
      // Without the node's health, its report still tells whether the disk is full.
      const health = findings.health?.get(node) ?? viewed.health;
      const obstacle = health?.obstacle ?? (report?.diskFull === true ? "disk-full" : "none");
      return { node, site, isUp, obstacle, permit, lacksArbiter: lacksArbiter || withoutArbiter.includes(node) };
    });
  const groups = [...numbers].map((group) => readGroup(group, reported.get(group), standbyReports));
  return { standby: view.standby, nodes, groups, links };
}

export function readArbiterAndPermit(
  report: StandbyReport | undefined,
): Pick<NodeSituation, "lacksArbiter" | "permit"> {
  const { lacksArbiter = false, mayFallBack = false, isForced = false } = report ?? {};
  if (!mayFallBack) return { lacksArbiter, permit: "none" };
  return { lacksArbiter, permit: isForced ? "forced" : "with-arbiter" };
}

function readGroup(group: number, state: GroupState | undefined, reports: Findings["standbyReports"]): GroupSituation {
  const { leader = 0, membership = NO_MEMBERSHIP, voters = [], nonVoters = [] } = state ?? {};
  const running = [...voters, ...nonVoters].filter(({ health }) => health === "running");
  return {
    group,
    leader,
    members: membership.members,
    running: running.map(({ member }) => member.node),
    caughtUp: running.filter(({ hasCaughtUp }) => hasCaughtUp).map(({ member }) => member.node),
    sync: reports?.get(leader)?.groups.find((each) => each.group === group)?.state,
  };
}

/** Returns the situation once a node has left, so that majorities no longer count it. */
export function afterRemoval(situation: Situation, removed: number): Situation {
  const stays = ({ node }: { readonly node: number }): boolean => node !== removed;
  const groups = situation.groups.map(({ members, ...group }) => ({
    ...group,
    members: { ...members, voters: members.voters.filter(stays), nonVoters: members.nonVoters.filter(stays) },
  }));
  return { ...situation, nodes: situation.nodes.filter(stays), groups };
}

/** Lets full nodes count, as they do for elections, reads and deletes. */
export function withoutShortages(situation: Situation): Situation {
  const nodes = situation.nodes.map((each) =>
    isShortage(each.obstacle) ? { ...each, obstacle: "none" as const } : each,
  );
  return { ...situation, nodes };
}

/**
 * Returns the situation by which to judge the restart or removal of a node. If that node stores no writes itself, this
 * is how an operator cures it. Other full nodes must not prevent that, or a full cluster could never get larger disks.
 */
export function forDeparture(situation: Situation, departing: number): Situation {
  const isUnable = situation.nodes.some(
    ({ node, isUp, obstacle }) => node === departing && (!isUp || obstacle !== "none"),
  );
  return isUnable ? withoutShortages(situation) : situation;
}

/** Returns a clause for each obstacle and each cut link among those of these nodes that run. */
export function describeHindrances({ nodes, links }: Situation, among: readonly number[]): readonly string[] {
  const up = nodes.filter(({ node, isUp }) => isUp && among.includes(node));
  const cuts = up.flatMap((one, index) =>
    up
      .slice(index + 1)
      .filter((other) => links.isCut(one.node, other.node))
      .map((other) => `the link between nodes ${one.node} and ${other.node} is cut`),
  );
  return [...describeObstacles(up), ...cuts];
}
