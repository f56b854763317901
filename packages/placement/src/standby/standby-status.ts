import { explainLargeSite, QUICK_FAILOVER_AFTER_MS, type StandbySettings, termsOf } from "@quorate/catalog";
import { describeRisk } from "../forecast/describe-risk.ts";
import { type FailoverOutcome, forecastWithout, type StandbyRisk } from "../forecast/forecast.ts";
import { type Findings, situationOf } from "../forecast/situation.ts";
import { type GroupState, groupsOf, MAIN_GROUP } from "../groups.ts";
import type { StandbyGroupReport, StandbyReport } from "../messages/standby-report.ts";
import { nameGroups } from "../notes.ts";
import type { View } from "../view.ts";

/**
 * The state of a group's standby. Besides those of its leader: `unprotected` if it has no standby
 * replicas, `moving` while its voters are not in the primary site or its mode is not the chosen one, and
 * `no-leader`.
 */
export type StandbyGroupState = StandbyGroupReport["state"] | "unprotected" | "moving" | "no-leader";

/** The standby site of a cluster. */
export interface StandbyStatus extends StandbySettings {
  readonly timeline: number;
  /** The age of the oldest write that a failover could lose, and the number of such entries over all groups. Null unless all report it. */
  readonly lagMs: number | null;
  readonly lagEntries: number | null;
  /** The groups in each state; one that is `waiting` may also be `moving`. States without groups are left out. */
  readonly groups: Readonly<Partial<Record<StandbyGroupState, readonly number[]>>>;
  /** Whether all groups are in the state that the mode aims at. */
  readonly isReady: boolean;
  /** Whether the standby would take over by itself now. */
  readonly failsOverByItself: boolean;
  /** What a failover would do if the primary site were lost now. */
  readonly failover: FailoverOutcome;
  readonly risks: readonly StandbyRisk[];
  /** What the nodes complain of, for people. */
  readonly problems: readonly string[];
  /** What an operator should do about a lost site or an unfinished failover; empty if there is neither. */
  readonly nextStep: string;
}

/** @param groupCount - the number of groups, including the main group. */
export function standbyStatusOf(
  view: View,
  settings: StandbySettings,
  groupCount: number,
  reports: ReadonlyMap<number, StandbyReport>,
  findings: Findings = {},
): StandbyStatus {
  const known = new Map(groupsOf(view).map((group) => [group.group, group]));
  const inPrimary = new Set(view.nodes.filter(({ site }) => site === settings.primary).map(({ node }) => node));
  const groups: Partial<Record<StandbyGroupState, number[]>> = {};
  const wanted = termsOf(settings);
  const lags: StandbyGroupReport[] = [];
  for (let number = MAIN_GROUP; number < MAIN_GROUP + groupCount; number++) {
    const group = known.get(number);
    const report = reports.get(group?.leader ?? 0)?.groups.find((each) => each.group === number);
    const { voters = [], standby: terms } = group?.membership.members ?? {};
    const hasOtherTerms = report !== undefined && (terms?.mode !== wanted.mode || terms.arbiter !== wanted.arbiter);
    let state: StandbyGroupState = report?.state ?? "unprotected";
    if (group === undefined || group.leader === 0) state = "no-leader";
    else if (hasOtherTerms || voters.some(({ node }) => !inPrimary.has(node))) {
      if (state === "waiting") (groups.waiting ??= []).push(number);
      state = "moving";
    }
    (groups[state] ??= []).push(number);
    if (report !== undefined) lags.push(report);
  }
  const isReady = groups[settings.mode === "performance" ? "asynchronous" : "in-sync"]?.length === groupCount;
  const { failover, risks } = forecastWithout(
    situationOf(view, { ...findings, groupCount, standbyReports: reports }),
    [],
  );
  const problems = [...reports]
    .filter(([, { problem }]) => problem !== "")
    .map(([node, { problem }]) => `Node ${node}: ${problem}`);
  const tooLarge = explainLargeSite(view.nodes.filter(({ state }) => state !== "removed"));
  if (tooLarge !== "") problems.push(`The layout is unsafe: ${tooLarge}`);
  return {
    ...settings,
    timeline: Math.max(0, ...[...reports.values()].map(({ timeline }) => timeline)),
    lagMs: lags.length < groupCount ? null : Math.max(0, ...lags.map(({ lagMs }) => lagMs)),
    lagEntries: lags.length < groupCount ? null : lags.reduce((sum, { lagSlots }) => sum + lagSlots, 0),
    groups,
    isReady,
    failsOverByItself: failover === "automatic" && problems.length === 0,
    failover,
    risks,
    problems,
    nextStep: findNextStep(view, settings, [...known.values()], reports),
  };
}

