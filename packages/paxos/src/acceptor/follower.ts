import { type Ballot, isOwner, nodeOf } from "../ballot.ts";
import type { CatchUp } from "../learner/catch-up.ts";
import type { Core } from "../core.ts";
import type { Election } from "../election/election.ts";
import { must } from "../invariants.ts";
import { isLeaseLengthDurable, recordLongerLease } from "../reads/lease-length.ts";
import type { RemovalNotifier } from "../membership/leaving.ts";
import type { Accept, Heartbeat, Prepare } from "../message.ts";
import type { EngineActions } from "../engine-actions.ts";
import type { Peer } from "../peers.ts";
import { EAGER_TOKEN } from "../reads/read-index.ts";

/**
 * The part of a node that responds to candidates and leaders. It promises ballots, votes for
 * entries, grants leases, and marks slots as chosen when the leader says that they are. It reports
 * votes only once they are durable.
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2, phases 1b and 2b; rules 2, 4, 15 and 19.
 */
export class Follower {
  /**
   * Whether the next output should include an `accepted` message. The leader may be waiting for it,
   * to learn up to which slot this node's votes are durable.
   */
  isAcceptedDue = false;
  /** The last slot that the leader has reported as chosen. */
  acknowledgedTo = 0;
  private isEager = false;
  /** The `acceptedTo` and the ballot of the last `accepted` message. */
  private reportedTo = 0;
  private reportedBallot: Ballot = 0;
  private readonly core: Core;
  private readonly election: Election;
  private readonly catchUp: CatchUp;
  private readonly removalNotifier: RemovalNotifier;
  private readonly actions: EngineActions;

  constructor(
    core: Core,
    election: Election,
    catchUp: CatchUp,
    removalNotifier: RemovalNotifier,
    actions: EngineActions,
  ) {
    this.core = core;
    this.election = election;
    this.catchUp = catchUp;
    this.removalNotifier = removalNotifier;
    this.actions = actions;
  }

  onPrepare(peer: Peer, message: Prepare): void {
    const { core } = this;
    const { acceptor } = core;
    const { ballot } = message;
    if (!isOwner(peer.node, ballot)) return core.ignore(peer.node, message.kind, "malformed");
    if (acceptor.abstains) return core.ignore(peer.node, message.kind, "not a voter");
    if (this.removalNotifier.informPeer(peer, message.chosenTo)) return;
    if (core.usesReplacedDisk(peer.node, peer.incarnation, message.chosenTo))
      return core.ignore(peer.node, message.kind, "old disk");
    if (ballot < acceptor.promised)
      return core.send([peer.node], { kind: "reject", ballot, promised: acceptor.promised });
    if (core.grants.forbids(ballot, core.nowMs)) return core.ignore(peer.node, message.kind, "lease granted");
    if (this.promiseBallot(ballot)) this.election.postponeCampaign();
    must(acceptor.promised >= ballot, "a promise is sent only after the ballot was promised (rule 2)");
    if (ballot > this.election.highestSeen) this.election.highestSeen = ballot;
    core.sendWhenDurable([peer.node], acceptor.createPromisePage(message.slotFrom));
  }

  onAccept(peer: Peer, message: Accept): void {
    const { core } = this;
    this.removalNotifier.onLeaderMessage();
    if (!this.followIfValid(peer, message)) return;
    if (!core.acceptor.abstains && core.acceptor.accept(message.entries)) core.ignore(peer.node, message.kind, "gap");
    this.learnAcknowledged(peer.node, message.ballot, message.ackFrom, message.ackTo);
    this.isAcceptedDue = true;
  }

  onHeartbeat(peer: Peer, message: Heartbeat): void {
    const { core } = this;
    this.removalNotifier.onLeaderMessage();
    if (!this.followIfValid(peer, message)) return;
    this.learnAcknowledged(peer.node, message.ballot, message.ackFrom, message.ackTo);
    if (message.chosenTo > core.learner.chosenTo) this.catchUp.fetch(peer.node);
    if (core.acceptor.abstains) return;
    must(message.ballot === core.acceptor.promised, "only the leader of the promised ballot gets a lease (rule 19)");
    const { leaseMs } = core.learner.membership.members;
    const { durable } = core.durability;
    const answer = {
      kind: "heartbeat-answer",
      ballot: message.ballot,
      life: peer.life,
      round: message.round,
      acceptedTo: durable.voteBallot === message.ballot ? durable.acceptedTo : message.startSlot - 1,
      chosenTo: durable.chosenTo,
      grantedMs: leaseMs,
    } as const;
    recordLongerLease(core);
    if (leaseMs > 0) core.grants.grant(message.ballot, peer.incarnation, core.nowMs, leaseMs);
    if (isLeaseLengthDurable(core) && durable.promised === message.ballot) core.send([peer.node], answer);
    else core.sendWhenDurable([peer.node], answer);
  }

