import { brandClass } from "../brand-class.ts";
import { type Ballot, NO_BALLOT } from "../ballot.ts";
import { must } from "../invariants.ts";
import type { Quorum } from "../quorum/quorum.ts";

/**
 * Single-decree Paxos: any number of proposers agree on one value. The replicated log runs this
 * algorithm once per slot, and all slots of a ballot share the first phase:
 *
 * | here | in the log |
 * |---|---|
 * | `SynodAcceptor` | `Acceptor`: one promised ballot for all slots, one vote for each slot |
 * | `SynodProposer.promised` | `PreparePhase.merge`, `valueAt`: the same for each slot |
 * | `SynodProposer.accepted` | `AcceptPhase`, `votersWithVote`: watermarks instead of single votes |
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2; *The Part-Time Parliament*, section 2.3.
 */

/** A vote of an acceptor. */
export interface SynodVote<Value> {
  readonly ballot: Ballot;
  readonly value: Value;
}

/**
 * An acceptor's reply to `prepare`. The acceptor will never vote in a ballot below `ballot`. `vote`
 * is its last vote; `null` if it never voted.
 */
export interface SynodPromise<Value> {
  readonly ballot: Ballot;
  readonly vote: SynodVote<Value> | null;
}

/**
 * An acceptor of single-decree Paxos. The caller must make both fields durable before it sends the
 * result of `prepare` or `accept`.
 */
export class SynodAcceptor<Value> {
  promised: Ballot = NO_BALLOT;
  vote: SynodVote<Value> | null = null;

  /**
   * Phase 1b: promises `ballot` and returns the last vote. Returns `null` if this acceptor has
   * promised a higher ballot (rule 2).
   */
  prepare(ballot: Ballot): SynodPromise<Value> | null {
    if (ballot < this.promised) return null;
    this.promised = ballot;
    return { ballot, vote: this.vote };
  }

  /**
   * Phase 2b: votes for `value` in `ballot`, which also promises that ballot. Returns false if this
   * acceptor has promised a higher ballot (rule 2).
   */
  accept(ballot: Ballot, value: Value): boolean {
    if (ballot < this.promised) return false;
    this.promised = ballot;
    this.vote = { ballot, value };
    return true;
  }

  static {
    brandClass(this, "SynodAcceptor");
  }
}

/**
 * A proposer of single-decree Paxos, for one ballot. Use a new ballot after a restart: a proposer
 * that forgot its proposal could propose a second value in the same ballot (rule 3).
 */
export class SynodProposer<Value> {
  readonly ballot: Ballot;
  private readonly quorum: Quorum;
  private readonly ownValue: Value;
  private promisingVoters = 0;
  private acceptingVoters = 0;
  private highestVote: SynodVote<Value> | null = null;
  private proposal: SynodVote<Value> | null = null;

  /** @param ownValue - the value to propose if no acceptor reports a vote. */
  constructor(ballot: Ballot, quorum: Quorum, ownValue: Value) {
    must(ballot > NO_BALLOT, "a proposer has a ballot of its own");
    this.ballot = ballot;
    this.quorum = quorum;
    this.ownValue = ownValue;
  }

  /**
   * Records a promise. Once a prepare quorum has promised, returns the proposal to send with
   * `accept`; `null` before that.
   *
   * The proposal has the reported value with the highest ballot, since only that value may have
   * been chosen already. If no vote was reported, it has this proposer's own value. Later promises
   * never change it.
   */
  promised(node: number, incarnation: number, promise: SynodPromise<Value>): SynodVote<Value> | null {
    if (promise.ballot !== this.ballot || this.proposal !== null) return this.proposal;
    const bit = this.quorum.bit(node, incarnation);
    if (bit === 0) return null;
    this.promisingVoters |= bit;
    const { vote } = promise;
    if (vote !== null && (this.highestVote === null || vote.ballot > this.highestVote.ballot)) this.highestVote = vote;
    if (this.quorum.isPrepareQuorum(this.promisingVoters)) {
      this.proposal = {
        ballot: this.ballot,
        value: this.highestVote === null ? this.ownValue : this.highestVote.value,
      };
    }
    return this.proposal;
  }

  /**
   * Records the vote of an acceptor in `ballot`. Returns whether the value is chosen: an accept
   * quorum of distinct voters voted for it in this one ballot (rule 16).
   */
  accepted(node: number, incarnation: number, ballot: Ballot): boolean {
    if (this.proposal !== null && ballot === this.ballot) this.acceptingVoters |= this.quorum.bit(node, incarnation);
    return this.quorum.isAcceptQuorum(this.acceptingVoters);
  }

  static {
    brandClass(this, "SynodProposer");
  }
}
