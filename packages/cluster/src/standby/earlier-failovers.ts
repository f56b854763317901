/** What a failover must know of the unfinished ones that it replaces (standby rules 16 to 18). */
import { isSameDisk, type NodeDisk } from "@quorate/catalog";
import { isSameTimeline } from "@quorate/log";
import { findLogEnd, keepLogEnd, type LogEnd, type LogTail, type Members } from "@quorate/paxos";
import {
  type Decision,
  type EarlierFailover,
  type GroupHoldings,
  type Outcome,
  type Survey,
  type TimelineId,
  timelineOf,
} from "./messages.ts";

const UNFINISHED = "an earlier failover has not finished";
const LOST_BEFORE = "an earlier failover has lost writes";
const LOST_AGAIN = "only a missing node has all that an earlier failover has kept";

/** What the participants have of one group. */
interface Remains {
  readonly newest: GroupHoldings;
  readonly voters: readonly NodeDisk[];
  readonly tails: readonly LogTail[];
  /** The possible memberships that fail standby rule 8. */
  readonly gaps: readonly { readonly members: Members; readonly why: string }[];
}

/** See `GroupVerdict`. */
interface Loss {
  readonly why: string;
  readonly end: LogEnd | null;
  readonly needsConsent: boolean;
  readonly lacksStandby: boolean;
}

/** Returns the oldest timeline that some group has not left, as far as these nodes know; Infinity without groups. */
export function findOldestTimeline(surveys: readonly Survey[]): number {
  const timelines = new Map<number, number>();
  for (const { group, chosen } of surveys.flatMap(({ holdings }) => holdings.groups))
    timelines.set(group, Math.max(timelines.get(group) ?? 0, chosen.members.timeline ?? 0));
  return [...timelines.values()].reduce((oldest, other) => Math.min(oldest, other), Infinity);
}

/**
 * Returns `Decision.earlier` for a failover from `base`, ascending by timeline.
 *
 * @param recorded - an unfinished decision of this site at the arbiter.
 */
export function listEarlier(
  surveys: readonly Survey[],
  recorded: Decision | null,
  base: TimelineId,
): readonly EarlierFailover[] {
  const list = (decision: Decision | null, outcome: Outcome | null = null): readonly EarlierFailover[] => {
    if (decision === null) return [];
    const { earlier = [], ...rest } = decision;
    // Equal decisions may differ in these two fields, which must not give the next one another id.
    return [...earlier, { ...rest, ...timelineOf(decision), outcome, acceptsLoss: false, revision: 0 }];
  };
  const all = surveys.flatMap(({ pausedFor, opened }) => list(opened?.decision ?? pausedFor, opened?.outcome));
  const oldest = findOldestTimeline(surveys);
  const merged = new Map<string, EarlierFailover>();
  for (const each of [...all, ...list(recorded)]) {
    if (each.number <= oldest && each.number < base.number) continue;
    const key = `${each.number} ${each.id}`;
    merged.set(key, { ...each, outcome: each.outcome ?? merged.get(key)?.outcome ?? null });
  }
  return [...merged.values()].sort((one, other) => one.number - other.number || one.id - other.id);
}

/** Returns the decisions whose marks may vouch for what `members` have chosen. There is at least one. */
export function decisionsOver(decision: Decision, { timeline = 0 }: Members): readonly Decision[] {
  const from = Math.min(timeline, decision.base.number);
  const found = [...(decision.earlier ?? []), decision].filter(({ base }) => base.number === from);
  return found.length === 0 ? [decision] : found;
}

/** Returns what a group loses, by its own `gaps` and by the failovers that `decision` replaces. */
export function weighEarlier(decision: Decision, remains: Remains): Loss {
  const { newest, voters, tails, gaps } = remains;
  const { base, earlier } = decision;
  const lose = (why: string, end: LogEnd, lacksStandby: boolean): Loss => ({
    why,
    end,
    needsConsent: true,
    lacksStandby,
  });
  const since = newest.chosen.members.timeline ?? 0;
  const outcomes = earlier === undefined ? (newest.isProvisional ? null : []) : findOutcomes(earlier, base, since);
  const plans = outcomes?.flatMap(({ groups }) => groups.find(({ group }) => group === newest.group) ?? []) ?? [];
  if (outcomes === null || plans.length < outcomes.length) {
    // The undecided votes may lie above the end that the last failover has chosen.
    return lose(UNFINISHED, findLogEnd(tails.map((tail) => ({ ...tail, runs: [] }))), true);
  }

  const countVoters = (disks: readonly NodeDisk[]): number =>
    disks.filter((disk) => voters.some((voter) => isSameDisk(voter, disk))).length;
  const abandoned = (earlier ?? []).filter(({ number }) => number > base.number);
  const { end: lastEnd = null, lacksStandby = false } = plans[0] ?? {};
  const end = findLogEnd(tails, lastEnd);
  if (
    [decision, ...abandoned].some(({ isRetry }) => isRetry) ||
    abandoned.some(({ participants }) => countVoters(participants) === 0) ||
    plans.some((plan) => 2 * countVoters(plan.voters) < plan.voters.length)
  )
    return lose(UNFINISHED, end, true);

  // If the base has cut the log, it has dealt with the gaps of the old members.
  const gap = gaps.find(({ members }) => lastEnd === null || (members.timeline ?? 0) > since);
  if (gap !== undefined) return lose(gap.why, end, lacksStandby);
  const keptEnd = lastEnd === null ? null : keepLogEnd(tails, lastEnd);
  if (lastEnd !== null && keptEnd === null) return lose(LOST_AGAIN, end, lacksStandby);
  const why = outcomes.some(({ isLossy }) => isLossy) ? LOST_BEFORE : "";
  return { why, end: keptEnd, needsConsent: false, lacksStandby };
}

/**
 * Returns the revision up to which `replicas` have all writes of their group. The first batch of an earlier failover has
 * raised the revision beyond the writes that it lost, so a replica counts only if it has not passed the end of the old log.
 */
export function findSurvivingRevision({ earlier = [] }: Decision, replicas: readonly GroupHoldings[]): number {
  const plans = earlier.flatMap(({ outcome }) => outcome?.groups ?? []);
  const hasNoGap = ({ group, tail }: GroupHoldings): boolean =>
    plans.every((plan) => plan.group !== group || plan.end === null || tail.chosenTo <= plan.end.slot);
  return Math.max(0, ...replicas.filter(hasNoGap).map(({ revision }) => revision));
}

/** Returns the outcomes of `timeline` and its bases above `since`, newest first; null if one is not known. */
function findOutcomes(earlier: readonly EarlierFailover[], timeline: TimelineId, since: number): Outcome[] | null {
  if (timeline.number <= since) return [];
  const found = earlier.find((each) => isSameTimeline(each, timeline));
  if (found === undefined || found.outcome === null) return null;
  const older = findOutcomes(earlier, found.base, since);
  return older === null ? null : [found.outcome, ...older];
}
