import type { Ballot } from "./ballot.ts";
import { CatchUp } from "./learner/catch-up.ts";
import { copyOf, fingerprintOf } from "./copy.ts";
import { type EngineConfig, refuseUnknownSettings } from "./config.ts";
import { Core } from "./core.ts";
import { Election } from "./election/election.ts";
import type { Engine, MemberChangeOptions, OrderOptions, ProposeResult, Refusal, RemainingInputs } from "./engine.ts";
import { VoteRecovery } from "./acceptor/vote-recovery.ts";
import { Follower } from "./acceptor/follower.ts";
import { must } from "./invariants.ts";
import { Leadership } from "./leader/leadership.ts";
import { forgetLongLeases, longestGrantMs } from "./reads/lease-length.ts";
import { EAGER_TOKEN } from "./reads/read-index.ts";
import { RemovalNotifier } from "./membership/leaving.ts";
import type { Members, MembershipEpoch } from "./membership/members.ts";
import type { Message, Sender } from "./message.ts";
import type { NodeReport } from "./node-report.ts";
import type { Output } from "./output/output.ts";
import type { EngineActions } from "./engine-actions.ts";
import type { DurableState } from "./acceptor/record.ts";
import { measureVoterLag } from "./membership/settled-members.ts";
import { BALLOT_MAX, isWellFormed } from "./well-formed.ts";
import { decodeMembers } from "./membership/members-codec.ts";
import type { StandbyProgress, SyncMark } from "./standby/standby-wait.ts";
import { readTail } from "./standby/lost-entries.ts";
import type { KnownMembers, Takeover } from "./standby/takeover.ts";

/**
 * Creates an engine from the state that recovery read from disk. Throws `InvariantError` if that
 * state is impossible for this node.
 */
export function createEngine(config: EngineConfig, durable: DurableState): Engine {
  refuseUnknownSettings(config);
  return new PaxosEngine(config, durable);
}

/**
 * Passes each input to the part of the engine that handles it, such as `Election` or `Follower`,
 * and collects the output of all parts.
 */
class PaxosEngine implements Engine, EngineActions {
  leadership: Leadership | null = null;
  private readonly core: Core;
  private readonly catchUp: CatchUp;
  private readonly removalNotifier: RemovalNotifier;
  private readonly election: Election;
  private readonly follower: Follower;
  /** Null unless the acceptor abstains. */
  voteRecovery: VoteRecovery | null;
  private started = false;
  private isPaused = false;
  /** Until this time, `advance` may replace `tick`. */
  private advancesUntilMs = -Infinity;
  /** The engine has already recorded that every slot up to here is chosen. */
  private recordedChosenTo: number;
  /** The state in the last output; `null` before the first output. */
  private lastState: OutputState | null = null;
  /**
   * Leases that this node granted before the restart may still be valid until this many
   * milliseconds after the first `tick`.
   */
  private readonly earlierLeaseMs: number;

  constructor(config: EngineConfig, durable: DurableState) {
    this.core = new Core(config, durable);
    this.catchUp = new CatchUp(this.core, this, durable.chosenTo);
    this.removalNotifier = new RemovalNotifier(this.core, this.catchUp, durable.chosenTo);
    this.election = new Election(this.core, this.catchUp, this.removalNotifier, this);
    this.follower = new Follower(this.core, this.election, this.catchUp, this.removalNotifier, this);
    this.voteRecovery = durable.promisedLost ? new VoteRecovery(this.core) : null;
    this.earlierLeaseMs = durable.promised > 0 ? longestGrantMs(this.core) : durable.leaseMsMax;
    for (const membership of durable.memberships)
      must(membership.slot <= durable.chosenTo, "the slot of a membership in force is chosen (rule 17)");
    this.catchUp.markRecovered(() => {});
    this.recordedChosenTo = this.core.learner.chosenTo;
    this.core.durability.refreshDurable();
  }

  // ── inputs ──

