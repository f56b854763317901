/**
 * The Multi-Paxos proposer for one ballot of this node, from `prepare` until the node resigns.
 *
 * 1. Phase 1: the node promises the ballot itself, collects the promises of a prepare quorum, and learns the slots that
 *    they report as chosen. It then leads.
 * 2. Recovery: it proposes again each entry that an earlier ballot may have chosen, and fills the gaps with no-ops.
 * 3. Once those entries are chosen and applied, the leader opens: it accepts batches, reads and membership changes.
 * 4. Phase 2: it gives each batch the next slot, counts the votes, and marks the slots as chosen in order.
 * 5. It resigns if it meets a higher ballot, loses its quorum or a required standby, has a stalled disk, is removed,
 *    or hands over. The engine then drops this object.
 *
 * Invariants (the rules are in docs/internals/protocol-paxos.md):
 * - The ballot belongs to this node, exceeds all that it has promised before, and is never resumed (rule 3).
 * - Before the leader proposes a slot, it has the promises of a quorum of that slot's members (rules 7 and 11).
 * - The leader counts a slot as chosen only with durable votes of an accept quorum in exactly this ballot (rule 16).
 * - Nothing is proposed while a membership change is in flight (rule 10).
 * - An open leader learns no slot from another node: it has counted every slot since it opened (rule 8).
 */
import { AcceptPhase, votersWithVote } from "./accept-phase.ts";
import { type Ballot, isOwner } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { MemberChangeOptions, OrderOptions, ProposeResult, Refusal } from "../engine.ts";
import { type EntryKind, type Entry, NO_BYTES } from "../entry.ts";
import { Handover } from "./handover.ts";
import { HeartbeatRounds } from "./heartbeat-rounds.ts";
import { IdleLeader } from "./idle-leader.ts";
import { must } from "../invariants.ts";
import { MemberChange } from "../membership/member-change.ts";
import { encodeMembers } from "../membership/members-codec.ts";
import type { Members } from "../membership/members.ts";
import type { Accepted, HeartbeatAnswer, PromiseMessage } from "../message.ts";
import type { EngineActions } from "../engine-actions.ts";
import type { Peer } from "../peers.ts";
import { PreparePhase } from "../election/prepare-phase.ts";
import { PrepareRequests } from "../election/prepare-requests.ts";
import { QuorumDeadline } from "./quorum-deadline.ts";
import { type StandbyProgress, StandbyWait, type SyncMark } from "../standby/standby-wait.ts";
import { unlessAfterLoss } from "../standby/lost-entries.ts";
import { firstMembers, type Takeover } from "../standby/takeover.ts";

export class Leadership {
  readonly ballot: Ballot;
  /** Null during phase 1, while the node collects promises. */
  accepts: AcceptPhase | null = null;
  /** Whether this leader accepts batches, reads and membership changes (rule 8). */
  isOpen = false;
  private readonly core: Core;
  private readonly actions: EngineActions;
  private readonly prepare: PreparePhase;
  private readonly prepareRequests: PrepareRequests;
  private readonly heartbeatRounds: HeartbeatRounds;
  private readonly memberChange: MemberChange;
  private readonly handover: Handover;
  private readonly deadline: QuorumDeadline;
  private readonly idle: IdleLeader;
  private readonly standby: StandbyWait;
  private hasProposedFirstBatch = false;
  /**
   * Whether a prepare quorum of the membership in force has promised, and its promises cover every
   * slot from nextSlot on. Until then, this node must not propose anything. A new membership sets
   * this back to false.
   */
  private hasPromises = false;

  /** @param patienceMs - how long to wait for the promises of a quorum, in milliseconds. */
  constructor(core: Core, ballot: Ballot, patienceMs: number, actions: EngineActions) {
    this.core = core;
    this.ballot = ballot;
    this.actions = actions;
    this.prepare = new PreparePhase(ballot, core.learner.chosenTo);
    this.prepareRequests = new PrepareRequests(core, ballot, this.prepare);
    this.standby = new StandbyWait(core, ballot);
    this.heartbeatRounds = new HeartbeatRounds(core, this.standby);
    this.memberChange = new MemberChange(core);
    this.handover = new Handover(core, actions);
    this.deadline = new QuorumDeadline(core, patienceMs);
    this.idle = new IdleLeader(core, this.deadline, this.heartbeatRounds, this.memberChange, this.handover);
    must(isOwner(core.config.self, ballot), "a node campaigns only in ballots of its own (rule 3)");
    must(ballot > core.acceptor.promised, "a campaign takes a ballot above every promised one (rule 3)");
    core.acceptor.raisePromise(ballot);
    this.prepareRequests.start();
  }

