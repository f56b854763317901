/**
 * Answers "what happens without these nodes?" for the commands, readiness, the metrics and the live page.
 *
 * A group accepts writes if its leader reaches a quorum of the voters. A synchronous leader also needs a majority of the
 * standby replicas, or the permission to fall back (standby rules 1 and 2). Only nodes that can store a write count.
 *
 * A failover needs a majority of the standby site. It loses nothing if each group has a majority of its standby
 * replicas there, and they can prove that they are in sync (standby rules 6 and 8).
 *
 * Where the outcome depends on chance, such as the winner of an election, the answer is the worse one. The protocol's
 * safety depends on nothing here.
 */
import { type StandbySettings, termsOf } from "@quorate/catalog";
import { isSynchronous, type Member, quorumOf, standbyReplicasOf } from "@quorate/paxos";
import type { GroupSituation, Situation } from "./situation.ts";

/** The reasons why a standby protects less than its settings promise, and whether writes stop because of that. */
export const STANDBY_RISKS = ["no-standby", "standby-down", "out-of-sync", "no-arbiter", "writes-wait"] as const;
export type StandbyRisk = (typeof STANDBY_RISKS)[number];

/**
 * - `automatic`, `by-hand`: it loses nothing.
 * - `needs-arbiter`: it would lose nothing, but only the arbiter can prove that.
 * - `may-lose`: acknowledged writes may be missing.
 * - `impossible`: no majority of the standby site runs, and can store writes.
 * - `unknown`: a group has no leader that could say how far its standby is.
 */
export type FailoverOutcome = "automatic" | "by-hand" | "needs-arbiter" | "may-lose" | "impossible" | "unknown";

export interface Forecast {
  /** The groups that accept no writes until nodes return, an operator acts, or the standby takes over. */
  readonly stopped: readonly number[];
  /** The other groups whose writes wait until a replica has caught up. */
  readonly delayed: readonly number[];
  /** The stopped or delayed groups that lack voters. */
  readonly waitingForVoters: readonly number[];
  /** The stopped or delayed groups that lack only their standby. */
  readonly waitingForStandby: readonly number[];
  /** How many more nodes may fail, whichever they are; −1 if a group has stopped. */
  readonly spareNodes: number;
  /** What a failover does if the primary site is lost together with these nodes. */
  readonly failover: FailoverOutcome;
  /** Empty if no standby is set. */
  readonly risks: readonly StandbyRisk[];
}

export function forecastWithout(now: Situation, lost: readonly number[]): Forecast {
  const remains = (node: number): boolean => !lost.includes(node);
  const unable = new Set(now.nodes.filter(({ obstacle }) => obstacle !== "none").map(({ node }) => node));
  const stores = (node: number): boolean => remains(node) && !unable.has(node);
  const after: Situation = {
    ...now,
    nodes: now.nodes.map((each) => ({ ...each, isUp: each.isUp && remains(each.node) })),
    groups: now.groups.map((each) => ({
      ...each,
      running: each.running.filter(stores),
      caughtUp: each.caughtUp.filter(stores),
    })),
  };
  const [stopped, delayed, waitingForStandby]: [number[], number[], number[]] = [[], [], []];
  const waitingForVoters: number[] = [];
  let spareNodes = Infinity;
  for (const group of after.groups) {
    const eventually = countSpares(after, group, group.running);
    const atOnce = countSpares(after, group, group.caughtUp);
    const spares = Math.min(eventually.voters, eventually.standby);
    spareNodes = Math.min(spareNodes, spares);
    if (spares < 0) stopped.push(group.group);
    else if (atOnce.voters < 0 || atOnce.standby < 0) delayed.push(group.group);
    if (atOnce.voters < 0) waitingForVoters.push(group.group);
    if (eventually.standby < 0 || atOnce.standby < 0) waitingForStandby.push(group.group);
  }
  const writes = { stopped, delayed, waitingForVoters, waitingForStandby, spareNodes };
  if (now.standby === undefined) return { ...writes, failover: "impossible", risks: [] };
  const risks = findRisks(after, now.standby);
  const failover = judgeFailover(after, now.standby, risks);
  const isWaiting = waitingForStandby.some((group) => stopped.includes(group));
  return { ...writes, failover, risks: isWaiting ? [...risks, "writes-wait"] : risks };
}

/** How many more of a group's voters and standby replicas may fail; −1 if too few are left. */
interface Spares {
  readonly voters: number;
  /** Infinity if the standby makes no difference. */
  readonly standby: number;
}