  tick(
    nowMs: number,
    stalledMs: number = this.started ? nowMs - this.core.nowMs : 0,
    reports: readonly NodeReport[] = [],
  ): void {
    const { core } = this;
    const wasStalled = stalledMs > core.currentElectionTimeoutMs;
    must(!this.started || nowMs >= core.nowMs, "the clock of tick never goes back");
    core.nowMs = nowMs;
    core.turnMs = stalledMs;
    this.advancesUntilMs = nowMs + core.config.heartbeatMs / 2;
    if (stalledMs > core.config.diskStallMs / 2) core.durability.onStall(stalledMs);
    if (!this.started) {
      this.started = true;
      if (this.earlierLeaseMs > 0) core.grants.untilMs = nowMs + this.earlierLeaseMs;
      core.grants.onMembershipChange();
      this.election.start(nowMs);
    } else if (wasStalled) {
      core.electionTimeout.recordSilence(stalledMs, nowMs);
      this.election.start(nowMs);
    }
    this.hearNodes(reports);
    if (this.isPaused) return;
    forgetLongLeases(core);
    this.leadership?.tick(wasStalled);
    this.election.tick(this.leadership !== null);
    core.reads.refuseForwarded(nowMs - 2 * core.currentElectionTimeoutMs);
    this.removalNotifier.tick();
    this.deliverLoopback();
  }

  advance(nowMs: number): boolean {
    if (nowMs >= this.advancesUntilMs) return false;
    must(nowMs >= this.core.nowMs, "the clock of advance never goes back");
    this.core.nowMs = nowMs;
    return true;
  }

  /** Handles the reports of the host about other nodes (rule 27). */
  private hearNodes(reports: readonly NodeReport[]): void {
    const { core } = this;
    for (const report of reports) {
      const { node, incarnation, isAlive, claimedBallot } = report;
      const { leadership } = this;
      if (leadership !== null && core.isMember(node, incarnation)) {
        core.peers.recordReport(report);
        // A quorum has promised the higher ballot. So nothing more can be chosen in the ballot of
        // this node.
        if (isAlive && claimedBallot > leadership.ballot) this.resign("another node leads in a higher ballot", 0);
      }
      this.election.hear(report);
    }
  }

  get dueMs(): number {
    const { core } = this;
    if (this.isPaused) return Infinity;
    if (this.leadership !== null) return this.leadership.dueMs;
    // `tick` refuses forwarded reads that the leader does not answer.
    if (core.reads.count > 0) return core.nowMs;
    // It also forgets leases that have expired.
    const leaseMs = core.usesLeases ? core.nowMs + core.config.heartbeatMs : Infinity;
    return Math.min(this.election.dueMs, this.removalNotifier.dueMs, leaseMs);
  }

  receive(from: Sender, message: Message): void {
    if (this.isPaused) return;
    this.dispatch(from, message);
    if (this.voteRecovery !== null) {
      this.voteRecovery.takePossibleSteps();
      if (!this.core.acceptor.abstains) this.voteRecovery = null;
    }
    this.deliverLoopback();
  }

  propose(openBallot: Ballot, batch: Uint8Array): ProposeResult {
    return this.leadership?.propose(openBallot, batch) ?? "not leader";
  }

  read(token: number, mayUseLease: boolean): void {
    const { core, leadership } = this;
    if (core.reads.count >= core.config.limits.readsMax) core.reads.queueAnswer(token, -1, Infinity);
    else if (leadership?.isOpen) leadership.read(token, 0, core.config.life, mayUseLease);
    else if (leadership === null && this.election.hearsLeader) {
      core.reads.addForwarded(token, core.nowMs);
      core.send([this.election.leader], { kind: "read-request", token });
    } else core.reads.queueAnswer(token, -1, Infinity);
  }

  followEagerly(isEager: boolean): void {
    if (!this.isPaused) this.follower.followEagerly(isEager);
  }

  persisted(seq: number, unit: number, endedMs: number = this.core.nowMs): void {
    const { core } = this;
    must(seq <= core.durability.seq, "only records that were handed out can be durable");
    if (core.durability.persisted(seq, unit, endedMs)) {
      this.follower.isAcceptedDue = true;
      this.leadership?.countVotes();
    }
    this.deliverLoopback();
  }

