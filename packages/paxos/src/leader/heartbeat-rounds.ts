import type { AcceptPhase } from "./accept-phase.ts";
import type { Core } from "../core.ts";
import { must } from "../invariants.ts";
import { isLeaseLengthDurable, recordLongerLease } from "../reads/lease-length.ts";
import { usableMs } from "../reads/lease.ts";
import type { Member } from "../membership/members.ts";
import { noteVotersBehind } from "../membership/settled-members.ts";
import type { HeartbeatAnswer } from "../message.ts";
import type { Peer } from "../peers.ts";
import type { WaitingRead } from "../reads/read-index.ts";
import type { StandbyWait } from "../standby/standby-wait.ts";

/**
 * Sends the heartbeats of one ballot in numbered rounds, and evaluates the replies. The replies
 * show whether a quorum still hears the leader (rule 21). They confirm that the leader still led
 * after a read arrived (rule 18). And they grant the leader's lease, during which no other node can
 * lead (rule 19).
 */
export class HeartbeatRounds {
  private round = 0;
  /** The last round that the timer started. A round also starts whenever a read waits for one. */
  private timerRound = 0;
  /** When the timer starts the next round; −Infinity if a round was demanded. */
  dueMs = 0;
  /**
   * When each round was sent, in milliseconds. Contains only rounds that can still grant a lease.
   */
  private readonly sentMsByRound = new Map<number, number>();
  /**
   * Lease grants for heartbeats sent up to this time are void. Infinity means that the leader has
   * given up its lease for the rest of this ballot.
   */
  private grantsVoidUntilMs = -Infinity;
  private readonly core: Core;
  private readonly standby: StandbyWait;

  constructor(core: Core, standby: StandbyWait) {
    this.core = core;
    this.standby = standby;
  }

  /** Makes a round due now. */
  start(): void {
    this.dueMs = -Infinity;
  }

  /** Sends no heartbeat in this turn, because the group is idle (rule 27). */
  postpone(): void {
    this.dueMs = this.core.nowMs + this.core.config.heartbeatMs;
  }

  /**
   * Counts a new vote of `peer` as its answer. If all members vote, `accept` and `accepted` do the
   * work of a round, so the next one is postponed (rule 21). A member that has lost an entry, lags or
   * has no replica does not vote, and gets the heartbeats that repair this. Votes confirm no reads and
   * grant no leases.
   */
  recordVote(peer: Peer, { thrifty }: AcceptPhase): void {
    const { core } = this;
    peer.votedMs = peer.answeredMs = core.nowMs;
    peer.isAnswerPresumed = false;
    if (this.dueMs === -Infinity || core.usesLeases) return;
    let heardMs = thrifty.broadcastMs;
    for (const { node, incarnation } of core.otherDisks()) {
      const { isFollowing, votedMs } = core.peers.findOrCreate(node, incarnation);
      if (!isFollowing) return;
      if (votedMs < heardMs) heardMs = votedMs;
    }
    this.dueMs = Math.max(this.dueMs, heardMs + core.config.heartbeatMs);
  }

  /** Whether the heartbeat interval has passed, or a read waits for a round. */
  get isDue(): boolean {
    return this.core.nowMs >= this.dueMs || this.core.reads.needsRound;
  }

  /**
   * Sends a round of heartbeats if one is due. Once a quorum has replied, the round also confirms
   * all reads that arrived before it.
   */
  sendRoundIfDue(accepts: AcceptPhase): void {
    const { core } = this;
    if (!this.isDue && !accepts.owesAnnouncement) return;
    // A member would fetch the chosen entries that were withheld from it (rule 67).
    accepts.sendToAll();
    accepts.announcedTo = core.learner.chosenTo;
    this.round++;
    if (core.nowMs >= this.dueMs) {
      noteVotersBehind(core);
      this.timerRound = this.round;
      this.dueMs = core.nowMs + core.config.heartbeatMs;
    }
    core.reads.assignToRound(this.round);
    this.grantLeaseToSelf(accepts);
    core.send(core.otherMembers(), {
      kind: "heartbeat",
      ballot: accepts.ballot,
      round: this.round,
      startSlot: accepts.startSlot,
      ackFrom: accepts.ackFrom,
      ackTo: core.learner.chosenTo,
      chosenTo: core.learner.chosenTo,
    });
    this.confirmReads();
  }

  /**
   * Grants a lease from this node to itself. The followers grant their leases in their heartbeat
   * replies. Until its own lease ends, this node promises no higher ballot. If the lease is longer
   * than the longest one recorded on disk, its length is recorded, too.
   */
  private grantLeaseToSelf({ ballot }: AcceptPhase): void {
    const { core } = this;
    const { leaseMs } = core.learner.membership.members;
    must(ballot === core.acceptor.promised, "a leader grants itself a lease only in the promised ballot (rule 19)");
    if (leaseMs === 0) return;
    this.sentMsByRound.set(this.round, core.nowMs);
    for (const [round, sentMs] of this.sentMsByRound) {
      if (sentMs >= core.nowMs - leaseMs) break;
      this.sentMsByRound.delete(round);
    }
    recordLongerLease(core);
    core.grants.grant(ballot, core.config.incarnation, core.nowMs, leaseMs);
  }

  /** Whether the round with this number has begun. */
  hasBegun(round: number): boolean {
    return round <= this.round;
  }

