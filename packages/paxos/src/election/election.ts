import { type Ballot, isOwner, nextBallot } from "../ballot.ts";
import type { CatchUp } from "../learner/catch-up.ts";
import type { Core } from "../core.ts";
import { FollowedNotice } from "../acceptor/followed-notice.ts";
import { isPoll } from "../acceptor/vote-recovery.ts";
import type { RemovalNotifier } from "../membership/leaving.ts";
import type { PreVote, PreVoteAnswer, Resign } from "../message.ts";
import type { NodeReport } from "../node-report.ts";
import type { EngineActions } from "../engine-actions.ts";
import type { Peer } from "../peers.ts";

/**
 * A node that should avoid leading, because its disk is full, waits this many election timeouts
 * longer before it tries to become leader.
 */
const EXTRA_TIMEOUTS_TO_AVOID_LEADING = 4;

/**
 * If the leader's process has ended, a failed pre-vote is repeated after this many milliseconds,
 * plus a random time of up to the same length. The first pre-vote may fail because some voters
 * notice a little later that the process has ended.
 */
const QUICK_RETRY_MS = 15;

/**
 * Tracks which node leads, and decides when this node campaigns. A candidate first runs a
 * pre-vote: it asks the voters whether they would promise its ballot, which changes nothing at any
 * node. It campaigns only if both a prepare quorum and an accept quorum agree (rules 20 to 22).
 *
 * Source: H. Ng, S. Haridi, P. Carbone, *Omni-Paxos*, section 4 (quorum-connected leaders); D.
 * Ongaro, *Consensus*, section 9.6 (pre-vote).
 */
export class Election {
  /** The node that leads, as far as this node knows; 0 if it knows none. */
  leader = 0;
  /** Highest ballot that this node has heard of, promised or not. */
  highestSeen: Ballot;
  /** When this node last heard a leader, or when `start` was last called, whichever is later. */
  private leaderHeardMs = 0;
  /**
   * Whether the leader resigned or its process is gone. Then an election need not wait for the
   * timeout.
   */
  private isLeaderLost = false;
  /** When the next pre-vote is due. */
  private nextPreVoteMs = 0;
  /** The ballot of the pre-vote under way. 0 means none. */
  private preVoteBallot: Ballot = 0;
  /** The voters that agreed to `preVoteBallot`, as a bit set. */
  private supporters = 0;
  /** Number of random numbers drawn so far. */
  private drawCount = 0;
  /**
   * Number of ballots that this node promised since it last heard a leader or led itself. Its own
   * ballots count, too. Only the candidate of the latest ballot may still become leader. All
   * earlier candidates have failed, so the next campaign may take longer (see `campaignTimeoutMs`).
   */
  private ballotsSinceLeader = 0;
  /**
   * The last leader that this node stopped following only because the leader was silent; 0 if none.
   * If that leader sends another message, the election timeout was too short.
   * `silentLeaderHeardMs`: when that leader was last heard.
   */
  private silentLeader = 0;
  private silentLeaderHeardMs = 0;
  /** The notice by which the leader keeps its followers while the group is idle (rule 27). */
  private readonly notice: FollowedNotice;
  /** How long the leader's node may be silent before the host no longer considers it alive. */
  private nodeSilentMsMax = 0;
  /** `NodeReport.slackMs` of the leader's node. */
  private nodeSlackMs = 0;
  /** Whether the host considered the leader's node silent at the last report. */
  private isNodeSilent = false;
  /** Whether `leaderHeardMs` is that of a node heartbeat. The host measures the delays of these, and knows their interval. */
  private isHeardByNotice = false;
  private readonly core: Core;
  private readonly catchUp: CatchUp;
  private readonly removalNotifier: RemovalNotifier;
  private readonly actions: EngineActions;

  constructor(core: Core, catchUp: CatchUp, removalNotifier: RemovalNotifier, actions: EngineActions) {
    this.core = core;
    this.catchUp = catchUp;
    this.removalNotifier = removalNotifier;
    this.actions = actions;
    this.highestSeen = core.acceptor.promised;
    this.notice = new FollowedNotice(core);
  }

  /**
   * Restarts the election timer. Call it when the process starts, and after the event loop was
   * blocked: the leader may have sent messages that this node has not read yet.
   */
  start(nowMs: number): void {
    this.leaderHeardMs = nowMs;
    this.restartTimer();
    if (this.core.learner.quorum.voters.length === 1) this.nextPreVoteMs = nowMs;
  }

