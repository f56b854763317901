/**
 * Decides on a failover to this node's site, for an operator or automatically (standby rules 6, 15 and 16).
 *
 * 1. Survey the site: the timeline of each node, and what its replicas have. The newest logs are the base.
 * 2. Read the arbiter's record, which has the marks and shows a failover of the other site.
 * 3. Continue an unfinished failover if it can still open. Otherwise draft a decision, which lists the unfinished ones.
 * 4. Judge the draft by the surveys. A dry run, or a loss without consent, ends here and has changed nothing.
 * 5. Store a first failover at the arbiter by compare-and-set; a conflict repeats steps 3 and 4. A replacement is
 *    recorded later, by its claim.
 * 6. Hand the decision to `NodeFailover`. It judges again by durable reports, because surveys can be stale.
 *
 * Invariants:
 * - The participants are a majority of the site, and include this node. So any two decisions of a site share a node.
 * - A new number is above the base, the arbiter's timeline and each listed failover.
 * - Only a decision that the arbiter stores has marks, because only that write keeps them from changing.
 */
import { nameNodes, QuorateError } from "@quorate/base";
import { addressesOfArbiter, type CatalogState, isSameDisk, PARTICIPANTS_MAX } from "@quorate/catalog";
import { pause } from "@quorate/client";
import { isSameTimeline } from "@quorate/log";
import { must } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { NO_CONTENT } from "@quorate/placement";
import { explainOvertaken, judgeClaim } from "./claim.ts";
import { refusal, type StandbyContext } from "./context.ts";
import { findOldestTimeline, listEarlier } from "./earlier-failovers.ts";
import { type GroupVerdict, judge, limitParticipants, mayOpen } from "./judge.ts";
import {
  type ArbiterRecord,
  type Decision,
  type FailoverRequest,
  type FailoverResult,
  STANDBY_TOPICS,
  type Survey,
  surveyCodec,
  type TimelineId,
  timelineOf,
} from "./messages.ts";
import { canContinue, type NodeFailover } from "./node-failover.ts";

/** How long a request waits for the reports of the participants. The failover continues afterwards. */
const OPEN_MS_MAX = 8_000;
const POLL_MS = 20;
/** A later clock is wrong, and would use up the revisions. */
const WALL_MS_MAX = Date.UTC(2100, 0, 1);

/** The nodes of a site, as they have answered. */
interface SiteSurvey {
  readonly site: string;
  readonly catalog: CatalogState;
  readonly size: number;
  /** Ascending by node. */
  readonly surveys: readonly Survey[];
  /** Why the other nodes have not answered. */
  readonly failures: readonly string[];
  /** The newest timeline whose logs one of them has. */
  readonly base: TimelineId;
}

/** A decision, and what it would lose. */
interface Proposal {
  readonly decision: Decision;
  readonly verdicts: readonly GroupVerdict[];
  /** False if it continues an earlier decision. */
  readonly isNew: boolean;
}

/**
 * Decides on a failover to the site of this node (standby rule 6), and waits until it is open.
 *
 * @throws QuorateError `BAD_OPTION` if the failover is refused, which has changed nothing, and `DEADLINE`
 * if it was decided but is not open yet.
 */
export async function failOverHere(
  context: StandbyContext,
  failover: NodeFailover,
  request: FailoverRequest,
): Promise<FailoverResult> {
  const site = await surveySite(context, failover);
  const { timeline: present, detached: own } = failover;
  const isDone =
    present.number > (request.after ?? Infinity) && own !== null && findUnfinished(site, null) === undefined;
  const proposal = isDone ? { decision: own.decision, verdicts: [] } : await decide(context, site, request);
  let { decision } = proposal;
  if (!mayBegin(proposal.verdicts, request)) return resultOf(decision, proposal.verdicts, false);
  for (const endMs = context.clock.nowMs() + OPEN_MS_MAX; ; await pause(context.clock, POLL_MS)) {
    const final = await failover.collect(decision);
    const { timeline, detached } = failover;
    if (typeof final !== "string" && isSameTimeline(timeline, timelineOf(decision))) {
      const isStopped = !mayOpen(final, detached!.decision.acceptsLoss);
      if (timeline.isOpen || isStopped) return resultOf(decision, final, timeline.isOpen);
    }
    // A participant may have replaced the decision.
    if (timeline.number > decision.number && detached !== null) decision = detached.decision;
    if (context.clock.nowMs() < endMs && !context.signal.aborted) continue;
    const why = typeof final === "string" ? final : failover.problem;
    throw new QuorateError("DEADLINE", `the failover has begun, but is not open yet: ${why}. Run the command again`, {
      outcome: "unknown",
    });
  }
}