  applied(slot: number): void {
    const { core } = this;
    must(slot <= core.learner.chosenTo, "only chosen entries can be applied");
    if (slot <= core.learner.appliedTo) return;
    core.learner.appliedTo = slot;
    core.votes.dropTo(Math.min(slot, (this.leadership?.lowestSlotToKeep() ?? slot + 1) - 1));
    this.leadership?.takePossibleSteps();
    this.deliverLoopback();
  }

  get firstHeldSlot(): number {
    return this.core.votes.firstSlot;
  }

  checkpointed(slot: number): void {
    this.core.learner.forgetMembershipsBelow(slot);
  }

  installed(slot: number, membership: MembershipEpoch): void {
    const { core } = this;
    // An open leader computes log time from the state that it had when it opened. The snapshot has
    // replaced that state, so the leader must resign (rule 8).
    if (this.leadership?.isOpen && slot > core.learner.appliedTo)
      this.resign("a snapshot replaced the state that it opened on", 0);
    if (slot <= core.learner.chosenTo) return;
    const membershipBefore = core.learner.membership;
    core.learner.onSnapshotInstalled(slot, membership);
    core.acceptor.onSnapshotInstalled(slot);
    this.recordedChosenTo = Math.max(this.recordedChosenTo, slot);
    if (core.learner.membership !== membershipBefore) {
      // The snapshot may hide a change that removed this node (rule 5).
      this.resign("a snapshot has other members", 0);
      this.onMembershipChange(false);
    }
    this.catchUp.markRecovered(() => this.onMembershipChange(false));
    core.acceptor.advance();
    core.durability.refreshDurable();
    this.leadership?.onSlotsLearned();
    this.deliverLoopback();
  }

  suspect(node: number): void {
    this.election.suspect(node);
  }

  suspended(): void {
    this.leadership?.suspended();
  }

  changeMembers(target: Members, options: MemberChangeOptions = {}): Refusal | null {
    return (
      this.leadership?.changeMembers(target, options) ??
      (this.leadership === null ? { why: "this node does not lead" } : null)
    );
  }

  transferTo(node: number, options: OrderOptions = {}): Refusal | null {
    return this.leadership === null ? { why: "this node does not lead" } : this.leadership.transferTo(node, options);
  }

  avoidLeading(avoids: boolean): void {
    this.core.avoidsLeading = avoids;
  }

  stepDown(): void {
    this.resign("asked to step down", 0);
    this.deliverLoopback();
  }

  campaignNow(): void {
    this.campaign(this.election.nextBallot());
    this.deliverLoopback();
  }

  // ── the standby site ──

  get standby(): StandbyProgress | null {
    return this.leadership?.standbyProgress ?? null;
  }

  fallBack(mark: SyncMark): void {
    this.leadership?.fallBack(mark);
    this.deliverLoopback();
  }

  pause(): void {
    this.leaveTimeline();
    this.isPaused = true;
  }

  takeOver(takeover: Takeover): void {
    this.leaveTimeline();
    this.isPaused = false;
    this.core.learner.takeOver(takeover);
    this.removalNotifier.onMembershipChange();
  }

  private leaveTimeline(): void {
    this.resign("a failover has begun", 0);
    this.election.leaveTimeline();
    this.core.reads.refuseForwarded(Infinity);
  }

  get knownMembers(): KnownMembers {
    const { learner, votes, durability } = this.core;
    const undecided: Members[] = [];
    for (let slot = learner.chosenTo + 1; slot <= votes.lastSlot; slot++) {
      const vote = votes.get(slot);
      if (vote?.kind === "members") undecided.push(decodeMembers(vote.bytes)!);
    }
    return {
      chosen: learner.chosenMembership,
      undecided,
      tail: readTail(this.core),
      isDurable: durability.isAllDurable,
    };
  }

  // ── output ──