  get leads(): boolean {
    return this.accepts !== null;
  }

  // ── phase 1 ──

  onPromise(peer: Peer, page: PromiseMessage): void {
    // After a lost promise, this may answer the prepare of an earlier process, which knew more chosen slots (rule 5).
    const isFirstPage = this.prepare.firstSlotOfNextPage(peer.node, peer.incarnation) === 0;
    if (isFirstPage && page.slotFrom > Math.max(this.core.learner.chosenTo, page.chosenTo) + 1)
      return this.core.ignore(peer.node, page.kind, "not asked for");
    // Ignore late promises. Otherwise, the leader would have to propose their entries again.
    const nextPageSlot = this.hasPromises ? -1 : this.prepare.merge(peer.node, peer.incarnation, page);
    if (nextPageSlot < 0) return this.core.ignore(peer.node, page.kind, "already known");
    // An open leader has counted the votes of every slot since it opened. If another node knows
    // more chosen slots, a higher ballot has chosen them (rule 8).
    if (this.isOpen && page.chosenTo > this.core.learner.chosenTo)
      return this.actions.resign("a higher ballot has chosen slots", 0);
    if (nextPageSlot > 0) this.prepareRequests.askPage(peer.node, nextPageSlot);
    else this.takePossibleSteps();
  }

  /**
   * Takes all steps that are possible now. Call it after a change of the promises, of the chosen or
   * applied slots, or of the membership.
   */
  takePossibleSteps(): void {
    const { learner } = this.core;
    if (this.accepts === null) {
      if (!this.prepareRequests.learnReportedSlots()) return;
      if (!this.prepare.hasQuorumFrom(learner.quorum, learner.chosenTo + 1)) return;
      this.becomeLeader();
    }
    this.proposeReportedValues();
    this.openForProposals();
    this.proposeChange();
    const successor = this.handover.findSwitchoverSuccessor(this.accepts!.ackFrom);
    if (successor !== 0) this.finishSwitchover(successor);
    else this.handover.resignIfRemoved();
  }

  /** The last heartbeat tells the new voters that they are voters. */
  private finishSwitchover(successor: number): void {
    this.heartbeatRounds.start();
    this.heartbeatRounds.sendRoundIfDue(this.accepts!);
    this.actions.resign("the standby has become the primary", successor);
  }

  /** Whether this node accepts chosen entries from other nodes: see `onSlotsLearned`. */
  get wantsToLearn(): boolean {
    return !this.isOpen && (this.accepts === null || this.lacksChosen);
  }

  /** Whether a promise has reported chosen entries that this node has not learned. */
  get lacksChosen(): boolean {
    return this.core.learner.chosenTo < this.prepare.chosenTo;
  }

  /**
   * Called after this node learned chosen entries from another node. Skips their slots, and
   * continues with the next step.
   *
   * An open leader must not learn entries from other nodes. It calculates the log time of a batch
   * from the log time at which the leader opened, plus the time since then. This is correct only if
   * the leader itself has proposed all entries since then (rule 8).
   */
  onSlotsLearned(): void {
    must(!this.isOpen, "an open leader learns no slot from another node");
    this.accepts?.skipLearnedSlots();
    this.takePossibleSteps();
  }

  /** Begins phase 2. From now on this node leads. */
  private becomeLeader(): void {
    const { core, ballot } = this;
    must(core.acceptor.promised === ballot, "a node leads only in the ballot that it promised last (rule 16)");
    must(
      core.learner.membership.floor <= ballot,
      "no ballot below the floor leads above a membership change (rule 12)",
    );
    this.accepts = new AcceptPhase(core, ballot, core.learner.chosenTo + 1);
    core.acceptor.startVoting(ballot, this.accepts.startSlot);
    core.peers.resetProgress(this.accepts.startSlot - 1);
    this.deadline.onQuorumResponse();
    this.heartbeatRounds.start();
    this.standby.restartTimers();
    core.events.push({ kind: "leader-changed", leader: core.config.self, ballot });
  }

