import { nameNodes } from "@quorate/base";
import type { PeerMessage } from "@quorate/log";
import { type Entry, nodeOf, showBallot, SLOT_MAX, type Sender } from "@quorate/paxos";
import type { GhostBallot } from "../ghost/ghost-ballot.ts";
import type { GhostNode, WrittenVote } from "../ghost/ghost-node.ts";
import { showValue, type Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/**
 * Checks the leader of each ballot:
 * - Only one process leads in a ballot (B1).
 * - The leader proposes only one value in each slot (B2). If a value may already have been chosen
 *   there in an earlier ballot, the leader proposes this value (B3).
 * - A quorum has promised the ballot, and a quorum has stored each entry that the leader reports as
 *   chosen (B4).
 */
export class ProposerChecker extends Checker {
  /**
   * For each ballot: the slot up to which the checker has verified what the leader reported as
   * chosen.
   */
  readonly #acknowledged = new Map<number, number>();
  /** For each slot: the number of ballots in which an entry was proposed there. */
  readonly #ballotCounts: number[] = [];

  override messageSentBy(node: GhostNode, _sender: Sender, message: PeerMessage): void {
    switch (message.kind) {
      case "prepare":
        return this.#checkBallotOwner(node, message.ballot);
      case "heartbeat":
      case "accept":
        this.#checkBallotOwner(node, message.ballot);
        this.#checkStartSlot(node, message.ballot, message.startSlot);
        return this.#checkAcknowledged(node, message.ballot, message.ackFrom, message.ackTo);
      default:
        return;
    }
  }

  /** Checks B1: only the process that created a ballot uses it (rule 3). */
  #checkBallotOwner(node: GhostNode, ballot: number): void {
    const ghostBallot = this.ghost.ballots.get(ballot);
    if (ghostBallot !== undefined && ghostBallot.node === node.id && ghostBallot.life === node.life) return;
    const owner =
      ghostBallot === undefined
        ? "no node recorded that it started it"
        : `an earlier process of node ${ghostBallot.node} started it`;
    const what = nodeOf(ballot) === node.id ? owner : `that belongs to node ${nodeOf(ballot)}`;
    this.report("B1", `node ${node.id} uses ballot ${showBallot(ballot)}, but ${what}`);
  }

  #checkStartSlot(node: GhostNode, ballot: number, startSlot: number): void {
    const knownStartSlot = this.ghost.ballots.get(ballot)?.startSlot ?? 0;
    if (knownStartSlot !== 0 && knownStartSlot !== startSlot) {
      this.report(
        "B3",
        `node ${node.id} starts ballot ${showBallot(ballot)} at slot ${startSlot}, but had started it at slot ${knownStartSlot}`,
      );
    }
  }

  /**
   * Checks B4 for the slots from `from` to `to`, which the leader reports as chosen. A quorum must
   * have voted there in this ballot. A voter also counts if it already knows that the slot is
   * chosen (rule 15).
   */
  #checkAcknowledged(node: GhostNode, ballot: number, from: number, to: number): void {
    const ghostBallot = this.ghost.ballots.get(ballot);
    if (ghostBallot === undefined) return;
    const { log } = this.ghost;
    let slot = Math.max(from, (this.#acknowledged.get(ballot) ?? 0) + 1);
    for (; slot <= to; slot++) {
      const chosen = slot <= log.chosenTo ? log.chosen(slot) : null;
      const proposed = ghostBallot.proposals.get(slot);
      if (chosen !== null && (proposed === undefined || proposed === chosen) && this.#hasQuorumSupport(slot, ballot))
        continue;
      const votesOnDisks = log.describe(slot, showBallot);
      const says = `node ${node.id} reports slot ${slot} as chosen in ballot ${showBallot(ballot)}`;
      this.report(
        this.#violatedInvariant(slot, ballot),
        `${says}, but no quorum has voted for it: the disks have ${votesOnDisks || "nothing"}`,
      );
      return;
    }
    this.#acknowledged.set(ballot, to);
  }

  /**
   * Whether a quorum has voted in this slot and ballot. A voter that already knows that the slot is
   * chosen counts too.
   */
  #hasQuorumSupport(slot: number, ballot: number): boolean {
    const { log } = this.ghost;
    const { quorum } = log.membershipAt(slot);
    const vote = log.voteIn(slot, ballot);
    let bits = vote === null ? 0 : log.voterBits(slot, vote.voters);
    quorum.voters.forEach((voter, index) => {
      const { member, chosenTo } = this.ghost.node(voter.node);
      if (member.incarnation === voter.incarnation && chosenTo >= slot) bits |= 1 << index;
    });
    return quorum.isAcceptQuorum(bits);
  }

  /**
   * Returns the invariant to report if a slot has no quorum of votes. It is G4 if votes of nodes
   * that are not voters would complete the quorum, because the leader has probably counted them.
   * Otherwise it is B4.
   */
  #violatedInvariant(slot: number, ballot: number): "B4" | "G4" {
    const { log } = this.ghost;
    const vote = log.voteIn(slot, ballot);
    const { members, quorum } = log.membershipAt(slot);
    if (vote === null) return "B4";
    const others = vote.voters.filter(
      ({ node, incarnation }) => !members.voters.some((each) => each.node === node && each.incarnation === incarnation),
    );
    let bits = log.voterBits(slot, vote.voters);
    // Count each vote of a non-voter in place of one missing vote.
    for (let index = 0, uncountedVotes = others.length; index < quorum.voters.length && uncountedVotes > 0; index++) {
      if ((bits & (1 << index)) !== 0) continue;
      bits |= 1 << index;
      uncountedVotes -= 1;
    }
    return others.length > 0 && quorum.isAcceptQuorum(bits) ? "G4" : "B4";
  }

  /**
   * Checks B4 for a new leader: a prepare quorum has promised its ballot, and the promises have
   * reached the leader.
   */
  override leaderOpened(node: GhostNode, ballot: number): void {
    const ghostBallot = this.ghost.ballots.get(ballot);
    if (ghostBallot === undefined || ghostBallot.node !== node.id || ghostBallot.life !== node.life) {
      this.report(
        "B1",
        `node ${node.id} leads in ballot ${showBallot(ballot)}, but this process did not campaign for it`,
      );
      return;
    }
    const { quorum } = this.ghost.log.membershipAt(node.chosenTo + 1);
    let bits = 0;
    quorum.voters.forEach((voter, index) => {
      // Each promise was durable when its message was sent (A2). The voter's disk is not checked
      // again, because it may have been lost since.
      const incarnation =
        voter.node === node.id ? node.member.incarnation : ghostBallot.promises.get(voter.node)?.incarnation;
      if (incarnation === voter.incarnation) bits |= 1 << index;
    });
    if (!quorum.isPrepareQuorum(bits)) {
      const promisingNodes = nameNodes([node.id, ...ghostBallot.promises.keys()]);
      this.report(
        "B4",
        `node ${node.id} leads in ballot ${showBallot(ballot)}, but only ${promisingNodes} promised it, which is not a quorum`,
      );
    }
  }

  override proposed(node: GhostNode, ghostBallot: GhostBallot, entry: Entry, value: Value, before: Value | null): void {
    const { slot } = value;
    const ballot = showBallot(ghostBallot.ballot);
    if (before !== null) {
      this.report(
        "B2",
        `node ${node.id} proposes ${showValue(value)} in slot ${slot}, ballot ${ballot}, but had already proposed ${showValue(before)} there`,
      );
      return;
    }
    const isNew = value.kind === "noop" && value.origin === ghostBallot.ballot;
    if (isNew && this.#isVotedFor(slot)) this.coverage.hit("no-op proposed where a minority had voted");
    this.#countBallot(slot);
    const firstChosenVote = slot <= this.ghost.log.chosenTo ? this.ghost.log.firstChosenVote(slot) : null;
    if (firstChosenVote !== null && firstChosenVote.ballot < ghostBallot.ballot && firstChosenVote.value !== value) {
      const chosen = `${showValue(firstChosenVote.value)} was chosen there in ballot ${showBallot(firstChosenVote.ballot)} at nodes ${firstChosenVote.voters.map((each) => each.node).join(", ")}`;
      this.report(
        "B3",
        `node ${node.id} proposes ${showValue(value)} in slot ${slot}, ballot ${ballot}, but ${chosen}`,
      );
      return;
    }
    this.#checkValueIsSafe(node, ghostBallot, entry, value);
  }

  /**
   * Whether any node has voted for a value other than a no-op in this slot. A new leader may still
   * propose a no-op there, if it received no promise from the nodes that voted. These nodes are
   * then a minority.
   */
  #isVotedFor(slot: number): boolean {
    return this.ghost.log.votes(slot).some(({ value }) => value.kind !== "noop");
  }

  /**
   * Checks that a proposed value is safe (B3): no other value can have been chosen in the slot in
   * an earlier ballot. To know this, the leader needs promises of a prepare quorum that cover the
   * slot.
   *
   * Let b be the highest ballot in which a promise reports a vote for the proposed value, or 0 if
   * there is none. The value is safe if a prepare quorum of the promises reports no vote in a
   * ballot above b.
   */
  #checkValueIsSafe(node: GhostNode, ghostBallot: GhostBallot, entry: Entry, value: Value): void {
    const { log } = this.ghost;
    const { slot } = value;
    const { quorum } = log.membershipIn(ghostBallot.ballot, slot);
    const isProposed = (voted: Value | null): boolean => voted !== null && this.#readVote(voted) === value;
    const reportedBallots: number[] = quorum.voters.map(() => -1);
    let highestBallotOfValue = 0;
    let first: Value | null = null;
    const addReport = (index: number, ballot: number, voted: Value | null): void => {
      reportedBallots[index] = ballot;
      first ??= voted;
      if (voted !== null && voted !== first) this.coverage.hit("promises of two values for one slot");
      if (isProposed(voted)) highestBallotOfValue = Math.max(highestBallotOfValue, ballot);
    };
    quorum.voters.forEach((voter, index) => {
      if (voter.node === node.id) {
        if (voter.incarnation !== node.member.incarnation) return;
        const ownVote = this.#ownVoteBefore(node, ghostBallot, slot);
        if (node.disk.isFaulty(slot) && ownVote === null) return;
        return addReport(index, ownVote?.ballot ?? 0, ownVote?.value ?? null);
      }
      const promise = ghostBallot.promises.get(voter.node);
      if (promise === undefined || promise.incarnation !== voter.incarnation) return;
      if (promise.faulty.has(slot) || slot <= promise.chosenTo) return;
      // The part of the promise that covers this slot has not arrived.
      if (promise.nextPageSlot <= slot && promise.nextPageSlot <= SLOT_MAX) return;
      const vote = promise.votes.get(slot);
      if (vote === undefined || vote.ballot >= ghostBallot.ballot) addReport(index, 0, null);
      else addReport(index, vote.ballot, vote.value);
    });
    // A node that is not a voter counts for no quorum. But its vote still proves that a leader
    // proposed the value in that ballot.
    for (const { nextPageSlot, votes } of ghostBallot.promises.values()) {
      const vote = votes.get(slot);
      if (nextPageSlot > slot && vote !== undefined && isProposed(vote.value) && vote.ballot < ghostBallot.ballot) {
        highestBallotOfValue = Math.max(highestBallotOfValue, vote.ballot);
      }
    }
    let promisedVoterBits = 0;
    let allowingVoterBits = 0;
    reportedBallots.forEach((ballot, index) => {
      if (ballot < 0) return;
      promisedVoterBits |= 1 << index;
      if (ballot <= highestBallotOfValue) allowingVoterBits |= 1 << index;
    });
    if (quorum.isPrepareQuorum(allowingVoterBits)) return;
    const chosenValue = slot <= log.chosenTo ? log.chosen(slot) : null;
    // Rule 6: a leader may always propose a value that it knows to be chosen.
    if (chosenValue === value && node.chosenTo >= slot) return;
    const what = `${showValue(value)} in slot ${slot}, ballot ${showBallot(ghostBallot.ballot)}`;
    const heardPromises = quorum.voters
      .map(
        ({ node: id }, index) =>
          `node ${id} ${reportedBallots[index]! < 0 ? "made no promise for this slot" : reportedBallots[index] === 0 ? "reported no vote" : `reported a vote of ballot ${showBallot(reportedBallots[index]!)}`}`,
      )
      .join(", ");
    const why = quorum.isPrepareQuorum(promisedVoterBits)
      ? "every quorum of promises reports a vote of a higher ballot"
      : "no quorum of promises covers the slot";
    this.report(
      "B3",
      `node ${node.id} proposes ${what} (vote of ${showBallot(entry.ballot)}), but ${why}: ${heardPromises}`,
    );
  }

  /** Returns the value that a leader must propose for a reported vote. After a loss, it may be a no-op. */
  #readVote(voted: Value): Value {
    const replacement = this.ghost.log.takeover?.replacementOf(voted) ?? null;
    return replacement === null ? voted : this.ghost.values.valueOf(replacement);
  }

  /**
   * Returns the leader's own vote in a slot at the time when it prepared this ballot. If it had
   * cast several votes there, returns the one of the highest ballot.
   */
  #ownVoteBefore(node: GhostNode, { ballot, preparedAt }: GhostBallot, slot: number): WrittenVote | null {
    let last: WrittenVote | null = null;
    for (const vote of node.votesWritten(slot)) {
      if (vote.writtenAt <= preparedAt && vote.ballot < ballot && (last === null || vote.ballot > last.ballot))
        last = vote;
    }
    return last;
  }

  #countBallot(slot: number): void {
    this.#ballotCounts[slot] = (this.#ballotCounts[slot] ?? 0) + 1;
    if (this.#ballotCounts[slot] === 3) this.coverage.hit("three leaders in one slot");
  }
}
