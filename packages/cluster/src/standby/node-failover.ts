/**
 * Takes this node through a failover that has been decided (standby rules 7 to 9, and 19).
 *
 * 1. Detach: the node stores the decision in its identity, which pauses its replicas.
 * 2. Report: once their state is durable, it stores what they have.
 * 3. Collect: it sends the decision to all participants, until each answers with its report.
 * 4. Judge: the reports give each group's voters and losses. A loss waits for an operator's consent.
 * 5. Claim: if the failover replaces another one, the node makes it the arbiter's timeline.
 * 6. Open: it stores the verdicts, and its replicas elect leaders.
 *
 * A restart continues after the last stored step. A later decision can arrive at any `await`, and begins at step 1.
 *
 * Invariants:
 * - The timeline's number never falls, and the node enters at most one timeline per number.
 * - A stored report never changes, so all participants reach the same verdicts.
 * - The node opens a timeline only after it has reported in it, and an open timeline never changes.
 * - Every group has a voter, and every voter is a participant.
 */
import { nameNodes, QuorateError } from "@quorate/base";
import { isSameDisk } from "@quorate/catalog";
import { isSameTimeline, type Timeline } from "@quorate/log";
import { must } from "@quorate/paxos";
import { type Duty, IDLE } from "../runtime/duty.ts";
import { claimTimeline } from "./claim.ts";
import { refusal, silenceOf, type StandbyContext } from "./context.ts";
import { type GroupVerdict, judge, mayOpen } from "./judge.ts";
import {
  type Decision,
  decisionCodec,
  type Detached,
  detachedCodec,
  type NodeHoldings,
  STANDBY_TOPICS,
  type Survey,
  type TimelineId,
  timelineOf,
} from "./messages.ts";
import { findOldMembers } from "./prove-failover.ts";

const DUTY = "failover";
const BACKOFF = { firstMs: 20, mostMs: 500 };
/** For this long after it could not store a step, a node counts as missing, so that the others go on without it. */
const UNFIT_MS = 2_000;

export class NodeFailover {
  /** Continues the failover, if there is one, until its timeline is open. */
  readonly duty: Duty;
  readonly #context: StandbyContext;
  /** Changes of the timeline run one after the other. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #decoded: { readonly notes: string; readonly detached: Detached | null } = { notes: "", detached: null };
  #failure: { readonly error: QuorateError; readonly atMs: number } | null = null;
  /** Those by which this process has opened a timeline. A participant may have died since. */
  #verdicts: { readonly timeline: TimelineId; readonly verdicts: readonly GroupVerdict[] } | null = null;