  /**
   * Proposes again all entries that promises reported, because an earlier ballot may have chosen
   * them. Fills the gaps between them with no-ops. If no entry was reported, proposes one no-op:
   * the leader opens only after its ballot has chosen a slot.
   */
  private proposeReportedValues(): void {
    const { core, prepare } = this;
    const accepts = this.accepts!;
    while (accepts.nextSlot <= prepare.highestReportedSlot && this.mayPropose()) {
      const slot = accepts.nextSlot;
      const reportedEntry = prepare.valueAt(slot);
      if (!accepts.hasRoom(reportedEntry?.bytes.length ?? 0)) return;
      if (reportedEntry === null) this.proposeAt("noop", NO_BYTES);
      else this.proposeEntry({ ...unlessAfterLoss(core, reportedEntry), ballot: this.ballot });
      this.isOpen = false;
      accepts.openSlot = slot;
    }
    if (accepts.openSlot === 0 && accepts.nextSlot > prepare.highestReportedSlot && this.mayPropose()) {
      accepts.openSlot = accepts.nextSlot;
      this.proposeAt("noop", NO_BYTES);
    }
    prepare.forgetTo(core.learner.chosenTo);
  }

  /**
   * Whether an entry may be proposed in the next slot. No membership change may be in flight (rule
   * 10). All slots reported as chosen must be learned. The promises of a quorum of the membership
   * in force must cover the slot (rules 7 and 11). A removed node proposes nothing, because a voter
   * that regains its vote does not ask it for its ballot (rule 5).
   */
  private mayPropose(): boolean {
    if (this.handover.isRemoved) return false;
    const accepts = this.accepts!;
    if (accepts.changeSlot !== 0 || !this.prepareRequests.learnReportedSlots()) return false;
    if (!this.hasPromises) this.hasPromises = this.prepare.hasQuorumFrom(this.core.learner.quorum, accepts.nextSlot);
    return this.hasPromises;
  }

  /** Whether all entries that promises reported were proposed again, so a new one may follow. */
  private mayProposeNew(): boolean {
    return this.mayPropose() && this.accepts!.nextSlot > this.prepare.highestReportedSlot;
  }

  /** Opens this leader once all reported entries are chosen and applied (rule 8). */
  private openForProposals(): void {
    const accepts = this.accepts!;
    const { learner } = this.core;
    if (this.isOpen || accepts.openSlot === 0 || accepts.nextSlot <= this.prepare.highestReportedSlot) return;
    if (learner.chosenTo < accepts.openSlot || learner.appliedTo < accepts.openSlot) return;
    // A membership change may have come into force by now. The new members may have chosen more
    // slots in another ballot. So the leader must not serve reads before a quorum of them has
    // promised this ballot (rules 11 and 18).
    if (!this.mayPropose()) return;
    if (learner.pendingTakeover !== null) return this.proposeTakeover(learner.pendingTakeover);
    must(accepts.ackFrom <= accepts.openSlot, "a leader opens when its own ballot has chosen something (rule 8)");
    this.isOpen = true;
    this.core.events.push({ kind: "opened", ballot: this.ballot, slot: accepts.openSlot });
  }

  /** Proposes the first batch of a new timeline, and then its members. The leader opens after both. */
  private proposeTakeover(takeover: Takeover): void {
    if (this.hasProposedFirstBatch && takeover.end !== null && !this.isLogOnQuorum()) return;
    this.accepts!.openSlot = this.accepts!.nextSlot;
    if (!this.hasProposedFirstBatch) this.proposeAt("batch", takeover.firstBatch);
    else this.proposeAt("members", encodeMembers(firstMembers(takeover, this.core.learner.membership.members)));
    this.hasProposedFirstBatch = true;
  }