  get hasOutput(): boolean {
    return (
      this.core.hasOutput ||
      this.follower.isAcceptedDue ||
      (this.leadership?.hasOutput ?? false) ||
      this.lastState === null ||
      !this.isCurrent(this.lastState)
    );
  }

  output(): Output {
    const { core } = this;
    this.leadership?.queueMessages();
    this.follower.sendAccepted();
    this.deliverLoopback();
    // Add the two records below only if other records must be written anyway. They are not worth a
    // disk write of their own.
    if (core.durability.records.length > 0) {
      if (core.learner.chosenTo > this.recordedChosenTo) {
        this.recordedChosenTo = core.learner.chosenTo;
        core.durability.record({ kind: "chosen", slot: this.recordedChosenTo });
      }
      if (core.peers.heardChanged) {
        core.peers.heardChanged = false;
        core.durability.record({ kind: "heard", peers: core.peers.heardPeers() });
      }
    }
    const seq = core.durability.numberRecords(core.nowMs);
    if (this.lastState === null || !this.isCurrent(this.lastState))
      this.lastState = createOutputState(core, this.leader, this.openBallot, this.leaseUntilMs);
    return createOutput(this.lastState, core, seq);
  }

  private get leader(): number {
    return this.leadership?.leads ? this.core.config.self : this.election.leader;
  }

  private get openBallot(): Ballot {
    return this.leadership?.isOpen ? this.leadership.ballot : 0;
  }

  private get leaseUntilMs(): number {
    return this.leadership?.leaseUntilMs() ?? -Infinity;
  }

  /** Whether the last output still describes the current state. */
  private isCurrent(state: OutputState): boolean {
    return isSameState(state, this.core, this.leader, this.openBallot, this.leaseUntilMs);
  }

  get voterLag(): number {
    return this.leadership?.leads ? measureVoterLag(this.core) : 0;
  }

  get awaitsOtherVotes(): boolean {
    return this.leadership?.lacksOtherVotes === true && !this.core.durability.withholdsMessages;
  }

  get waitsForDisk(): boolean {
    return !this.core.durability.isAllDurable;
  }

  get durableTo(): number {
    const { durability, learner } = this.core;
    return durability.isAllDurable ? learner.chosenTo : durability.durable.chosenTo;
  }

  get undecidedBatchSlot(): number {
    const { votes, learner } = this.core;
    for (let slot = votes.lastSlot; slot > learner.chosenTo; slot--) if (votes.get(slot)?.kind === "batch") return slot;
    return 0;
  }

  get missingTo(): number {
    const { acknowledgedTo } = this.follower;
    return acknowledgedTo > this.core.learner.chosenTo ? acknowledgedTo : 0;
  }

  get aheadBytes(): number {
    return this.missingTo === 0 ? 0 : this.core.acceptor.undecidedBytes;
  }

  copy(): Engine {
    return copyOf(this);
  }

  fingerprint(future: RemainingInputs = { ticks: true, syncs: true }): string {
    const { core, election, leadership } = this;
    const { acceptor, learner } = core;
    return fingerprintOf([
      acceptor.promised,
      acceptor.voteBallot,
      acceptor.startSlot,
      acceptor.acceptedTo,
      core.votes,
      acceptor.entriesAboveGap(),
      [...acceptor.faulty],
      learner.chosenTo,
      learner.appliedTo,
      learner.knownMemberships,
      core.durability.durable.promised,
      core.durability.durable.voteBallot,
      core.durability.durable.acceptedTo,
      core.durability.durable.chosenTo,
      future.syncs ? core.durability.pending() : core.durability.isAllDurable,
      future.ticks ? election.state() : election.nextBallot(),
      leadership?.state() ?? null,
      leadership?.accepts?.watermarks() ?? null,
      this.voteRecovery?.state() ?? null,
      core.reads.waiting.map(({ token, node, bound, round }) => {
        const confirmedBy = core
          .otherDisks()
          .map((disk) => core.peers.findOrCreate(disk.node, disk.incarnation).answeredRound >= round);
        return [token, node, bound, confirmedBy];
      }),
    ]);
  }

  // ── roles ──

