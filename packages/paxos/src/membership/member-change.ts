import type { Core } from "../core.ts";
import type { MemberChangeOptions, Refusal } from "../engine.ts";
import { must } from "../invariants.ts";
import { nextStep, sameIdentity } from "./member-plan.ts";
import { checkMembers } from "./members-codec.ts";
import type { Member, Members } from "./members.ts";
import { refuseOutdated } from "./outdated-order.ts";
import { quorumOf } from "../quorum/quorum.ts";
import { lacksTooManyEntries } from "./settled-members.ts";

/**
 * A node that is to become a voter first catches up with the log, in rounds. In each round, it must
 * learn all slots that were chosen when the round began. It has caught up when it completes a round
 * within one election timeout.
 *
 * The leader no longer waits for a node that has not caught up after this many rounds, or that does
 * not respond for this many election timeouts.
 */
const CATCH_UP_ROUNDS_MAX = 10;

/**
 * The leader proposes a step of a membership change only while a quorum of the proposed members
 * responds. If no quorum responds for this many election timeouts, the leader abandons the change.
 */
const SILENT_TIMEOUTS_MAX = 4;

/**
 * One round in which a future voter catches up with the log. The round ends when the future voter
 * has learned every slot up to `slotTo`.
 */
interface CatchUpRound {
  readonly slotTo: number;
  readonly startedMs: number;
  readonly round: number;
}

/**
 * How far a future voter has caught up with the log. `failed` is the reason why the leader no
 * longer waits for it; empty if the leader still waits.
 */
interface Progress {
  readonly member: Member;
  readonly hasCaughtUp: boolean;
  readonly failed: string;
}

/** A requested membership change, and its progress. */
export class MemberChange {
  /** The requested membership; null if there is no request. */
  target: Members | null = null;
  /**
   * Whether the next step of the change is ready. If so, the leader accepts no new batches, and
   * proposes the step as soon as all earlier entries are chosen.
   */
  isStepReady = false;
  /** Whether to propose each step even if no quorum of the proposed members responds. */
  private isForced = false;
  /**
   * When the leader first found that no quorum of the members in the next step responds. Infinity
   * while a quorum responds.
   */
  private silentSinceMs = Infinity;
  private readonly rounds = new Map<string, CatchUpRound>();
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /**
   * Requests a change to the membership `target`. Returns why the request is refused; `null` if it
   * is accepted.
   *
   * @param open - whether this node leads and may already propose membership changes (rule 8).
   * @param isStepProposed - whether a step of the present change is proposed, but not chosen yet.
   */
  request(target: Members, open: boolean, isStepProposed: boolean, options: MemberChangeOptions): Refusal | null {
    const { force = false } = options;
    const step = nextStep(this.core.learner.membership.members, target, () => false);
    const invalidReason = checkMembers(target) ?? (step.kind === "propose" ? checkMembers(step.members) : null);
    if (invalidReason !== null) return { why: invalidReason };
    if (!open) return { why: "this node does not lead, or is not open yet", isBusy: true };
    const outdated = refuseOutdated(this.core, options);
    if (outdated !== null) return outdated;
    if (target.timeline !== this.core.learner.membership.members.timeline)
      return { why: "only a failover changes the timeline of a group. Plan the change on the present members" };
    const refusal = this.refuseSecond(target, isStepProposed);
    if (refusal !== null) return refusal;
    const missingForStep = step.kind === "propose" ? this.findMissingQuorum(step.members) : null;
    const missingQuorum = force ? null : (missingForStep ?? this.findMissingQuorum(target));
    if (missingQuorum !== null) return { why: missingQuorum.why };
    this.target = target;
    this.isStepReady = false;
    this.isForced = force;
    this.silentSinceMs = Infinity;
    this.rounds.clear();
    return null;
  }