  /** After a loss, the entries that this leader has learned may be on one disk only (standby rule 10). */
  private isLogOnQuorum(): boolean {
    const { learner, peers, durability, config } = this.core;
    const chosenToOf = (node: number, incarnation: number): number =>
      node === config.self ? durability.durable.chosenTo : peers.findOrCreate(node, incarnation).chosenTo;
    return learner.quorum.isAcceptQuorum(votersWithVote(this.accepts!.ackFrom - 1, learner.quorum, chosenToOf));
  }

  // ── phase 2 ──

  /** Proposes a batch of commands in the next slot, if this leader is open in `openBallot`. */
  propose(openBallot: Ballot, batch: Uint8Array): ProposeResult {
    const accepts = this.accepts;
    if (accepts === null || !this.isOpen || openBallot !== this.ballot) return "not leader";
    if (
      accepts.changeSlot !== 0 ||
      this.memberChange.isStepReady ||
      this.handover.successor !== 0 ||
      !this.core.isVoter ||
      !this.mayProposeNew()
    )
      return "barrier";
    if (!accepts.hasRoom(batch.length)) return "overloaded";
    must(accepts.ackFrom <= accepts.openSlot, "an open leader counted every slot since its opening itself (rule 8)");
    this.proposeAt("batch", batch);
    return "taken";
  }

  private proposeAt(kind: EntryKind, bytes: Uint8Array): void {
    const slot = this.accepts!.nextSlot;
    const anchored = this.core.learner.chosenTo === slot - 1;
    this.proposeEntry({ slot, ballot: this.ballot, origin: this.ballot, anchored, kind, bytes });
  }

  private proposeEntry(entry: Entry): void {
    this.accepts!.recordProposal(entry);
    this.core.acceptor.accept([entry]);
  }

  /** Records the last slot up to which a follower's votes are durable. Then counts votes. */
  onAccepted(peer: Peer, { kind, acceptedTo, chosenTo }: Accepted | HeartbeatAnswer): void {
    if (chosenTo > peer.chosenTo) peer.chosenTo = chosenTo;
    // `acceptedTo` also covers slots that the follower knows to be chosen. So it may be above the
    // last slot proposed in this ballot.
    const cappedAcceptedTo = Math.min(acceptedTo, this.accepts!.nextSlot - 1);
    if (kind === "accepted" && peer.acceptedTo < cappedAcceptedTo) this.heartbeatRounds.recordVote(peer, this.accepts!);
    if (cappedAcceptedTo > peer.acceptedTo) peer.acceptedTo = cappedAcceptedTo;
    this.countVotes();
  }

  /**
   * Marks slots as chosen, in order, once an accept quorum has durable votes for them in exactly
   * this ballot (rule 16).
   */
  countVotes(): void {
    const { core, ballot } = this;
    const accepts = this.accepts;
    if (accepts === null || core.acceptor.promised !== ballot) return;
    const chosenToBefore = core.learner.chosenTo;
    while (core.learner.chosenTo < accepts.nextSlot - 1) {
      const slot = core.learner.chosenTo + 1;
      const { quorum } = core.learner;
      const votedBy = votersWithVote(slot, quorum, (node, incarnation) => accepts.watermarkOf(node, incarnation));
      if (!quorum.isAcceptQuorum(votedBy)) break;
      if (this.standby.isRequired && this.standby.acceptedTo(accepts) < slot) break;
      const entry = core.votes.get(slot);
      must(entry !== null && entry.ballot === ballot, "a leader counts votes only for its own entries");
      accepts.recordChosen(entry, votedBy);
      core.learner.markNextChosen(ballot, () => this.actions.onMembershipChange(true));
      if (this.actions.leadership !== this) return;
    }
    if (core.learner.chosenTo !== chosenToBefore) this.takePossibleSteps();
  }

  /** Whether this leader is open, and its own vote would not choose the first undecided slot. */
  get lacksOtherVotes(): boolean {
    const { accepts } = this;
    const { learner, config } = this.core;
    if (accepts === null || !this.isOpen || learner.chosenTo === accepts.nextSlot - 1) return false;
    const { quorum, chosenTo } = learner;
    const withOwnVote = votersWithVote(chosenTo + 1, quorum, (node, incarnation) =>
      node === config.self ? Infinity : accepts.watermarkOf(node, incarnation),
    );
    return !quorum.isAcceptQuorum(withOwnVote);
  }