  recordAnswer(peer: Peer, message: HeartbeatAnswer): void {
    peer.answeredMs = this.core.nowMs;
    peer.isAnswerPresumed = false;
    peer.isFollowing = true;
    if (message.round > peer.answeredRound) peer.answeredRound = message.round;
    const sentMs = this.sentMsByRound.get(message.round);
    if (message.grantedMs > 0 && sentMs !== undefined && sentMs > peer.leaseHeartbeatSentMs) {
      peer.leaseHeartbeatSentMs = sentMs;
      peer.grantMs = message.grantedMs;
    }
  }

  /**
   * Checks a reply for lost entries, at most once per round of the timer and per round trip. If a round
   * trip takes longer than the heartbeat interval, no reply ever belongs to the timer's last round.
   */
  checkForLoss(peer: Peer, { round, acceptedTo }: HeartbeatAnswer, accepts: AcceptPhase): void {
    if (round <= peer.roundBefore || round > this.timerRound) return;
    peer.roundBefore = this.round;
    accepts.resendLost(peer, acceptedTo, round < this.timerRound);
  }

  /** Whether both a prepare quorum and an accept quorum responded recently. */
  isQuorumResponding(): boolean {
    const { nowMs, config, learner, peers, currentElectionTimeoutMs } = this.core;
    const silentMsMax = Math.max(config.heartbeatMs * 2, currentElectionTimeoutMs / 3) + this.core.turnMs;
    let respondingVoters = 0;
    const { voters } = learner.quorum;
    for (let index = 0; index < voters.length; index++) {
      const voter = voters[index]!;
      const silentMs = this.isSelf(voter) ? 0 : nowMs - peers.findOrCreate(voter.node, voter.incarnation).answeredMs;
      if (silentMs < silentMsMax) respondingVoters |= 1 << index;
    }
    return learner.quorum.isAcceptQuorum(respondingVoters) && learner.quorum.isPrepareQuorum(respondingVoters);
  }

  confirmReads(): void {
    const { core } = this;
    if (core.reads.waiting.length === 0) return;
    const confirmedRound = this.highestReachedByQuorum((peer) => peer.answeredRound, this.round);
    for (const read of core.reads.takeConfirmed(confirmedRound)) this.answerRead(read);
  }

  private answerRead({ token, node, life, bound }: WaitingRead): void {
    this.core.events.push({ kind: "read-confirmed", token, bound });
    if (node === 0) this.core.reads.queueAnswer(token, bound, Infinity);
    else this.core.send([node], { kind: "read-bound", life, token, bound });
  }

  /**
   * Returns when the lease of an open leader ends, on this node's clock; −Infinity if it has none.
   */
  leaseUntilMs(): number {
    const { core } = this;
    const { leaseMs } = core.learner.membership.members;
    // This node grants itself a lease too, which counts only once its length is recorded on disk.
    if (leaseMs === 0 || this.grantsVoidUntilMs === Infinity || !isLeaseLengthDurable(core)) return -Infinity;
    const sentMs = this.highestReachedByQuorum(
      (peer) => (peer.grantMs >= leaseMs ? peer.leaseHeartbeatSentMs : -Infinity),
      core.nowMs,
    );
    must(sentMs <= core.nowMs, "a lease counts from a heartbeat that was sent before (rule 19)");
    return sentMs <= this.grantsVoidUntilMs ? -Infinity : sentMs + usableMs(leaseMs, core.config.drift);
  }

  /**
   * Voids all grants so far, because the machine slept or a clock jumped. Only later rounds can
   * renew the lease (rule 26).
   */
  voidGrants(): void {
    this.grantsVoidUntilMs = Math.max(this.grantsVoidUntilMs, this.core.nowMs);
  }

  /** Gives up the lease for the rest of this ballot, before a leadership transfer (rule 19). */
  giveUpLease(): void {
    this.grantsVoidUntilMs = Infinity;
  }

  /**
   * Returns the greatest value that a whole accept quorum has reached: each of its voters has this
   * value or a higher one. The values are round numbers or times. `reachedBy` returns the value of
   * a peer, and `ownValue` is that of this node.
   *
   * No other node can become leader without a promise from one of these voters, because every
   * prepare quorum contains at least one of them. A majority of the standby replicas rules out a
   * failover in the same way (standby rule 1).
   */
  private highestReachedByQuorum(reachedBy: (peer: Peer) => number, ownValue: number): number {
    const { core } = this;
    const { quorum } = core.learner;
    const reachedValues = quorum.voters.map((voter) =>
      this.isSelf(voter) ? ownValue : reachedBy(core.peers.findOrCreate(voter.node, voter.incarnation)),
    );
    let best = -Infinity;
    for (const value of reachedValues) {
      if (value <= best) continue;
      let votersWithValue = 0;
      for (let index = 0; index < reachedValues.length; index++)
        if (reachedValues[index]! >= value) votersWithValue |= 1 << index;
      if (quorum.isAcceptQuorum(votersWithValue)) best = value;
    }
    return this.standby.isRequired ? Math.min(best, this.standby.reached(reachedBy, ownValue)) : best;
  }

  private isSelf({ node, incarnation }: Member): boolean {
    return node === this.core.config.self && incarnation === this.core.config.incarnation;
  }
}