/**
 * Replaces an unfinished failover if it lacks a participant (standby rule 15).
 *
 * @throws QuorateError `BAD_OPTION` if too few nodes are left, or if an operator must accept a loss.
 */
export async function replaceFailover(
  context: StandbyContext,
  failover: NodeFailover,
  lockPauseMs: number | null,
): Promise<void> {
  const site = await surveySite(context, failover);
  const { base } = failover.detached!.decision;
  // The fence does not stop a node that pauses in a timeline with a higher number.
  const winner = site.surveys.find(
    ({ timeline, opened }) =>
      timeline.number > base.number &&
      opened?.decision.participants.every(({ node }) => node !== context.node) === true,
  );
  if (winner !== undefined && !failover.timeline.isOpen)
    return context.host.timelines!.yieldTo(winner.timeline.number, winner.holdings.node);
  if (findUnfinished(site, null) === undefined) return;
  const request = { acceptsLoss: false, isForced: false, isDryRun: false, lockPauseMs };
  const { decision, verdicts, isNew } = await decide(context, site, request);
  if (!isNew) return;
  if (decision.isRetry && decision.earlier !== undefined) throw refusal(explainOvertaken(site.site));
  const loss = verdicts.find(({ needsConsent }) => needsConsent);
  if (loss !== undefined)
    throw refusal(
      `the failover has lost a node, without which group ${loss.group} may lose writes: ${loss.why}. ` +
        `Start that node. If it is gone for good, run: quorate site failover ${site.site} --accept-loss`,
    );
  await failover.detach(decision);
}

function mayBegin(verdicts: readonly GroupVerdict[], { isDryRun, acceptsLoss }: FailoverRequest): boolean {
  return !isDryRun && mayOpen(verdicts, acceptsLoss);
}

/** Stores a new decision at the arbiter, if it may begin and has no `earlier` ones. */
async function decide(context: StandbyContext, site: SiteSurvey, request: FailoverRequest): Promise<Proposal> {
  const unfinished = findUnfinished(site, null);
  // The members of a new timeline have no standby yet.
  const { standby = unfinished && site.catalog.standby } = context.main.state().membership.members;
  const arbiter = addressesOfArbiter(standby?.arbiter ?? "");
  let proposal: Proposal | undefined;
  // The dry run comes first, because the change at the arbiter keeps the primary from falling back.
  const change = (record: ArbiterRecord | null): ArbiterRecord | null => {
    proposal = propose(context, site, request, record === null ? "" : context.arbiter(arbiter).nameOf(record), record);
    const { decision, verdicts, isNew } = proposal;
    if (isNew) checkDecision(decision, context.node, site, record);
    if (record === null || !isNew || decision.earlier !== undefined || !mayBegin(verdicts, request)) return null;
    return { ...record, timeline: timelineOf(decision), decision, marks: [] };
  };
  const wasForced = unfinished && [unfinished, ...(unfinished.earlier ?? [])].every((each) => each.arbiter === "");
  const replaces = unfinished !== undefined;
  if (arbiter === "" || !(await isAnswering(context, arbiter, request.isForced || wasForced === true, replaces)))
    change(null);
  else await context.arbiter(arbiter).update(change);
  return proposal!;
}

function checkDecision(decision: Decision, self: number, { size }: SiteSurvey, record: ArbiterRecord | null): void {
  const { number, base, participants, earlier, marks } = decision;
  const hasSelf = participants.some(({ node }) => node === self);
  must(hasSelf && 2 * participants.length > size, "a majority of the site takes part, with the node that decides");
  const known = [base, record?.timeline ?? base, ...(earlier ?? [])];
  must(
    known.every((timeline) => timeline.number < number),
    "a failover has a higher number than all that it knows",
  );
  must(marks.length === 0 || (record !== null && earlier === undefined), "only a stored decision has marks");
}