function countSpares(situation: Situation, group: GroupSituation, working: readonly number[]): Spares {
  const { members } = group;
  const quorum = quorumOf(members);
  const reachedBy = (leader: number, some: readonly Member[]): readonly Member[] =>
    some.filter(({ node }) => working.includes(node) && !situation.links.isCut(leader, node));
  const spareVotersOf = (leader: number): number =>
    quorum.countSpares(
      reachedBy(leader, members.voters).reduce(
        (bits, { node, incarnation }) => bits | quorum.bit(node, incarnation),
        0,
      ),
    );
  const left = members.voters.map(({ node }) => node).filter((node) => working.includes(node));
  const candidates = left.filter((node) => spareVotersOf(node) >= 0);
  if (candidates.length === 0) return { voters: -1, standby: Infinity };
  // With a cut link, the group may depend on the one voter that reaches a quorum.
  const hasCut = left.some((node) => reachedBy(node, members.voters).length < left.length);
  const voters = hasCut ? 0 : spareVotersOf(candidates[0]!);
  if (!isSynchronous(members)) return { voters, standby: Infinity };

  const replicas = standbyReplicasOf(members);
  // A leader refuses writes if it hears a standby replica with full memory, instead of falling back (rule 63).
  const full = situation.nodes.filter(
    ({ node, isUp, obstacle }) => isUp && obstacle === "memory-full" && replicas.some((each) => each.node === node),
  );
  const lacksMemory = (leader: number): boolean => full.some(({ node }) => !situation.links.isCut(leader, node));
  const spareStandbyOf = (leader: number): number =>
    !lacksMemory(leader) && mayFallBack(situation, group, leader)
      ? Infinity
      : reachedBy(leader, replicas).length - majorityOf(replicas);
  // A fall-back lasts as long as its leader does, even if no successor could get one.
  const hasServingLeader =
    candidates.includes(group.leader) &&
    ((group.sync === "fallen-back" && !lacksMemory(group.leader)) || spareStandbyOf(group.leader) >= 0);
  return { voters, standby: Math.max(hasServingLeader ? 0 : -1, Math.min(...candidates.map(spareStandbyOf))) };
}

function mayFallBack({ nodes }: Situation, { members }: GroupSituation, leader: number): boolean {
  const { mode, arbiter } = members.standby!;
  const { site, permit: own = "none", lacksArbiter = false } = nodes.find(({ node }) => node === leader) ?? {};
  // A leader without a permit borrows one.
  const lender = nodes.find((each) => each.isUp && each.site === site && each.permit !== "none");
  const permit = own === "none" ? (lender?.permit ?? own) : own;
  if (mode === "protection" && permit === "none") return false;
  return arbiter === "" || permit === "forced" || !lacksArbiter;
}

function findRisks(situation: Situation, settings: StandbySettings): readonly StandbyRisk[] {
  const { nodes, groups } = situation;
  const found = new Set(groups.map((group) => findGroupRisk(situation, settings, group)));
  if (nodes.every(({ site }) => site !== settings.standby)) found.add("no-standby");
  else if (!hasSiteMajority(situation, settings.standby)) found.add("standby-down");
  if (settings.arbiter !== "" && nodes.some(({ isUp, lacksArbiter }) => isUp && lacksArbiter)) found.add("no-arbiter");
  return STANDBY_RISKS.filter((risk) => found.has(risk));
}

function findGroupRisk(
  { nodes, links }: Situation,
  settings: StandbySettings,
  { members, leader, running, sync }: GroupSituation,
): StandbyRisk | null {
  const isReported = members.voters.length > 0;
  if (!isReported) return null;
  const replicas = standbyReplicasOf(members);
  if (replicas.length === 0) return "no-standby";
  const reached = replicas.filter(({ node }) => running.includes(node) && (leader === 0 || !links.isCut(leader, node)));
  if (reached.length < majorityOf(replicas)) return "standby-down";
  if (leader === 0 || settings.mode === "performance") return null;
  const { mode, arbiter } = termsOf(settings);
  const isInPrimary = (voter: Member): boolean =>
    nodes.some(({ node, site }) => node === voter.node && site === settings.primary);
  const hasTerms = members.standby?.mode === mode && members.standby.arbiter === arbiter;
  return sync === "in-sync" && hasTerms && members.voters.every(isInPrimary) ? null : "out-of-sync";
}

function judgeFailover(
  situation: Situation,
  settings: StandbySettings,
  risks: readonly StandbyRisk[],
): FailoverOutcome {
  const { standby, mode, arbiter, failoverAfterMs } = settings;
  if (!hasSiteMajority(situation, standby)) return "impossible";
  if (situation.groups.some(({ leader }) => leader === 0)) return "unknown";
  if (mode === "performance" || risks.some((risk) => risk !== "no-arbiter")) return "may-lose";
  // Without an arbiter, a fall-back leaves no trace. In mode `protection`, the operator knows whether there was one.
  if (arbiter === "") return mode === "protection" ? "by-hand" : "may-lose";
  const canDecide = situation.nodes.some(({ site, isUp, lacksArbiter }) => site === standby && isUp && !lacksArbiter);
  if (!canDecide) return "needs-arbiter";
  return failoverAfterMs > 0 ? "automatic" : "by-hand";
}

function hasSiteMajority({ nodes, links }: Situation, name: string): boolean {
  const all = nodes.filter(({ site }) => site === name);
  const up = all.filter(({ isUp, obstacle }) => isUp && obstacle === "none");
  return up.some((one) => up.filter((other) => !links.isCut(one.node, other.node)).length >= majorityOf(all));
}

function majorityOf({ length }: readonly unknown[]): number {
  return Math.floor(length / 2) + 1;
}