  campaign(ballot: Ballot): void {
    const { core } = this;
    if (core.acceptor.abstains || !core.isVoter || ballot <= core.acceptor.promised) return;
    // Only a false message leads this high. With such a promise, all of this node's answers would be malformed.
    if (ballot > BALLOT_MAX) return;
    if (this.catchUp.lacksRecovered) return;
    if (this.isPaused) return;
    if (this.leadership !== null) this.resign("campaigns in a higher ballot", 0);
    if (core.grants.forbids(ballot, core.nowMs)) return;
    core.events.push({ kind: "ballot-raised", ballot });
    core.campaignBallot = ballot;
    this.leadership = new Leadership(core, ballot, this.election.beginCampaign(), this);
  }

  resign(why: string, successor: number): void {
    const { core, leadership } = this;
    if (leadership === null) return;
    if (successor !== 0) leadership.announceLastChoices();
    this.leadership = null;
    core.campaignBallot = 0;
    core.events.push({ kind: "resigned", ballot: leadership.ballot, why });
    if (leadership.leads) core.send(core.otherMembers(), { kind: "resign", ballot: leadership.ballot, successor });
    must(core.grants.ballot <= leadership.ballot, "a leader grants no lease to a higher ballot (rule 19)");
    core.grants.release(leadership.ballot, core.config.incarnation);
    for (const { node, life, token } of core.reads.refuseWaiting())
      core.send([node], { kind: "read-bound", life, token, bound: -1 });
    this.election.onStoppedLeading(leadership);
  }

  /**
   * Resigns if this node promised a higher ballot than the one it leads or campaigns in. A leader
   * must not propose or count votes after that (rules 2, 3 and 16).
   */
  onPromiseRaised(): void {
    const { leadership, core } = this;
    if (leadership !== null && leadership.ballot < core.acceptor.promised) this.resign("promised a higher ballot", 0);
  }

  onMembershipChange(hasCountedVotes: boolean): void {
    const { core } = this;
    const membership = core.learner.chosenMembership;
    // Promise the floor of the change, that is, the ballot in which it was counted as chosen. This
    // must be recorded before the membership. Otherwise, after a crash, this node could know the
    // change without having promised its floor (rule 12).
    const wasPromiseRaised = core.acceptor.raisePromise(membership.floor);
    must(core.acceptor.promised >= membership.floor, "a node that knows a change has promised its floor (rule 12)");
    core.durability.record({ kind: "members", membership });
    core.events.push({ kind: "members-changed", slot: membership.slot, floor: membership.floor });
    core.grants.onMembershipChange();
    this.removalNotifier.onMembershipChange();
    if (wasPromiseRaised) this.onPromiseRaised();
    this.leadership?.onMembershipChange(hasCountedVotes);
  }

  onSlotsLearned(): void {
    this.follower.isAcceptedDue = true;
    this.leadership?.onSlotsLearned();
  }

  // ── messages: each handler ignores an invalid message, and reports why ──