  /** Records a message from `peer`, which leads in `ballot`, and restarts the election timer. */
  onLeaderMessage({ node, life }: Peer, ballot: Ballot): void {
    const { core } = this;
    this.notice.follow(ballot, life);
    if (this.leader !== node) {
      this.rememberSilentLeader();
      core.events.push({ kind: "leader-changed", leader: node, ballot });
    } else if (!this.isHeardByNotice || this.isNodeSilent) this.recordSilence(core.nowMs - this.leaderHeardMs);
    this.isHeardByNotice = false;
    this.leader = node;
    this.isLeaderLost = false;
    this.leaderHeardMs = core.nowMs;
    this.preVoteBallot = 0;
    this.ballotsSinceLeader = 0;
    if (ballot > this.highestSeen) this.highestSeen = ballot;
    this.restartTimer();
  }

  /**
   * Handles a report of the host about another node. If the leader repeats its notice, this counts
   * like a heartbeat of the group. If the notice has ended, the election starts almost immediately.
   */
  hear(report: NodeReport): void {
    const { node, claimedBallot } = report;
    this.removalNotifier.hear(report);
    if (claimedBallot > this.highestSeen) this.highestSeen = claimedBallot;
    if (node !== this.leader) return;
    if (this.notice.hear(report) === "ended") this.suspect(node);
    else if (this.notice.isValid) this.onNoticeRepeated(report);
  }

  private onNoticeRepeated({ heardMs, isAlive, silentMsMax, slackMs = 0 }: NodeReport): void {
    const wasNodeSilent = this.isNodeSilent;
    this.isNodeSilent = !isAlive;
    this.nodeSilentMsMax = silentMsMax;
    this.nodeSlackMs = slackMs;
    if (heardMs <= this.leaderHeardMs || (this.isLeaderLost && !isAlive)) return;
    // The host reports when the node falls silent. If it has not done so, heartbeats have arrived
    // regularly since the last report, so do not record that time as a silence.
    if (wasNodeSilent) this.recordSilence(heardMs - this.leaderHeardMs);
    this.leaderHeardMs = heardMs;
    this.isHeardByNotice = true;
    if (isAlive) {
      this.isLeaderLost = false;
      this.preVoteBallot = 0;
      this.ballotsSinceLeader = 0;
    }
    this.restartTimer();
  }

  /**
   * Records that this node begins a campaign. Returns how long it should wait for the promises of a
   * quorum, in milliseconds.
   */
  beginCampaign(): number {
    this.rememberSilentLeader();
    this.ballotsSinceLeader++;
    return this.campaignTimeoutMs;
  }

  /**
   * Called for each message from `node`. If this node stopped following `node` because of its
   * silence, the election timeout was too short. The timeout then grows.
   */
  onMessageFrom(node: number): void {
    if (node !== this.silentLeader) return;
    this.silentLeader = 0;
    this.recordSilence(this.core.nowMs - this.silentLeaderHeardMs);
  }

  private recordSilence(silentMs: number): void {
    this.core.electionTimeout.recordSilence(silentMs - this.nodeSlackMs, this.core.nowMs);
  }

  /**
   * Postpones this node's own campaign after it promised another candidate's ballot, so that this
   * candidate has time to succeed.
   */
  postponeCampaign(): void {
    this.ballotsSinceLeader++;
    this.nextPreVoteMs = this.core.nowMs + this.campaignTimeoutMs + this.randomBelow(this.campaignTimeoutMs);
  }

  /**
   * Schedules the next pre-vote after this node stopped leading or campaigning. `leads`: whether this
   * node had become leader. A candidate that could not learn the chosen entries lets all others go
   * first, because each of its ballots postpones their campaigns.
   */
  onStoppedLeading({ leads, lacksChosen }: { readonly leads: boolean; readonly lacksChosen: boolean }): void {
    if (leads) this.ballotsSinceLeader = 0;
    this.forgetLeader();
    this.nextPreVoteMs = this.core.nowMs + this.campaignTimeoutMs / 4 + this.randomBelow(this.campaignTimeoutMs);
    if (lacksChosen) this.nextPreVoteMs += this.campaignTimeoutMs + EXTRA_TIMEOUTS_TO_AVOID_LEADING * this.timeoutMs;
  }