  // ── membership and handing over (rules 10 to 13) ──

  changeMembers(target: Members, options: MemberChangeOptions): Refusal | null {
    const refusal = this.memberChange.request(target, this.isOpen, this.accepts?.changeSlot !== 0, options);
    if (refusal !== null) return refusal;
    this.idle.requestAnswers();
    this.proposeChange();
    return null;
  }

  /**
   * Called when a new membership is in force. A prepare quorum of the new voters must promise this
   * ballot before the leader proposes entries above the change (rule 11). `hasCountedVotes`:
   * whether this leader counted the votes for the change itself.
   */
  onMembershipChange(hasCountedVotes: boolean): void {
    const { self, incarnation } = this.core.config;
    if (this.core.usesReplacedDisk(self, incarnation, this.core.learner.membership.slot - 1))
      return this.actions.resign("another disk of this node is a member", 0);
    must(hasCountedVotes || !this.isOpen, "an open leader counts every membership change itself");
    this.hasPromises = false;
    this.prepareRequests.askMissing();
    this.handover.onMembershipChange();
    this.standby.onMembershipChange();
  }

  /**
   * Proposes the next step of a requested membership change, once all lower slots are chosen. Only
   * one change is in flight at a time (rule 10).
   */
  private proposeChange(): void {
    const { core, memberChange } = this;
    if (!this.isOpen || this.accepts!.changeSlot !== 0 || !core.isVoter) return;
    const members = memberChange.nextMembership();
    if (members === null || core.learner.chosenTo !== this.accepts!.nextSlot - 1 || !this.mayProposeNew()) return;
    memberChange.isStepReady = false;
    this.proposeAt("members", encodeMembers(members));
  }

  transferTo(node: number, options: OrderOptions): Refusal | null {
    if (!this.isOpen) return { why: "this node does not lead, or is not open yet", isBusy: true };
    const refusal = this.handover.startTransfer(node, options);
    if (refusal !== null) return refusal;
    this.heartbeatRounds.giveUpLease();
    this.idle.requestAnswers();
    this.handover.resignOnceCaughtUp(this.accepts!);
    return null;
  }

  /**
   * Tells the members what is chosen, before this node makes way for a successor. If that one never leads, as when all
   * nodes but one are stopped, the others could not apply the last commands that were acknowledged.
   */
  announceLastChoices(): void {
    const { accepts, core } = this;
    if (accepts === null || core.acceptor.promised !== this.ballot) return;
    accepts.awaitChoice(core.learner.chosenTo);
    accepts.sendToAll();
    if (accepts.owesAnnouncement) this.heartbeatRounds.sendRoundIfDue(accepts);
  }

  // ── time, heartbeats, reads (rules 18, 19, 21) ──

  tick(wasStalled: boolean): void {
    const { core } = this;
    if (wasStalled) this.deadline.onStall();
    if (core.isDiskStalled && !core.avoidsLeading) return this.actions.resign("the own disk is stalled", 0);
    if (this.accepts === null) {
      if (this.deadline.hasPassed) this.actions.resign("no quorum promised in time", 0);
      else if (this.prepareRequests.isDue) this.prepareRequests.askMissing();
      return;
    }
    if (this.handover.checkDeadlines()) return this.actions.resign("no longer a member", 0);
    const isResting = this.idle.tick(this.readyAccepts);
    if (this.standby.hasReplicas) {
      if (wasStalled) this.standby.restartTimers();
      this.standby.tick(this.accepts, this.isOpen, isResting);
      // The next leader cannot open either, so log time stops, and no session expires.
      if (this.isOpen && this.standby.isOverdue) return this.actions.resign("the standby does not answer", 0);
    }
    if (isResting) return;
    if (this.accepts.changeSlot !== 0 || this.handover.isRemoved || this.mayPropose()) {
      if (this.heartbeatRounds.isQuorumResponding()) this.deadline.onQuorumResponse();
    } else if (core.isVoter && this.prepareRequests.isDue) this.prepareRequests.askMissing();
    if (this.deadline.hasPassed) return this.actions.resign("no quorum answered for an election timeout", 0);
    this.takePossibleSteps();
  }