  /**
   * Refuses a change to `target` if another change is in progress. There is one exception: `target`
   * may remove a non-voter that the present change waits for, because it may never catch up.
   *
   * All other requests keep this non-voter. So two commands that add nodes, and repeat their
   * requests, never replace each other's change.
   */
  private refuseSecond(target: Members, isStepProposed: boolean): Refusal | null {
    if (this.target === null) return null;
    const { voters } = this.target;
    const { nonVoters } = this.core.learner.membership.members;
    const awaited = nonVoters.filter((member) => voters.some((voter) => sameIdentity(voter, member)));
    const why = "a membership change is already in progress";
    if (isStepProposed || awaited.length === 0) return { why, isBusy: true };
    const remaining = [...target.voters, ...target.nonVoters];
    if (awaited.some((member) => !remaining.some((other) => sameIdentity(other, member)))) return null;
    const nodes = awaited.map(({ node }) => node).join(" and ");
    return {
      why: `${why}. It waits until node ${nodes} has caught up. Try again later, or remove node ${nodes} first`,
      isBusy: true,
    };
  }

  /**
   * Checks whether a quorum of `members` can vote now. If not, returns an explanation for the
   * operator and one of the other voters; otherwise `null`.
   *
   * Nodes that are not members yet count as able to vote, because they get no heartbeats that they
   * could answer. `areReady` checks them before they become voters.
   */
  private findMissingQuorum(members: Members): { readonly other: Member; readonly why: string } | null {
    const { core } = this;
    const quorum = quorumOf(members);
    let respondingVoters = 0;
    const others: Member[] = [];
    for (const voter of quorum.voters) {
      const { node, incarnation } = voter;
      if (this.canVote(voter) || !core.isMember(node, incarnation)) respondingVoters |= quorum.bit(node, incarnation);
      else others.push(voter);
    }
    if (quorum.isAcceptQuorum(respondingVoters) && quorum.isPrepareQuorum(respondingVoters)) return null;
    const voters = quorum.voters.map(({ node }) => node).join(", ");
    const listNodes = (members: readonly Member[]): string => members.map(({ node }) => node).join(", ");
    const silent = others.filter((voter) => !this.isResponding(voter));
    const lagging = others.filter((voter) => this.isResponding(voter));
    const reasons = [
      ...(silent.length === 0 ? [] : [`there is no answer now from ${listNodes(silent)}`]),
      ...(lagging.length === 0 ? [] : [`too many entries are missing at ${listNodes(lagging)}`]),
    ];
    const why =
      `of the voters ${voters}, ${reasons.join(", and ")}, so the group could not write any more. ` +
      `Restart or replace what does not answer first; force the change only if it will come back`;
    return { other: others[0]!, why };
  }

  /** Whether a member has responded within the last election timeout. */
  private isResponding(member: Member): boolean {
    const { nowMs, peers, self, currentElectionTimeoutMs } = this.core;
    const { answeredMs } = peers.findOrCreate(member.node, member.incarnation);
    return sameIdentity(member, self) || nowMs - answeredMs < currentElectionTimeoutMs;
  }

  /** Whether a member responds, and lacks so few entries that it can vote for new ones. */
  private canVote(member: Member): boolean {
    const { core } = this;
    if (sameIdentity(member, core.self)) return true;
    const peer = core.peers.findOrCreate(member.node, member.incarnation);
    return this.isResponding(member) && !lacksTooManyEntries(core, peer);
  }

  /**
   * Returns the membership to propose next; `null` if there is none now. Ends the request once the
   * requested membership is in force. Abandons the request if nodes that the next step needs do not
   * respond or do not catch up.
   */
  nextMembership(): Members | null {
    const { target } = this;
    const { peers, nowMs, currentElectionTimeoutMs } = this.core;
    // After an idle time, the leader does not know yet whether the replicas of the members respond.
    if (target === null || peers.hasPresumedAnswer(nowMs - currentElectionTimeoutMs)) return null;
    const step = nextStep(this.core.learner.membership.members, target, (newVoters) =>
      this.areReady(newVoters, target),
    );
    if (step.kind === "done") this.target = null;
    this.isStepReady = step.kind === "propose";
    if (step.kind !== "propose") return null;
    // Check again, because voters may have stopped responding while the new nodes caught up.
    const missingQuorum = this.isForced ? null : this.findMissingQuorum(step.members);
    if (missingQuorum === null) {
      this.silentSinceMs = Infinity;
      must(checkMembers(step.members) === null, "only a valid membership is proposed (rule 10)");
      return step.members;
    }
    this.isStepReady = false;
    // A voter on a busy machine may respond late, so a short silence does not end the change.
    this.silentSinceMs = Math.min(this.silentSinceMs, this.core.nowMs);
    if (this.core.nowMs - this.silentSinceMs < SILENT_TIMEOUTS_MAX * this.core.config.electionTimeoutMs) return null;
    this.giveUp(missingQuorum.other, missingQuorum.why);
    return null;
  }