  /**
   * Reports this node's durable votes to the leader, if a report is due. Sends nothing if this node
   * has promised a higher ballot than that of the leader (rule 2).
   */
  sendAccepted(): void {
    const { core } = this;
    if (!this.isAcceptedDue) return;
    this.isAcceptedDue = false;
    const { durable } = core.durability;
    const { promised, voteBallot, abstains } = core.acceptor;
    if (
      abstains ||
      voteBallot === 0 ||
      durable.voteBallot !== voteBallot ||
      promised !== voteBallot ||
      durable.promised !== voteBallot
    )
      return;
    const leader = nodeOf(voteBallot);
    if (leader === core.config.self) return;
    // While a new vote is being written to disk, do not send the same `acceptedTo` again. This node
    // reports the new vote once that vote is durable.
    const isRepeated = this.reportedBallot === voteBallot && this.reportedTo === durable.acceptedTo;
    if (isRepeated && durable.acceptedTo < core.acceptor.acceptedTo) return;
    this.reportedBallot = voteBallot;
    this.reportedTo = durable.acceptedTo;
    core.send([leader], {
      kind: "accepted",
      ballot: voteBallot,
      acceptedTo: durable.acceptedTo,
      chosenTo: durable.chosenTo,
    });
    if (!isRepeated) this.askForChoice();
  }

  followEagerly(isEager: boolean): void {
    if (isEager === this.isEager) return;
    this.isEager = isEager;
    this.askForChoice();
  }

  private askForChoice(): void {
    const { core, reportedBallot } = this;
    if (this.isEager && this.reportedTo > core.learner.chosenTo && reportedBallot === core.acceptor.promised)
      core.send([nodeOf(reportedBallot)], { kind: "read-request", token: EAGER_TOKEN });
  }

  /** Promises `ballot`. Returns false if this ballot or a higher one was promised before. */
  private promiseBallot(ballot: Ballot): boolean {
    if (!this.core.acceptor.raisePromise(ballot)) return false;
    this.core.events.push({ kind: "ballot-raised", ballot });
    this.actions.onPromiseRaised();
    return true;
  }

  /**
   * Checks the sender and ballot of an `accept` or heartbeat. If they are valid, treats the sender
   * as leader and returns true. `ackTo` is the last slot that the sender knows to be chosen.
   */
  private followIfValid(peer: Peer, { kind, ballot, startSlot, ackTo: chosenTo }: Accept | Heartbeat): boolean {
    const { core } = this;
    const { acceptor } = core;
    if (!isOwner(peer.node, ballot)) core.ignore(peer.node, kind, "malformed");
    else if (core.usesReplacedDisk(peer.node, peer.incarnation, chosenTo)) core.ignore(peer.node, kind, "old disk");
    else if (ballot < acceptor.promised)
      core.send([peer.node], { kind: "reject", ballot, promised: acceptor.promised });
    else if (core.grants.forbids(ballot, core.nowMs)) core.ignore(peer.node, kind, "lease granted");
    else {
      if (!acceptor.abstains) {
        this.promiseBallot(ballot);
        if (!acceptor.startVoting(ballot, startSlot)) {
          core.ignore(peer.node, kind, "malformed");
          return false;
        }
      }
      // A removed leader may never resign. It does not know the present members, and would interrupt every survey.
      if (chosenTo >= core.learner.membership.slot) this.actions.voteRecovery?.onLeaderMessage(peer, ballot);
      this.election.onLeaderMessage(peer, ballot);
      return true;
    }
    return false;
  }

  /**
   * Marks the slots from `ackFrom` to `ackTo` as chosen, because the leader of `ballot` has
   * acknowledged them. Stops at the first slot where this node has no entry of that ballot or a
   * higher one. An entry of a lower ballot may differ from the chosen entry (rule 15). Fetches the
   * remaining entries from the leader.
   */
  private learnAcknowledged(leader: number, ballot: Ballot, ackFrom: number, ackTo: number): void {
    const { core } = this;
    this.acknowledgedTo = ackTo;
    while (core.learner.chosenTo < ackTo) {
      const next = core.learner.chosenTo + 1;
      const vote = core.votes.get(next);
      if (next < ackFrom || vote === null || vote.ballot < ballot || core.acceptor.isFaulty(next)) break;
      core.learner.markNextChosen(ballot, () => this.actions.onMembershipChange(false));
    }
    core.acceptor.advance();
    core.durability.refreshDurable();
    if (core.learner.chosenTo < ackTo) this.catchUp.fetch(leader);
  }
}