  onResign(peer: Peer, message: Resign): void {
    const { core, actions } = this;
    if (!isOwner(peer.node, message.ballot)) return core.ignore(peer.node, message.kind, "malformed");
    core.grants.release(message.ballot, peer.incarnation);
    if (message.ballot < core.acceptor.promised) return core.ignore(peer.node, message.kind, "stale ballot");
    if (peer.node === this.leader) {
      this.forgetLeader();
      // The node named in `successor` campaigns immediately. So the other nodes wait longer than
      // usual.
      const delayMs =
        message.successor === 0
          ? this.randomBelow(this.timeoutMs / 4)
          : this.timeoutMs + this.randomBelow(this.timeoutMs);
      this.nextPreVoteMs = core.nowMs + delayMs;
    }
    if (message.successor !== core.config.self || actions.leadership !== null) return;
    const ballot = this.nextBallot();
    if (!core.grants.forbids(ballot, core.nowMs)) actions.campaign(ballot);
  }

  /**
   * Called when the process of `node` is gone. If `node` is the leader, the next pre-vote starts
   * almost immediately (rule 22).
   */
  suspect(node: number): void {
    if (node !== this.leader || this.isLeaderLost) return;
    this.isLeaderLost = true;
    this.nextPreVoteMs = this.core.nowMs + this.randomBelow(QUICK_RETRY_MS);
  }

  /** Forgets the leader of an older timeline. The participants of the failover elect one at once. */
  leaveTimeline(): void {
    this.forgetLeader();
    this.ballotsSinceLeader = 0;
    this.nextPreVoteMs = this.core.nowMs + this.randomBelow(this.core.config.electionTimeoutMs / 2);
  }

  /**
   * When `tick` next has something to do. Infinity while this node relies on the notice of its
   * leader, and if it never campaigns.
   */
  get dueMs(): number {
    const { core } = this;
    const reliesOnNotice = this.leader !== 0 && !this.isLeaderLost && this.notice.isReliable;
    if (reliesOnNotice) return Infinity;
    const mayCampaign = core.isVoter && !core.acceptor.abstains && !this.removalNotifier.isOutdated;
    return mayCampaign ? this.nextPreVoteMs : Infinity;
  }

  /** Starts a pre-vote if one is due, unless this node already leads or campaigns. */
  tick(isLeadingOrCampaigning: boolean): void {
    const { core } = this;
    if (
      isLeadingOrCampaigning ||
      core.nowMs < this.nextPreVoteMs + (core.avoidsLeading ? EXTRA_TIMEOUTS_TO_AVOID_LEADING * this.timeoutMs : 0)
    )
      return;
    if (!core.isVoter || core.acceptor.abstains || core.isDiskStalled || this.removalNotifier.isOutdated) return;
    const ballot = this.nextBallot();
    this.nextPreVoteMs =
      core.nowMs +
      (this.isLeaderLost && this.leader !== 0
        ? QUICK_RETRY_MS + this.randomBelow(QUICK_RETRY_MS)
        : this.timeoutMs / 2 + this.randomBelow(this.timeoutMs));
    if (core.grants.forbids(ballot, core.nowMs)) return;
    this.preVoteBallot = ballot;
    this.supporters = core.learner.quorum.bit(core.config.self, core.config.incarnation);
    core.send(core.otherVoters(), { kind: "pre-vote", ballot, chosenTo: core.learner.chosenTo });
    this.campaignIfSupported();
  }

  /** Returns the lowest ballot of this node that is higher than any it promised or heard of. */
  nextBallot(): Ballot {
    return nextBallot(Math.max(this.highestSeen, this.core.acceptor.promised), this.core.config.self);
  }

  onPreVote(peer: Peer, message: PreVote): void {
    const { core } = this;
    peer.isFollowing = false;
    if (message.ballot !== 0 && !isOwner(peer.node, message.ballot))
      return core.ignore(peer.node, message.kind, "malformed");
    if (this.removalNotifier.informPeer(peer, message.chosenTo)) return;
    // The sender of a poll will depose the leader, and the next election may need this node's promise for all slots (rule 5).
    if (isPoll(message.ballot) && !core.acceptor.abstains && core.acceptor.hasUndecidedFaults) return;
    const granted = message.ballot !== 0 && this.wouldPromise(message.ballot);
    const { promised } = core.acceptor;
    const chosenTo = core.durability.durable.chosenTo;
    core.send([peer.node], { kind: "pre-vote-answer", ballot: message.ballot, granted, promised, chosenTo });
  }

  onPreVoteAnswer(peer: Peer, message: PreVoteAnswer): void {
    const { core } = this;
    if (message.ballot === 0) return this.removalNotifier.recordAnswer(peer, message.chosenTo);
    if (message.promised > this.highestSeen) this.highestSeen = message.promised;
    if (message.ballot !== this.preVoteBallot || this.preVoteBallot === 0) {
      core.ignore(peer.node, message.kind, "not asked for");
    } else if (message.granted) {
      this.supporters |= core.learner.quorum.bit(peer.node, peer.incarnation);
      this.campaignIfSupported();
    }
    if (message.chosenTo > core.learner.chosenTo) this.catchUp.fetch(peer.node);
  }