  constructor(context: StandbyContext) {
    this.#context = context;
    this.duty = context.duty(DUTY, { round: () => this.#round(), backoff: BACKOFF });
  }

  /** Why the failover does not continue; empty if there is none. */
  get problem(): string {
    return this.duty.problem === "" ? "" : `the failover waits, because ${this.duty.problem}`;
  }

  get timeline(): Timeline {
    return this.#context.host.timelines!.current;
  }

  /** The last failover, if this node took part in it. */
  get detached(): Detached | null {
    const { notes } = this.timeline;
    if (notes !== this.#decoded.notes)
      this.#decoded = { notes, detached: notes === "" ? null : detachedCodec.decode(Uint8Array.fromHex(notes)) };
    return this.#decoded.detached;
  }

  async survey(): Promise<Survey> {
    const { node, clock } = this.#context;
    if (this.#failure !== null && clock.nowMs() - this.#failure.atMs < UNFIT_MS)
      throw new QuorateError("NO_REPLICA", `node ${node} cannot take part: ${this.#failure.error.message}`, {
        outcome: "not-applied",
      });
    const { holdings } = await this.#readHoldings();
    const { timeline, detached } = this;
    const { number, id, isOpen, takeover } = timeline;
    const survey = { timeline: { number, id }, pausedFor: isOpen ? null : detached!.decision, holdings };
    if (takeover === null || detached === null) return { ...survey, opened: null };
    const groups = takeover.groups.map((plan) => ({ ...plan, lacksStandby: plan.lacksStandby === true }));
    return { ...survey, opened: { decision: detached.decision, outcome: { isLossy: takeover.start.isLossy, groups } } };
  }

  /** Takes part in a failover, unless this node has promised itself to another one. */
  async detach(decision: Decision): Promise<Detached> {
    await this.#change((timeline, detached) => {
      if (isSameTimeline(timeline, timelineOf(decision)) && detached !== null) {
        const isNews = decision.acceptsLoss && !detached.decision.acceptsLoss && !timeline.isOpen;
        return isNews ? withNotes(timeline, { ...detached, decision }) : null;
      }
      const { node, incarnation } = this.#context.host.status();
      if (!decision.participants.some((each) => isSameDisk(each, { node, incarnation })))
        throw refusal(`node ${node} is no participant of this failover`);
      if (!canContinue({ timeline, pausedFor: timeline.isOpen ? null : detached!.decision }, decision, node))
        throw refusal(`node ${node} is in timeline ${timeline.number} of another failover`);
      this.#context.warn("failover-begun", `a failover to site ${decision.site} begins timeline ${decision.number}`);
      return withNotes(
        { ...timelineOf(decision), isOpen: false, takeover: null, notes: "" },
        { decision, holdings: null },
      );
    });
    // Participants call this in each of their rounds, so a wake would end all pauses.
    this.duty.start();
    return this.detached!;
  }

  /** Passes `decision` on to all participants. Returns the verdicts, or the reason why one has not reported. */
  async collect(decision: Decision): Promise<readonly GroupVerdict[] | string> {
    const { node: self, ask } = this.#context;
    if (this.#verdicts !== null && isSameTimeline(this.#verdicts.timeline, timelineOf(decision)))
      return this.#verdicts.verdicts;
    const answers = await Promise.allSettled(
      decision.participants.map(async ({ node }) =>
        node === self
          ? this.detach(decision)
          : detachedCodec.decode(await ask(node, STANDBY_TOPICS.detach, decisionCodec.encode(decision))),
      ),
    );
    const [failure] = answers.flatMap((answer) => (answer.status === "rejected" ? [this.#explain(answer.reason)] : []));
    if (failure !== undefined) return failure;
    const all = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
    const accepting = all.find((each) => each.decision.acceptsLoss);
    if (accepting !== undefined) await this.detach(accepting.decision);
    const late = decision.participants.filter((_, index) => all[index]!.holdings === null).map(({ node }) => node);
    if (late.length > 0) return `the replicas of ${nameNodes(late)} have not come to rest`;
    return judge(
      decision,
      all.map(({ holdings }) => holdings!),
    );
  }

  #explain(error: unknown): string {
    return this.#context.bugs.triage(DUTY, error).message;
  }

  async #round(): Promise<number> {
    if (this.timeline.isOpen) return IDLE;
    const obstacle = await this.#takeStep();
    if (obstacle !== "") throw refusal(obstacle);
    return 0;
  }

  /** Returns why the next step is not possible yet; empty if it has taken one. */
  async #takeStep(): Promise<string> {
    const { decision, holdings } = this.detached!;
    const isCurrent = (timeline: Timeline): boolean =>
      isSameTimeline(timeline, timelineOf(decision)) && !timeline.isOpen;
    if (holdings === null) {
      const read = await this.#readHoldings();
      if (!read.isSettled) return "its replicas have not come to rest";
      // The report must be durable: after a restart, the others may have judged by it.
      await this.#change((timeline, detached) => {
        if (!isCurrent(timeline)) return null;
        must(detached!.holdings === null, "a stored report never changes");
        return withNotes(timeline, { ...detached!, holdings: read.holdings });
      });
      return "";
    }
    const verdicts = await this.collect(decision);
    if (typeof verdicts === "string") return verdicts;
    // The next failover may have replaced this one meanwhile, and accept a loss.
    if (!isCurrent(this.timeline)) return "";
    const isLossy = verdicts.some(({ why }) => why !== "");
    if (!mayOpen(verdicts, this.detached!.decision.acceptsLoss))
      return `writes may be lost. To continue, run: quorate site failover ${decision.site} --accept-loss`;
    must(
      verdicts.every(({ voters }) => voters.length > 0),
      "every group has a voter after a failover",
    );
    must(
      verdicts.every(({ voters }) =>
        voters.every((voter) => decision.participants.some((each) => isSameDisk(each, voter))),
      ),
      "only participants are voters after a failover",
    );
    const obstacle = decision.earlier === undefined ? "" : await claimTimeline(this.#context, decision);
    if (obstacle !== "") return obstacle;
    const start = { revision: decision.revision, isLossy, lockPauseMs: decision.lockPauseMs };
    const groups = verdicts.map(({ group, voters, end, lacksStandby, emptyAt }) => ({
      group,
      voters,
      end,
      lacksStandby,
      ...(emptyAt === undefined ? {} : { emptyAt }),
    }));
    // The replicas still pause, so these are the versions of the base. The new voters may raise them at once.
    const oldMembers = findOldMembers(verdicts, this.#context.main.state().versions);
    const takeover = {
      start,
      groups,
      participants: decision.participants,
      ...(oldMembers === null ? {} : { oldMembers }),
    };
    await this.#change((timeline) => (isCurrent(timeline) ? { ...timeline, isOpen: true, takeover } : null));
    this.#verdicts = { timeline: timelineOf(decision), verdicts };
    return "";
  }

  /** @throws QuorateError `NO_REPLICA` if a replica is damaged, or does not run. */
  async #readHoldings(): Promise<{ readonly holdings: NodeHoldings; readonly isSettled: boolean }> {
    const { host, readCatalog } = this.#context;
    const catalog = await readCatalog();
    const { node, incarnation } = host.status();
    const replicas = host.timelines!.describeReplicas();
    if (typeof replicas === "string")
      throw new QuorateError("NO_REPLICA", `node ${node} cannot take part: ${replicas}`, { outcome: "not-applied" });
    const { number: base } = this.timeline.isOpen ? this.timeline : this.detached!.decision.base;
    const groups = replicas.map(({ group, chosen, undecided, tail, revision }) => {
      const isProvisional = (chosen.members.timeline ?? 0) < base;
      return {
        group,
        chosen,
        undecided,
        tail,
        revision,
        isProvisional,
        silentMs: silenceOf(this.#context, chosen.members.voters),
      };
    });
    const left = host.timelines!.describeLeft();
    const holdings = { node, incarnation, groupCount: catalog.groups.length + 1, groups, left };
    return { holdings, isSettled: replicas.every(({ isSettled }) => isSettled) };
  }

  /** Stores the timeline that `change` returns, unless that is null. */
  #change(change: (timeline: Timeline, detached: Detached | null) => Timeline | null): Promise<void> {
    const changed = this.#lastChange.then(() => {
      const next = change(this.timeline, this.detached);
      if (next === null) return undefined;
      const isUnfinished = isSameTimeline(next, this.timeline) && !this.timeline.isOpen;
      must(isUnfinished || next.number > this.timeline.number, "a node neither changes an open timeline nor goes back");
      must(isUnfinished || !next.isOpen, "a node detaches before it opens a timeline");
      must(!next.isOpen || this.detached!.holdings !== null, "a node reports before it opens a timeline");
      return new Promise<void>((resolve, reject) =>
        this.#context.host.timelines!.enter(next, (error) => {
          this.#failure = error === null ? null : { error, atMs: this.#context.clock.nowMs() };
          return error === null ? resolve() : reject(error);
        }),
      );
    });
    // The caller gets the error.
    this.#lastChange = changed.catch(() => undefined);
    return changed;
  }
}

/**
 * Whether a node can enter the timeline of `decision`. It takes part in one failover for each number.
 * And its logs must be those of the base: a node that an opened failover has left out has others.
 */
export function canContinue(
  { timeline, pausedFor }: Pick<Survey, "timeline" | "pausedFor">,
  { number, base, earlier }: Decision,
  node: number,
): boolean {
  if (timeline.number >= number) return false;
  if (isSameTimeline(timeline, base)) return true;
  if (pausedFor === null) return false;
  if (earlier === undefined) return isSameTimeline(pausedFor.base, base);
  // A participant of the base has its logs, even if it has left for another failover before it could open it.
  const tookPart = earlier.some(
    (each) => isSameTimeline(each, base) && each.participants.some((disk) => disk.node === node),
  );
  const hasLogs = isSameTimeline(pausedFor.base, base) || (tookPart && pausedFor.base.number < base.number);
  return hasLogs && earlier.some((each) => isSameTimeline(each, timeline));
}

function withNotes(timeline: Timeline, detached: Detached): Timeline {
  return { ...timeline, notes: detachedCodec.encode(detached).toHex() };
}
