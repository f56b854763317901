/**
 * Lets an acceptor that has lost its promised ballot vote again (rule 5). It takes two surveys. Each is a read at the
 * leader and, once this node knows all slots up to the read's bound, a poll of all other voters.
 *
 * 1. The first survey finds `lostBallotMax`, which is at least as high as any ballot in which this node has voted
 *    for a slot above the bound of that survey's read.
 * 2. The node rejects leaders up to that ballot, until the other voters have elected a higher one on their own. That
 *    leader has proposed again all that the lost votes may have chosen.
 * 3. The second survey reads from that leader. The node then promises the highest ballot that any voter has reported.
 *
 * "The leader" is the process that was heard last, of those that know this node's membership. Its ballot may be lower
 * than an earlier one: the last leader of the old members can have a higher ballot, and never confirms a read.
 *
 * Invariants:
 * - A read belongs to one process: only that process's answer counts, and another leader gets another token.
 * - The second read is sent only after its process has led in a ballot above `lostBallotMax`. The ballots of a process
 *   only rise, so the answer comes from such a ballot. Safety needs nothing else from the choice of the leader.
 *
 * It sends only reads, pre-votes and rejects. It needs no timer, because a leader keeps
 * sending heartbeats to a member that does not answer.
 *
 * Source: B. Liskov, J. Cowling, *Viewstamped Replication Revisited*, section 4.3.
 */
import { type Ballot, ballotOf, NO_BALLOT, counterOf } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { MembershipEpoch } from "../membership/members.ts";
import type { PreVoteAnswer, ReadBound } from "../message.ts";
import type { Peer } from "../peers.ts";
import { EAGER_TOKEN } from "../reads/read-index.ts";

/** A poll is a pre-vote with a ballot counter above this one. No campaign gets that far. */
const POLL_COUNTER_MIN = 2 ** 40;

/** Whether a pre-vote in `ballot` is a poll. */
export function isPoll(ballot: Ballot): boolean {
  return counterOf(ballot) >= POLL_COUNTER_MIN;
}

type Process = Pick<Peer, "node" | "incarnation" | "life">;

/** A read, and then a poll of all other voters. */
interface Survey {
  /** Tells the answers of this survey from those of earlier ones. */
  readonly number: number;
  /** The leader's bound of the read; -1 until it has answered. */
  bound: number;
  /** The members that are polled; null until this node knows all slots up to `bound`. */
  polled: MembershipEpoch | null;
  /** The voters that have answered, as a bit set. */
  answered: number;
  askedMs: number;
}

export class VoteRecovery {
  /** The highest ballot that any voter has reported as promised. */
  private highestPromised: Ballot = NO_BALLOT;
  /** `highestPromised` at the end of the first survey; null before. */
  private lostBallotMax: Ballot | null = null;
  /** The sender of the last `accept` or heartbeat, and that message's ballot. */
  private leader: Process | null = null;
  private leaderBallot: Ballot = NO_BALLOT;
  /** Tells the answer to the present read from those to earlier ones. */
  private readNumber = 0;
  private survey: Survey = createSurvey(1);
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  onLeaderMessage(peer: Peer, ballot: Ballot): void {
    // Each read triggers a heartbeat, so asking at every switch between two leaders would loop without a pause.
    if (ballot > this.leaderBallot) this.survey.askedMs = -Infinity;
    this.leaderBallot = ballot;
    if (this.isLeader(peer)) return;
    this.leader = { node: peer.node, incarnation: peer.incarnation, life: peer.life };
    // Even an answered read starts over: if a host has let a failover lose entries, the log may never reach its bound.
    if (this.survey.polled === null) this.beginRead();
  }

  /** Returns false if the message answers another read. */
  onReadBound(peer: Peer, { life, token, bound }: ReadBound): boolean {
    if (life !== this.core.config.life || token !== this.readToken) return false;
    if (this.survey.bound < 0 && this.isLeader(peer)) this.survey.bound = bound;
    return true;
  }

  /** Returns false if the message answers another pre-vote. */
  onPollAnswer({ node, incarnation }: Peer, { ballot, promised }: PreVoteAnswer): boolean {
    if (ballot !== this.pollBallot) return false;
    this.highestPromised = Math.max(this.highestPromised, promised);
    this.survey.answered |= this.core.learner.quorum.bit(node, incarnation);
    return true;
  }

  /** Call after each message. */
  takePossibleSteps(): void {
    const { learner, acceptor, config } = this.core;
    const { survey } = this;
    if (this.leader === null || learner.pendingTakeover !== null) return;
    if (survey.polled === null && survey.bound >= 0 && learner.chosenTo >= survey.bound) {
      survey.polled = learner.membership;
      survey.askedMs = -Infinity;
    }
    if (survey.polled === null) return this.ask([]);
    if (survey.polled === learner.membership) {
      const { quorum } = learner;
      const silent = quorum.voters.filter(
        ({ node, incarnation }) => node !== config.self && (survey.answered & quorum.bit(node, incarnation)) === 0,
      );
      if (silent.length > 0) return this.ask(silent.map(({ node }) => node));
      if (this.lostBallotMax !== null) return acceptor.regainVote(this.highestPromised);
      this.lostBallotMax = this.highestPromised;
    }
    this.survey = createSurvey(survey.number + 1);
    this.beginRead();
    this.ask([]);
  }

  /** Returns the state that determines future behaviour, for `Engine.fingerprint` in tests. */
  state(): readonly unknown[] {
    const { number, bound, polled, answered } = this.survey;
    const progress = [number, this.readNumber, bound, polled?.slot, answered];
    return [this.highestPromised, this.lostBallotMax, this.leader, this.leaderBallot, progress];
  }

  private beginRead(): void {
    this.readNumber++;
    this.survey.bound = -1;
  }

  private isLeader({ node, incarnation, life }: Process): boolean {
    const { leader } = this;
    return leader !== null && leader.node === node && leader.incarnation === incarnation && leader.life === life;
  }

  /** Sends the request for which the survey waits, once per election timeout and for each higher ballot. */
  private ask(silentVoters: readonly number[]): void {
    const { core, survey, leaderBallot, lostBallotMax } = this;
    const leader = this.leader!.node;
    if (core.nowMs - survey.askedMs < core.config.electionTimeoutMs) return;
    survey.askedMs = core.nowMs;
    if (lostBallotMax !== null && leaderBallot <= lostBallotMax)
      core.send([leader], { kind: "reject", ballot: leaderBallot, promised: lostBallotMax });
    else if (survey.bound < 0) core.send([leader], { kind: "read-request", token: this.readToken });
    else core.send(silentVoters, { kind: "pre-vote", ballot: this.pollBallot, chosenTo: core.learner.chosenTo });
  }

  /** The host counts its tokens up from 1. */
  private get readToken(): number {
    return EAGER_TOKEN - this.readNumber;
  }

  /** An answer names no process, but repeats the ballot. So the ballot must differ from those of earlier processes. */
  private get pollBallot(): Ballot {
    const { life, self } = this.core.config;
    const offset = (life % 2 ** 32) * 2 ** 8 + this.survey.number;
    return ballotOf(POLL_COUNTER_MIN + offset, self);
  }
}

function createSurvey(number: number): Survey {
  return { number, bound: -1, polled: null, answered: 0, askedMs: -Infinity };
}