function findNextStep(
  { nodes }: View,
  { primary, standby }: StandbySettings,
  groups: readonly GroupState[],
  reports: ReadonlyMap<number, StandbyReport>,
): string {
  const present = nodes.filter(({ state }) => state !== "removed");
  const paused = present.find(({ node }) => reports.get(node)?.isPaused);
  if (paused !== undefined) return `A failover has begun. To finish it, run: quorate site failover ${paused.site}`;
  // During a switchover, either site may have the voters that are missing.
  for (const [lost, other] of [
    [primary, standby],
    [standby, primary],
  ]) {
    const silent = present.filter(({ site, report }) => site === lost && report === null).map(({ node }) => node);
    const isStopped = ({ leader, voters }: GroupState): boolean =>
      leader === 0 && 2 * voters.filter(({ member }) => silent.includes(member.node)).length >= voters.length;
    if (groups.some(isStopped))
      return `Site ${lost} does not answer. Starting it again loses nothing. If it is gone, run: quorate site failover ${other}`;
  }
  if (present.some(({ site }) => site === standby)) return "";
  return `Site ${standby} has no nodes. Unless they return by --auto-rejoin, move their old data folders aside, start them with --join, and run for each: quorate node add <id>`;
}

const MEANINGS: Readonly<Partial<Record<StandbyGroupState, string>>> = {
  unprotected: "unprotected, because there are no standby replicas",
  moving: "the voters or the mode are being changed",
  "no-leader": "no leader",
  waiting: "calls wait for the standby. Start its nodes, or mend the link. If it is gone, run: quorate site fall-back",
  "fallen-back": "out of sync, because the primary continues without the standby",
  "catching-up": "not in sync yet",
};

const SLOW_FAILOVER =
  "Locks and calls with the default limits may not outlast that wait. " +
  `To shorten it, run: quorate site set --failover-after ${QUICK_FAILOVER_AFTER_MS / 1_000}s`;

/** Returns sentences that say what the loss of the primary site would do now. */
export function describeStandby(status: StandbyStatus): readonly string[] {
  const { primary, standby, mode, arbiter, timeline, lagMs, lagEntries, groups, problems, nextStep } = status;
  const states = Object.entries(groups) as [StandbyGroupState, readonly number[]][];
  return [
    `Site ${primary} is the primary and ${standby} its standby, in mode ${mode}, ` +
      `${arbiter === "" ? "without an arbiter" : `with the arbiter ${arbiter}`}${timeline === 0 ? "" : `, in timeline ${timeline}`}.`,
    lagMs === null
      ? "The lag of the standby is not known."
      : `The standby lags by ${(lagMs / 1_000).toFixed(2)} s and ${lagEntries} entries.`,
    ...states.flatMap(([state, numbers]) => (state in MEANINGS ? [`${nameGroups(numbers)}: ${MEANINGS[state]}`] : [])),
    ...problems,
    // The states of the groups show the other risks.
    ...status.risks.filter((risk) => risk === "standby-down" || risk === "no-arbiter").map(describeRisk),
    ...(groups["no-leader"] === undefined ? [`If ${primary} is lost, ${describeFailover(status)}.`] : []),
    ...(status.failsOverByItself && status.failoverAfterMs > QUICK_FAILOVER_AFTER_MS ? [SLOW_FAILOVER] : []),
    ...(nextStep === "" ? [] : [nextStep]),
  ];
}

/** Says how the cluster would continue after the loss of its primary site. */
export function describeFailover(status: StandbyStatus): string {
  const { standby, failoverAfterMs, failover, risks } = status;
  if (status.failsOverByItself) return `${standby} takes over after ${failoverAfterMs / 1_000} s, and loses nothing`;
  if (risks.includes("no-standby")) return "data is lost";
  switch (failover) {
    case "automatic":
    case "by-hand":
      return "a failover by hand loses nothing";
    case "needs-arbiter":
      return "a failover must wait for the arbiter, or may lose writes";
    case "may-lose":
      return "a failover by hand may lose writes";
    case "impossible":
      return `no failover is possible until a majority of ${standby} runs`;
    case "unknown":
      return "see site failover --dry-run";
  }
}