async function isAnswering(
  context: StandbyContext,
  arbiter: string,
  isForced: boolean,
  replaces: boolean,
): Promise<boolean> {
  try {
    await context.arbiter(arbiter).read();
    return true;
  } catch (error) {
    const { message } = context.bugs.triage("failover", error);
    if (isForced) return false;
    if (replaces)
      throw refusal(
        `the arbiter ${arbiter} does not answer, so the other site may have taken over meanwhile: ${message}. ` +
          `Bring the arbiter back. Only if that is impossible and the other site is certainly down, run site failover with --force`,
      );
    throw refusal(
      `the arbiter ${arbiter} does not answer, so nothing keeps the primary from continuing alone: ${message}. ` +
        `Bring the arbiter back, and run the command again. Only if that is impossible and the primary is certainly down, use --force --accept-loss`,
    );
  }
}

async function surveySite(context: StandbyContext, failover: NodeFailover): Promise<SiteSurvey> {
  const catalog = await context.readCatalog();
  const present = catalog.nodes.filter(({ state }) => state !== "removed").sort((one, other) => one.node - other.node);
  const site = present.find(({ node }) => node === context.node)?.site;
  if (site === undefined || (site !== catalog.standby?.standby && site !== catalog.standby?.primary))
    throw refusal(`node ${context.node} is in no standby site`);
  const nodes = present.filter((node) => node.site === site);
  const answers = await Promise.allSettled(
    nodes.map(async (disk) => {
      if (disk.node === context.node) return failover.survey();
      const survey = surveyCodec.decode(await context.ask(disk.node, STANDBY_TOPICS.survey, NO_CONTENT));
      if (!isSameDisk(survey.holdings, disk)) throw refusal(`node ${disk.node} has another disk`);
      return survey;
    }),
  );
  const surveys = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  const failures = answers.flatMap((answer) =>
    answer.status === "rejected" ? [context.bugs.triage("failover", answer.reason).message] : [],
  );
  const base = surveys
    .map(({ timeline, pausedFor }) => pausedFor?.base ?? timeline)
    .reduce((newest, other) => (other.number > newest.number ? other : newest), { number: 0, id: 0 });
  return { site, catalog, size: nodes.length, surveys, failures, base };
}

/** Returns the newest failover that has not opened, or that has a group without its new members. */
function findUnfinished({ surveys, base }: SiteSurvey, recorded: Decision | null): Decision | undefined {
  const isBaseFinished = findOldestTimeline(surveys) >= base.number;
  return [recorded, ...surveys.map(({ pausedFor, opened }) => (isBaseFinished ? null : opened?.decision) ?? pausedFor)]
    .filter((decision) => decision !== null)
    .filter((decision) => decision.number > base.number || isSameTimeline(timelineOf(decision), base))
    .sort((one, other) => other.number - one.number)[0];
}

