import type { AcceptPhase } from "./accept-phase.ts";
import type { Core } from "../core.ts";
import type { OrderOptions, Refusal } from "../engine.ts";
import type { EngineActions } from "../engine-actions.ts";
import { refuseOutdated } from "../membership/outdated-order.ts";
import type { Peer } from "../peers.ts";
import { lacksTooManyEntries } from "../membership/settled-members.ts";

/**
 * Ends a leadership in an orderly way: by a transfer to another node, or because the leader is no
 * longer a voter.
 */
export class Handover {
  /**
   * The node that should take over. 0 means none. While it is set, the leader accepts no new
   * batches.
   */
  successor = 0;
  /** When to cancel the transfer if `successor` has not caught up. */
  private transferUntilMs = Infinity;
  /**
   * When this leader must resign, because it is no longer a voter. Infinity means that it is still
   * a voter.
   */
  private resignAtMs = Infinity;
  private readonly core: Core;
  private readonly actions: EngineActions;

  constructor(core: Core, actions: EngineActions) {
    this.core = core;
    this.actions = actions;
  }

  startTransfer(node: number, options: OrderOptions): Refusal | null {
    const { core } = this;
    const outdated = refuseOutdated(core, options);
    if (outdated !== null) return outdated;
    const voter = core.learner.quorum.voters.find((member) => member.node === node);
    if (voter === undefined || node === core.config.self) return { why: `node ${node} is not another voter` };
    const peer = core.peers.findOrCreate(node, voter.incarnation);
    if (core.nowMs - peer.answeredMs > core.currentElectionTimeoutMs)
      return { why: `node ${node} has not answered for an election timeout` };
    if (lacksTooManyEntries(core, peer))
      return {
        why: `node ${node} lacks too many entries to take over soon. Choose another voter, or wait`,
        isBusy: true,
      };
    this.successor = node;
    this.transferUntilMs = core.nowMs + core.currentElectionTimeoutMs;
    return null;
  }

  /**
   * Resigns in favour of `successor` once that node has the whole log. Its votes say nothing below `startSlot`, and it
   * may be unable to learn those slots, for example without space for a snapshot.
   */
  resignOnceCaughtUp({ startSlot, nextSlot }: AcceptPhase): void {
    if (this.successor === 0) return;
    const { learner, peers } = this.core;
    const voter = learner.quorum.voters.find((member) => member.node === this.successor);
    if (voter === undefined) return void (this.successor = 0);
    const { acceptedTo, chosenTo, isAnswerPresumed } = peers.findOrCreate(voter.node, voter.incarnation);
    const hasWholeLog = chosenTo >= startSlot - 1 && acceptedTo >= nextSlot - 1;
    if (hasWholeLog && !isAnswerPresumed) this.actions.resign("handed over", voter.node);
  }

  /** Whether this node has learned, in this ballot, of members in which it is no voter. */
  get isRemoved(): boolean {
    return this.resignAtMs < Infinity;
  }

  onMembershipChange(): void {
    if (!this.core.isVoter) this.resignAtMs = this.core.nowMs + 2 * this.core.config.electionTimeoutMs;
  }

  /**
   * Resigns if this leader is no longer a voter and the new members can continue without it. For
   * this, an accept quorum of the new voters must know that the membership change is chosen (rule
   * 13). Of the voters that know it, the one that has accepted the most slots should campaign next.
   */
  resignIfRemoved(): void {
    const { learner, peers, isVoter } = this.core;
    const { slot } = learner.membership;
    if (isVoter || slot === 0 || learner.chosenTo < slot) return;
    let informedVoters = 0;
    let bestSuccessor: Peer | null = null;
    for (const [index, voter] of learner.quorum.voters.entries()) {
      const peer = peers.findOrCreate(voter.node, voter.incarnation);
      if (peer.chosenTo < slot) continue;
      informedVoters |= 1 << index;
      if (bestSuccessor === null || peer.acceptedTo > bestSuccessor.acceptedTo) bestSuccessor = peer;
    }
    if (learner.quorum.isAcceptQuorum(informedVoters))
      this.actions.resign("no longer a member", bestSuccessor?.node ?? 0);
  }

  /**
   * After a switchover, returns a new voter that can campaign as soon as it hears that the change is chosen; 0
   * if there is none. Waiting until the new voters confirm that, as `resignIfRemoved` does, would pause the group for
   * two more round trips between the sites. It is not needed, because this node stays a member (rule 13).
   *
   * @param ackFrom - the first slot that a heartbeat can report as chosen.
   */
  findSwitchoverSuccessor(ackFrom: number): number {
    const { learner, peers, config, isVoter } = this.core;
    const { slot, members } = learner.membership;
    if (isVoter || members.standby === undefined || slot < ackFrom) return 0;
    if (!this.core.isMember(config.self, config.incarnation)) return 0;
    const { quorum } = learner;
    const ready = quorum.voters.filter(({ node, incarnation }) => {
      const { acceptedTo, chosenTo } = peers.findOrCreate(node, incarnation);
      return acceptedTo >= slot && chosenTo >= ackFrom - 1;
    });
    const readyVoters = ready.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0);
    // The seed differs among groups, which spreads their leaders.
    return quorum.isAcceptQuorum(readyVoters) ? ready[config.seed % ready.length]!.node : 0;
  }

  /**
   * Cancels a transfer that took too long. Returns true if `resignAtMs` has passed: this leader is
   * no longer a voter, and must resign now.
   */
  checkDeadlines(): boolean {
    const { nowMs } = this.core;
    if (nowMs >= this.resignAtMs) return true;
    if (nowMs >= this.transferUntilMs) this.successor = 0;
    return false;
  }
}