  /**
   * Whether the leader may propose the requested voters now. Usually, it waits until all new voters
   * have caught up with the log. There are three exceptions, all only if a quorum of the requested
   * voters can vote now:
   *
   * - The group would survive more failures than now. The leader then does not wait for the others.
   *   So a group with dead voters can be repaired even if some of the new ones fail, too.
   * - All present voters stay, and the group would survive as many failures as now. This is so if a
   *   new disk gets the vote of a lost one, and the number of voters is odd. The leader must not wait,
   *   because only the leader knows that a non-voter is to get a vote. If the leader changes, this
   *   would be forgotten.
   * - All new voters that lag have failed, and the group would survive as many failures as now.
   *   With the option `force`, it may also survive fewer.
   */
  private areReady(newVoters: readonly Member[], target: Members): boolean {
    const progress = newVoters.map((member) => this.findProgress(member));
    const behind = progress.filter(({ hasCaughtUp }) => !hasCaughtUp);
    if (behind.length === 0) return true;
    const current = this.core.learner.membership.members;
    const sparesNow = countSpares(current, (member) => this.canVote(member));
    const spares = countSpares(
      target,
      (member) => this.canVote(member) && !behind.some((other) => sameIdentity(other.member, member)),
    );
    const keepsVoters = current.voters.every((voter) => target.voters.some((other) => sameIdentity(other, voter)));
    if (spares >= 0 && (spares > sparesNow || (spares === sparesNow && keepsVoters))) return true;
    const failed = behind.find(({ failed: why }) => why !== "");
    if (failed === undefined || behind.some(({ failed: why }) => why === "")) return false;
    if (spares >= 0 && (spares === sparesNow || this.isForced)) return true;
    return this.giveUp(failed.member, failed.failed);
  }

  /** Returns how far a future voter has caught up. If it needs another round, starts one. */
  private findProgress(member: Member): Progress {
    const { core } = this;
    const createProgress = (hasCaughtUp: boolean, failed: string = ""): Progress => ({ member, hasCaughtUp, failed });
    const { electionTimeoutMs } = core.config;
    const key = `${member.node} ${member.incarnation}`;
    const peer = core.peers.findOrCreate(member.node, member.incarnation);
    const current = this.rounds.get(key) ?? this.startRound(key, 1);
    const silentMs = core.nowMs - Math.max(current.startedMs, peer.answeredMs);
    if (silentMs > CATCH_UP_ROUNDS_MAX * electionTimeoutMs) return createProgress(false, "it does not answer");
    if (peer.chosenTo < current.slotTo) return createProgress(false);
    if (core.nowMs - current.startedMs <= electionTimeoutMs && core.nowMs - peer.answeredMs <= electionTimeoutMs)
      return createProgress(true);
    if (current.round >= CATCH_UP_ROUNDS_MAX)
      return createProgress(false, `it did not catch up in ${CATCH_UP_ROUNDS_MAX} rounds`);
    this.startRound(key, current.round + 1);
    return createProgress(false);
  }

  /**
   * Abandons the change, because `node` does not respond or is too slow. The present membership
   * stays in force, so new nodes that have joined remain non-voters.
   */
  private giveUp({ node }: Member, why: string): false {
    this.target = null;
    this.core.events.push({ kind: "change-given-up", node, why });
    return false;
  }

  private startRound(key: string, round: number): CatchUpRound {
    const started = { slotTo: this.core.learner.chosenTo, startedMs: this.core.nowMs, round };
    this.rounds.set(key, started);
    return started;
  }
}

/** Returns how many of the working voters may fail (see `PhaseQuorums.countSpares`). */
function countSpares(members: Members, isWorking: (member: Member) => boolean): number {
  const quorum = quorumOf(members);
  let workingVoters = 0;
  for (const voter of quorum.voters) if (isWorking(voter)) workingVoters |= quorum.bit(voter.node, voter.incarnation);
  return quorum.countSpares(workingVoters);
}