  private dispatch(from: Sender, message: Message): void {
    const { core, leadership } = this;
    if (!isWellFormed(message)) return core.ignore(from.node, message.kind, "malformed");
    const peer = core.peers.admit(from);
    if (peer === null) {
      const { node, incarnation, life } = from;
      core.events.push({
        kind: "old-copy",
        heard: { node, incarnation, life, unit: core.peers.findOrCreate(node, incarnation).unit },
      });
      return core.ignore(node, message.kind, "old disk");
    }
    peer.activeMs = core.nowMs;
    this.election.onMessageFrom(peer.node);
    switch (message.kind) {
      case "pre-vote":
        return this.election.onPreVote(peer, message);
      case "pre-vote-answer":
        if (this.voteRecovery?.onPollAnswer(peer, message) === true) return;
        return this.election.onPreVoteAnswer(peer, message);
      case "resign":
        return this.election.onResign(peer, message);
      case "prepare":
        return this.follower.onPrepare(peer, message);
      case "accept":
        return this.follower.onAccept(peer, message);
      case "heartbeat":
        return this.follower.onHeartbeat(peer, message);
      case "promise":
        if (leadership?.ballot !== message.ballot) return core.ignore(from.node, message.kind, "stale ballot");
        return leadership.onPromise(peer, message);
      case "reject":
        if (message.promised > this.election.highestSeen) this.election.highestSeen = message.promised;
        if (leadership?.ballot !== message.ballot) return core.ignore(from.node, message.kind, "stale ballot");
        if (!core.isMember(peer.node, peer.incarnation)) return core.ignore(from.node, message.kind, "not a voter");
        return this.resign("a higher ballot was promised elsewhere", 0);
      case "accepted":
        if (!leadership?.leads || leadership.ballot !== message.ballot)
          return core.ignore(from.node, message.kind, "stale ballot");
        return leadership.onAccepted(peer, message);
      case "heartbeat-answer":
        if (!leadership?.leads || leadership.ballot !== message.ballot)
          return core.ignore(from.node, message.kind, "stale ballot");
        return leadership.onHeartbeatAnswer(peer, message);
      case "fetch":
        return this.catchUp.onFetch(peer, message);
      case "learn":
        return this.catchUp.onLearn(peer, message);
      case "read-request":
        if (message.token === EAGER_TOKEN) return leadership?.accepts?.awaitChoice(peer.acceptedTo);
        if (leadership?.isOpen && core.reads.count < core.config.limits.readsMax)
          return leadership.read(message.token, peer.node, from.life, false);
        return core.send([peer.node], { kind: "read-bound", life: from.life, token: message.token, bound: -1 });
      case "read-bound":
        if (this.voteRecovery?.onReadBound(peer, message) === true) return;
        if (message.life !== core.config.life || !core.reads.answerForwarded(message.token, message.bound))
          core.ignore(from.node, message.kind, "not asked for");
        return;
    }
  }

  private deliverLoopback(): void {
    const { core } = this;
    while (core.loopback.length > 0) this.dispatch(core.sender, core.loopback.shift()!);
  }
}

/**
 * The fields of an output that describe the engine's state. Every output has them, even if they
 * have not changed.
 */
type OutputState = Pick<
  Output,
  "chosenTo" | "membership" | "leader" | "openBallot" | "leaseUntilMs" | "promised" | "damage"
>;

/** Returns the present state of an engine, for its next output. */
function createOutputState(core: Core, leader: number, openBallot: Ballot, leaseUntilMs: number): OutputState {
  const { acceptor, learner } = core;
  const { promised, damage } = acceptor;
  return {
    chosenTo: learner.chosenTo,
    membership: learner.membership,
    leader,
    openBallot,
    leaseUntilMs,
    promised,
    damage,
  };
}

/**
 * Whether `state` still describes the engine. This function compares single fields, because
 * creating a new state object in every turn would cost time.
 */
function isSameState(
  state: OutputState,
  { acceptor, learner }: Core,
  leader: number,
  openBallot: Ballot,
  leaseUntilMs: number,
): boolean {
  return (
    state.chosenTo === learner.chosenTo &&
    state.membership === learner.membership &&
    state.leader === leader &&
    state.openBallot === openBallot &&
    state.leaseUntilMs === leaseUntilMs &&
    state.promised === acceptor.promised &&
    state.damage === acceptor.damage
  );
}

/**
 * Creates an output from `state` and from everything that was queued since the last output. This
 * function runs often, so it copies each field by name, which is much faster than `...state`.
 */
function createOutput(state: OutputState, core: Core, seq: number): Output {
  return {
    chosenTo: state.chosenTo,
    membership: state.membership,
    leader: state.leader,
    openBallot: state.openBallot,
    leaseUntilMs: state.leaseUntilMs,
    promised: state.promised,
    damage: state.damage,
    sender: core.sender,
    sends: core.sends.takeAll(),
    supply: core.supplyRequests.takeAll(),
    records: core.durability.records.takeAll(),
    seq,
    chosen: core.learner.chosen.takeAll(),
    reads: core.reads.answers.takeAll(),
    events: core.events.takeAll(),
  };
}
