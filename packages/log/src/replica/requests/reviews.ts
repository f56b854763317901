/**
 * Has the commands of each batch reviewed before the leader proposes it (rule 76).
 *
 * 1. The leader's own schemas run. Unless a member has another release, that ends the review.
 * 2. The leader asks all members whose opinion could change a verdict, and the batch waits for the first answer of each release.
 * 3. It waits for no member that is down, and only briefly for a silent one, unless it needs an old member's vote anyway.
 *
 * Invariants:
 * - One review is open at a time, so commands keep their order.
 * - An opinion counts only for the question that it answers.
 */
import { type Review, SESSION_MACHINE, type SupportedMachine } from "@quorate/machine";
import type { Ballot, Member, Sender } from "@quorate/paxos";
import type { ReviewMessage } from "../../transport/review-messages.ts";
import type { Applier } from "../apply/applier.ts";
import { supports } from "../apply/common-versions.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { BatchReviews } from "./batcher.ts";
import { listCommands, type Pending } from "./pending-run.ts";
import { isLiving, voterQuorumOf } from "./shortage-quorum.ts";

/** How often a waiting review checks whether its members are still alive. */
const POLL_MS = 50;
const ASK_AGAIN_MS = 400;
/** All commands of the group wait with the batch, also the renewals of locks. */
const PATIENCE_MS = 1_000;
/** The leader also does without the members that have kept `SLOW_REVIEWS_MAX` batches in a row waiting this long. */
const SLOW_MS = 200;
const SLOW_REVIEWS_MAX = 3;
/** How long the leader does without a member that was alive, but has not answered in time. */
const IGNORED_MS = 10_000;

interface OpenReview {
  readonly review: Review;
  readonly requests: readonly Pending[];
  readonly ballot: Ballot;
  readonly number: number;
  readonly sinceMs: number;
  readonly answered: number[];
  askAtMs: number;
  isSlow: boolean;
}

export class Reviews implements BatchReviews {
  dueMs: number = -Infinity;
  readonly #context: ReplicaContext;
  readonly #view: EngineView;
  readonly #applier: Applier;
  /** An operator has named a review that never ends. Its command must get into the log, where it can be skipped (rule 28). */
  readonly #isSuspended: boolean;
  readonly #ignoredUntilMs = new Map<number, number>();
  #open: OpenReview | null = null;
  #count = 0;
  /** How many of the last reviews have waited for `SLOW_MS`. */
  #slowCount = 0;
  #spentMs = 0;

  constructor(context: ReplicaContext, view: EngineView, applier: Applier) {
    this.#context = context;
    this.#view = view;
    this.#applier = applier;
    this.#isSuspended = context.skippedSteps.some(({ index }) => index === 0);
  }

  get requestsMax(): number {
    return this.#open?.requests.length ?? Infinity;
  }

  review(
    requests: readonly Pending[],
    ballot: Ballot,
    stampMs: number,
    dateMs: number | undefined,
    nowMs: number,
  ): Review | "waiting" | null {
    if (this.#open?.ballot !== ballot || !areSame(this.#open.requests, requests)) {
      this.end();
      const { reviewer = null } = this.#applier.composite;
      if (reviewer === null || this.#isSuspended) return null;
      const beganMs = this.#context.clock.nowMs();
      const review = reviewer.review(listCommands(requests), stampMs, dateMs);
      if (review === null) return null;
      const sinceMs = this.#context.clock.nowMs();
      this.#spentMs += sinceMs - beganMs;
      this.#open = {
        review,
        requests,
        ballot,
        number: ++this.#count,
        sinceMs,
        answered: [],
        askAtMs: nowMs,
        isSlow: false,
      };
    }
    const isWaiting = this.#ask(this.#open, nowMs);
    this.dueMs = isWaiting ? nowMs + POLL_MS : -Infinity;
    return isWaiting ? "waiting" : this.#open.review;
  }