  /**
   * Whether this node would promise `ballot` if it were asked now. This node refuses while it leads
   * or campaigns itself, hears a leader, is bound by a lease, or has a stalled disk. It also
   * refuses if it already promised this ballot or a higher one (rule 20).
   */
  private wouldPromise(ballot: Ballot): boolean {
    const { core } = this;
    if (this.actions.leadership !== null || core.acceptor.abstains || ballot <= core.acceptor.promised) return false;
    // Refuse, because the promise would have to wait for the disk. Meanwhile, the candidate would
    // time out, and try again and again with higher ballots.
    if (core.isDiskStalled) return false;
    if (core.grants.forbids(ballot, core.nowMs)) return false;
    return this.isLeaderLost || core.nowMs - this.leaderHeardMs >= this.timeoutMs;
  }

  /** Whether this node has heard a leader within the election timeout. */
  get hearsLeader(): boolean {
    return this.leader !== 0 && !this.isLeaderLost && this.core.nowMs - this.leaderHeardMs < this.timeoutMs;
  }

  /** Returns the state that determines future behaviour, for `Engine.fingerprint` in tests. */
  state(): readonly unknown[] {
    return [this.leader, this.isLeaderLost, this.preVoteBallot, this.supporters, this.highestSeen];
  }

  /** Campaigns if the pre-vote has succeeded. */
  private campaignIfSupported(): void {
    const { quorum } = this.core.learner;
    if (!quorum.isPrepareQuorum(this.supporters) || !quorum.isAcceptQuorum(this.supporters)) return;
    const ballot = this.preVoteBallot;
    this.preVoteBallot = 0;
    this.nextPreVoteMs = this.core.nowMs + this.timeoutMs + this.randomBelow(this.timeoutMs);
    this.actions.campaign(ballot);
  }

  private rememberSilentLeader(): void {
    if (this.leader === 0 || this.isLeaderLost) return;
    this.silentLeader = this.leader;
    this.silentLeaderHeardMs = this.leaderHeardMs;
  }

  private forgetLeader(): void {
    if (this.leader !== 0) this.core.events.push({ kind: "leader-changed", leader: 0, ballot: this.highestSeen });
    this.leader = 0;
    this.isLeaderLost = true;
    this.preVoteBallot = 0;
  }

  /**
   * Schedules the next pre-vote for one election timeout after the leader was last heard, plus a
   * random time that is shorter at a higher `priority`. A node that lacks many chosen entries waits
   * longer, so that another node leads.
   */
  private restartTimer(): void {
    const { priority, limits } = this.core.config;
    const lagsBehind = this.core.acceptor.acceptedTo - this.core.learner.chosenTo > limits.windowSlots;
    this.nextPreVoteMs =
      this.leaderHeardMs +
      this.timeoutMs +
      (this.randomBelow(this.timeoutMs) * (8 - priority)) / 8 +
      (lagsBehind ? this.timeoutMs : 0);
  }

  private get timeoutMs(): number {
    return Math.max(this.core.currentElectionTimeoutMs, this.nodeSilentMsMax);
  }

  /**
   * How long a campaign may take, in milliseconds. A campaign needs two disk syncs, one at the
   * candidate and one at the voters. So the first one may take an election timeout plus twice the time
   * of the slowest recent write. The time doubles after each failed ballot, up to a limit.
   *
   * The limit is the timeout plus twice `diskStallMs`, because each sync may take that long before a
   * disk counts as stalled. With a lower limit, nodes with slow disks might never elect a leader.
   */
  private get campaignTimeoutMs(): number {
    const doublings = Math.min(Math.max(this.ballotsSinceLeader - 1, 0), 30);
    const { durability, diskStallMs, nowMs } = this.core;
    const firstMs = this.timeoutMs + 2 * durability.writesMs.at(nowMs);
    return Math.min(firstMs * 2 ** doublings, this.timeoutMs + 2 * diskStallMs);
  }

  /**
   * Returns a pseudo-random number from 0 up to, but not including, `belowMs`. It depends only on
   * the seed, the node and the number of earlier draws.
   */
  private randomBelow(belowMs: number): number {
    let hash =
      Math.imul(this.core.config.seed ^ (this.core.config.self * 0x9e3779b1), 0x85ebca6b) ^
      Math.imul(++this.drawCount, 0xc2b2ae35);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
    hash = Math.imul(hash ^ (hash >>> 12), 0x297a2d39);
    return (((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32) * belowMs;
  }
}