/** @param record - what `arbiter` has; null if none is used. */
function propose(
  context: StandbyContext,
  siteSurvey: SiteSurvey,
  request: FailoverRequest,
  arbiter: string,
  record: ArbiterRecord | null,
): Proposal {
  const { site, catalog, size, surveys, failures, base } = siteSurvey;
  const recorded = record !== null && record.timeline.number > base.number ? record.decision : null;
  const unfinished = findUnfinished(siteSurvey, recorded);
  const isViable = unfinished !== undefined && !isBlocked(unfinished, base, record, request);
  const continued = isViable ? continueDecision(context, unfinished, siteSurvey, request) : null;
  if (continued !== null) return continued;
  const earlier =
    unfinished !== undefined ? listEarlier(surveys, recorded?.site === site ? recorded : null, base) : undefined;
  const isExplained = (timeline: TimelineId): boolean =>
    [base, ...(earlier ?? [])].some((each) => isSameTimeline(each, timeline));
  const isOtherTimeline = record !== null && record.timeline.number >= base.number && !isExplained(record.timeline);
  // The catalog of a restored cluster names a timeline that its nodes do not know.
  const usedNumbers = [record?.timeline, catalog.timeline, ...surveys.map(({ timeline }) => timeline)];
  const wallMs = context.clock.wallMs();
  const draft: Decision = {
    number: 1 + Math.max(...usedNumbers.map((timeline) => timeline?.number ?? 0)),
    base,
    site,
    participants: [],
    arbiter,
    marks: record !== null && isSameTimeline(record.timeline, base) ? record.marks : [],
    isConfirmed: request.isForced,
    isRetry: isOtherTimeline,
    lockPauseMs: request.lockPauseMs,
    acceptsLoss: request.acceptsLoss,
    revision: wallMs > 0 && wallMs < WALL_MS_MAX ? Math.floor(wallMs) * 1_000 : 0,
    // It is not stored at the arbiter, so only the earlier decisions can rely on that.
    ...(earlier === undefined ? {} : { earlier, arbiter: "", marks: [] }),
  };
  const able = surveys.filter((each) => canContinue(each, draft, each.holdings.node)).map(({ holdings }) => holdings);
  const nodes = limitParticipants(draft, able, context.node);
  if (2 * nodes.length <= size || nodes.every(({ node }) => node !== context.node)) {
    throw refusal(
      `a failover needs a majority of the ${size} nodes of site ${site}, at most ${PARTICIPANTS_MAX}, and among them the node that is asked. ` +
        `${nodes.length === 0 ? "No node" : `Only ${nameNodes(nodes.map(({ node }) => node))}`} can take part. ${failures.join(". ")}`,
    );
  }
  const decision = { ...draft, participants: nodes.map(({ node, incarnation }) => ({ node, incarnation })) };
  const verdicts = judge(decision, nodes);
  if (unfinished === undefined && !isOtherTimeline) refuseNeedless(context, siteSurvey, request, verdicts);
  return { decision, verdicts, isNew: true };
}

/** Whether `decision` cannot claim its timeline, but a new one could (standby rule 19). */
function isBlocked(
  decision: Decision,
  base: TimelineId,
  record: ArbiterRecord | null,
  { isForced }: FailoverRequest,
): boolean {
  if (decision.earlier === undefined || decision.number === base.number) return false;
  const verdict = judgeClaim(decision, record);
  return verdict === "overtaken" || (verdict === "unknown" && isForced);
}

/** Returns null if a participant of `decision` is missing, or has entered another timeline. */
function continueDecision(
  { node }: StandbyContext,
  decision: Decision,
  { surveys, base }: SiteSurvey,
  { acceptsLoss }: FailoverRequest,
): Proposal | null {
  const present = surveys
    .filter(({ holdings }) => decision.participants.some((each) => isSameDisk(each, holdings)))
    .filter(
      (each) => isSameTimeline(each.timeline, timelineOf(decision)) || canContinue(each, decision, each.holdings.node),
    );
  if (present.length < decision.participants.length) return null;
  if (decision.participants.every((each) => each.node !== node))
    throw refusal(
      `${nameNodes(decision.participants.map((each) => each.node))} have begun a failover without node ${node}`,
    );
  const holdings = present.map((each) => each.holdings);
  // One that has opened has been judged.
  const verdicts = decision.number === base.number ? [] : judge(decision, holdings);
  return { decision: { ...decision, acceptsLoss: decision.acceptsLoss || acceptsLoss }, verdicts, isNew: false };
}

function refuseNeedless(
  { host }: StandbyContext,
  { site, catalog }: SiteSurvey,
  { isForced, isDryRun }: FailoverRequest,
  verdicts: readonly GroupVerdict[],
): void {
  const isInSite = ({ node }: { readonly node: number }): boolean =>
    catalog.nodes.some((each) => each.node === node && each.site === site && each.state !== "removed");
  if (verdicts.every(({ members }) => members?.voters.every(isInSite) === true))
    throw refusal(`site ${site} is the primary already`);
  const leaders = host.leaders();
  if (!isForced && !isDryRun && leaders.has(MAIN_GROUP) && verdicts.every(({ group }) => leaders.has(group)))
    throw refusal(
      `all groups have a leader, so the primary works. Run: quorate site switchover ${site}. Or use --force`,
    );
}

function resultOf(
  { number, participants }: Decision,
  verdicts: readonly GroupVerdict[],
  isOpen: boolean,
): FailoverResult {
  const losses = verdicts
    .filter(({ why }) => why !== "")
    .map(({ group, why, revision, silentMs }) => ({ group, why, revision, silentMs }));
  return { timeline: number, participants: participants.map(({ node }) => node), isOpen, losses };
}