  /** When this node next needs a call of `tick`; Infinity while the group is idle (rule 27). */
  get dueMs(): number {
    return Math.min(this.idle.dueMs(this.readyAccepts), this.accepts?.thrifty.dueMs ?? Infinity);
  }

  /** The accept phase, if this leader may propose batches. */
  private get readyAccepts(): AcceptPhase | null {
    return this.isOpen && this.hasPromises ? this.accepts : null;
  }

  onHeartbeatAnswer(peer: Peer, message: HeartbeatAnswer): void {
    if (message.life !== this.core.config.life || !this.heartbeatRounds.hasBegun(message.round))
      return this.core.ignore(peer.node, message.kind, "not asked for");
    this.heartbeatRounds.recordAnswer(peer, message);
    this.heartbeatRounds.checkForLoss(peer, message, this.accepts!);
    this.onAccepted(peer, message);
    if (this.core.acceptor.promised === this.ballot) this.heartbeatRounds.confirmReads();
    this.handover.resignOnceCaughtUp(this.accepts!);
  }

  /** Answers a read, now or after a round of heartbeats. `node` forwarded it; 0 if no node did. */
  read(token: number, node: number, life: number, mayUseLease: boolean): void {
    const { reads, learner, nowMs } = this.core;
    if (node !== 0) this.accepts!.thrifty.noteDemand();
    const untilMs = mayUseLease && node === 0 ? this.leaseUntilMs() : -Infinity;
    if (untilMs > nowMs) reads.queueAnswer(token, learner.chosenTo, untilMs);
    else reads.addRead(token, node, life, learner.chosenTo);
  }

  /** When this leader's lease ends, on the clock passed to `tick`; −Infinity if it has none. */
  leaseUntilMs(): number {
    return this.isOpen && this.core.acceptor.promised === this.ballot ? this.heartbeatRounds.leaseUntilMs() : -Infinity;
  }

  suspended(): void {
    this.heartbeatRounds.voidGrants();
  }

  get standbyProgress(): StandbyProgress | null {
    return this.leads && this.standby.hasReplicas ? this.standby.progress : null;
  }

  fallBack(mark: SyncMark): void {
    if (!this.standby.fallBack(mark)) return;
    this.core.events.push({ kind: "fell-back" });
    this.heartbeatRounds.confirmReads();
    this.countVotes();
  }

  // ── output ──

  /**
   * Queues the messages of the next output: `accept` for all entries not sent yet, and heartbeats
   * if they are due or a read waits for them.
   */
  queueMessages(): void {
    const { accepts } = this;
    if (accepts === null) return;
    if (this.maySpareMembers) accepts.sendThriftily();
    else accepts.sendToAll();
    this.heartbeatRounds.sendRoundIfDue(accepts);
  }

  /** A change of members, a hand-over and a standby all wait for more than the quickest quorum (rule 67). */
  private get maySpareMembers(): boolean {
    const isSteady = this.isOpen && this.memberChange.target === null && this.handover.successor === 0;
    return isSteady && !this.standby.hasReplicas;
  }

  /** Whether `queueMessages` has something to send. */
  get hasOutput(): boolean {
    const { accepts } = this;
    if (accepts === null) return false;
    if (accepts.hasUnsentEntries || accepts.owesAnnouncement || this.heartbeatRounds.isDue) return true;
    return accepts.thrifty.withheldCount > 0 && (this.core.nowMs >= accepts.thrifty.dueMs || !this.maySpareMembers);
  }

  lowestSlotToKeep(): number {
    return this.accepts?.lowestSlotToKeep() ?? this.core.learner.chosenTo + 1;
  }

  /** Returns the state that determines future behaviour, for `Engine.fingerprint` in tests. */
  state(): readonly unknown[] {
    const accepts = this.accepts;
    return [
      this.ballot,
      this.prepare.state(),
      accepts === null
        ? null
        : [accepts.startSlot, accepts.nextSlot, accepts.sentTo, accepts.openSlot, accepts.ackFrom, accepts.changeSlot],
      this.isOpen,
      this.memberChange.target,
      this.hasPromises,
    ];
  }
}