  end(): void {
    if (this.#open !== null && this.#open.answered.length > 0)
      this.#slowCount = this.#open.isSlow ? this.#slowCount + 1 : 0;
    this.#open = null;
    this.dueMs = -Infinity;
  }

  /** Returns the time that schemas have taken since the last call. The leader's steps save it, but a replay would not. */
  takeSpentMs(): number {
    const spentMs = this.#spentMs;
    this.#spentMs = 0;
    return spentMs;
  }

  receive(from: Sender, message: ReviewMessage): void {
    const { ballot, number } = message;
    if (message.kind === "opinion-wanted") {
      const { logTimeMs, dateMs } = message;
      const opinion = this.#applier.composite.reviewer?.giveOpinion(message.commands, { logTimeMs, dateMs });
      const { send, sender } = this.#context;
      if (opinion !== undefined) send(sender(), [from.node], { kind: "opinion", ballot, number, ...opinion });
    } else if (this.#open?.ballot === ballot && this.#open.number === number) {
      this.#open.review.add(message);
      this.#open.answered.push(from.node);
      this.dueMs = -Infinity;
    }
  }

  /** Asks for the opinions that `open` lacks. Returns whether its batch must wait for one. */
  #ask(open: OpenReview, nowMs: number): boolean {
    const { review, ballot, number } = open;
    const older = this.#findMembers(open, (release) => review.needsOlder(release));
    const newer = this.#findMembers(open, (release) => review.needsNewer(release));
    if (older.length === 0 && newer.length === 0) return false;
    const living = [...new Set([...older, ...newer])].filter((member) => isLiving(this.#context, member));
    const awaited = living.filter(({ node }) => nowMs >= (this.#ignoredUntilMs.get(node) ?? -Infinity));
    open.isSlow = nowMs - open.sinceMs >= SLOW_MS;
    const isPatient = this.#slowCount < SLOW_REVIEWS_MAX ? nowMs - open.sinceMs < PATIENCE_MS : !open.isSlow;
    if (!(isPatient && awaited.length > 0) && !this.#needsVoteOf(older)) {
      for (const { node } of awaited) this.#ignoredUntilMs.set(node, nowMs + IGNORED_MS);
      return false;
    }
    if (nowMs >= open.askAtMs && living.length > 0) {
      open.askAtMs = nowMs + ASK_AGAIN_MS;
      const commands = review.commands.map(({ machine, command }) => ({ machine, command }));
      const to = living.map(({ node }) => node);
      this.#context.send(this.#context.sender(), to, {
        kind: "opinion-wanted",
        ballot,
        number,
        ...review.time,
        commands,
      });
    }
    return true;
  }

  #findMembers({ answered }: OpenReview, isNeeded: (release: readonly SupportedMachine[]) => boolean): Member[] {
    const { voters, nonVoters } = this.#view.membership.members;
    const { node: self, directory } = this.#context;
    return voters.concat(nonVoters).filter(({ node, incarnation }) => {
      const release = node === self ? undefined : directory.announcementOf(node, incarnation)?.machines;
      if (release === undefined || !isNeeded(release) || answered.includes(node)) return false;
      // After a forced upgrade, a member may run a release of Quorate that does not know the question.
      return supports(release, [SESSION_MACHINE, this.#applier.composite.versions.get(SESSION_MACHINE)!]);
    });
  }

  #needsVoteOf(older: readonly Member[]): boolean {
    if (older.length === 0) return false;
    const quorum = voterQuorumOf(this.#view.membership.members);
    const isOlder = ({ node }: Member): boolean => older.some((member) => member.node === node);
    return !quorum.isMetBy(quorum.members.filter((voter) => !isOlder(voter) && isLiving(this.#context, voter)));
  }
}

function areSame(some: readonly Pending[], others: readonly Pending[]): boolean {
  return some.length === others.length && some.every((request, index) => request === others[index]);
}
