import type { PeerMessage, StoredRecord } from "@quorate/log";
import {
  type DurableState,
  type DurableRecord,
  type HeartbeatAnswer,
  type Output,
  type PromiseMessage,
  showBallot,
  SLOT_MAX,
  type Sender,
} from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { showValue, type Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** The slot up to which a node's acknowledgements in a ballot were verified against its disk. */
interface VerifiedSlots {
  readonly ballot: number;
  slotTo: number;
}

/**
 * Checks A1 to A5 and W1 for promises, votes and messages of an acceptor. When the acceptor sends a
 * message, its disk must already have the promises and votes that the message reports.
 */
export class AcceptorChecker extends Checker {
  readonly #verified = new Map<GhostNode, VerifiedSlots>();

  override replicaRecovered(node: GhostNode, durable: DurableState): void {
    this.#verified.delete(node);
    const { everPromised: promised } = node;
    if (durable.promised < promised && !durable.promisedLost) {
      this.report(
        node.everDurable.hasLeft ? "W1" : "A1",
        `node ${node.id} restarts with promised ballot ${showBallot(durable.promised)}, but had promised ${showBallot(promised)} on disk`,
      );
    }
  }

  override recordProduced(node: GhostNode, record: DurableRecord, value: Value | null): void {
    if (record.kind === "promised" && record.ballot < node.promised) {
      const ballots = `${showBallot(record.ballot)} after ${showBallot(node.promised)}`;
      this.report("A1", `node ${node.id} promises ballot ${ballots}`);
    }
    if (record.kind !== "accepted") return;
    const { slot, ballot } = record.entry;
    const chosen = slot <= this.ghost.log.chosenTo ? this.ghost.log.chosen(slot) : null;
    if (chosen !== value && ballot !== node.promised) {
      const promised = `its promised ballot is ${showBallot(node.promised)}`;
      this.report(
        "A3",
        `node ${node.id} accepts an entry of ballot ${showBallot(ballot)} in slot ${slot}, but ${promised}`,
      );
    }
    for (const before of node.votesWritten(slot)) {
      if (before.ballot === ballot && before.value !== value) {
        const bothValues = `${showValue(before.value)} and ${showValue(value!)}`;
        this.report(
          "A4",
          `node ${node.id} votes for two values in slot ${slot}, ballot ${showBallot(ballot)}: ${bothValues}`,
        );
      }
    }
  }

  override outputProduced(node: GhostNode, output: Output): void {
    if (output.promised < node.promised) {
      const ballots = `${showBallot(output.promised)} as its promised ballot, but has promised ${showBallot(node.promised)} on disk`;
      this.report("A3", `node ${node.id} reports ${ballots}`);
    }
  }

  override recordDurable(node: GhostNode, record: StoredRecord): void {
    if (record.kind === "faulty") this.#verified.delete(node);
  }

  override messageSentBy(node: GhostNode, _sender: Sender, message: PeerMessage): void {
    switch (message.kind) {
      case "prepare":
        return this.#checkPromiseIsDurable(node, message.ballot, "prepare");
      case "promise":
        this.#checkPromiseIsDurable(node, message.ballot, "promise");
        return this.#checkPromise(node, message);
      case "accepted":
        this.#checkPromiseIsDurable(node, message.ballot, "accepted");
        this.#checkVotesAreDurable(node, message.ballot, message.acceptedTo, "accepted");
        return this.#checkChosenIsDurable(node, message.chosenTo, "accepted");
      case "heartbeat-answer":
        return this.#checkHeartbeatAnswer(node, message);
      case "pre-vote-answer":
        return this.#checkChosenIsDurable(node, message.chosenTo, "pre-vote-answer");
      case "reject":
        this.coverage.hit("ballot rejected");
        return;
      default:
        return;
    }
  }

  #checkHeartbeatAnswer(node: GhostNode, message: HeartbeatAnswer): void {
    this.#checkPromiseIsDurable(node, message.ballot, "heartbeat-answer");
    this.#checkVotesAreDurable(node, message.ballot, message.acceptedTo, "heartbeat-answer");
    this.#checkChosenIsDurable(node, message.chosenTo, "heartbeat-answer");
    if (message.grantedMs > node.disk.leaseMsMax) {
      const grant = `a lease of ${message.grantedMs} ms, but its disk records only ${node.disk.leaseMsMax} ms`;
      this.report(
        "A2",
        `node ${node.id} grants ballot ${showBallot(message.ballot)} ${grant}${describeLastSync(node)}`,
      );
    }
  }

  #checkPromiseIsDurable(node: GhostNode, ballot: number, kind: string): void {
    if (node.disk.promised < ballot) {
      const promisedOnDisk = `the highest ballot promised on its disk is ${showBallot(node.disk.promised)}`;
      this.report(
        "A2",
        `node ${node.id} sends "${kind}" for ballot ${showBallot(ballot)}, but ${promisedOnDisk}${describeLastSync(node)}`,
      );
    }
    if (kind !== "prepare" && (ballot < node.promisedBefore || ballot > node.promised)) {
      const promised = `its promised ballot is ${showBallot(node.promised)}`;
      this.report("A3", `node ${node.id} sends "${kind}" for ballot ${showBallot(ballot)}, but ${promised}`);
    }
  }

  /**
   * Checks an acknowledgement. For each slot from the first one of the ballot up to `acceptedTo`,
   * the disk must have a vote in this ballot, or the value that was chosen.
   */
  #checkVotesAreDurable(node: GhostNode, ballot: number, acceptedTo: number, kind: string): void {
    const ghostBallot = this.ghost.findBallot(ballot);
    if (ghostBallot === undefined || ghostBallot.startSlot === 0) {
      if (acceptedTo > 0) {
        this.report("A2", `node ${node.id} sends "${kind}" for ballot ${showBallot(ballot)}, in which no node led`);
      }
      return;
    }
    let verified = this.#verified.get(node);
    if (verified?.ballot !== ballot)
      this.#verified.set(node, (verified = { ballot, slotTo: ghostBallot.startSlot - 1 }));
    while (verified.slotTo < acceptedTo) {
      const slot = verified.slotTo + 1;
      const vote = node.disk.votes.get(slot);
      if (vote?.ballot !== ballot && slot > node.chosenDurableTo(this.ghost.log)) {
        const chosen = this.ghost.log.chosen(slot);
        if (vote === undefined || chosen !== vote.value) {
          const lacks = `its disk has ${vote === undefined ? "nothing" : `a vote in ${showBallot(vote.ballot)}`} in slot ${slot}`;
          const says = `"${kind}" for all slots up to ${acceptedTo} in ballot ${showBallot(ballot)}`;
          this.report("A2", `node ${node.id} sends ${says}, but ${lacks}${describeLastSync(node)}`);
          return;
        }
      }
      verified.slotTo = slot;
    }
  }

  #checkChosenIsDurable(node: GhostNode, chosenTo: number, kind: string): void {
    if (chosenTo <= node.chosenDurableTo(this.ghost.log)) return;
    const durableChosen = `its disk has the chosen entries only up to slot ${node.chosenDurableTo(this.ghost.log)}`;
    this.report(
      "A2",
      `node ${node.id} reports slot ${chosenTo} as chosen in "${kind}", but ${durableChosen}${describeLastSync(node)}`,
    );
  }

  /**
   * Checks A5 for one page of a promise. For each slot that it covers, the page must report the
   * highest vote that the node cast there before the prepare message arrived. Also checks A2: each
   * reported vote is durable.
   */
  #checkPromise(node: GhostNode, page: PromiseMessage): void {
    const { ballot } = page;
    const from = Math.max(page.slotFrom, page.chosenTo + 1);
    if (page.votes.length > 0) this.coverage.hit("promise with a vote");
    if (page.chosenTo > this.ghost.log.chosenTo) {
      const chosen = `only the slots up to ${this.ghost.log.chosenTo} are chosen`;
      this.report(
        "A5",
        `node ${node.id} promises ballot ${showBallot(ballot)} and reports slot ${page.chosenTo} as chosen, but ${chosen}`,
      );
    }
    for (const vote of page.votes) {
      const value = this.ghost.values.valueOf(vote);
      const durableVote = node.disk.votes.get(vote.slot);
      const isVoteOnDisk =
        durableVote !== undefined &&
        (durableVote.ballot > vote.ballot || (durableVote.ballot === vote.ballot && durableVote.value === value));
      if (isVoteOnDisk || vote.slot <= node.disk.snapshotTo) continue;
      const says = `a vote of ballot ${showBallot(vote.ballot)} in slot ${vote.slot} in its promise of ${showBallot(ballot)}`;
      this.report("A2", `node ${node.id} reports ${says}, which is not on its disk${describeLastSync(node)}`);
    }
    const askedAt = node.prepareReceivedAt.get(ballot);
    if (askedAt === undefined) {
      this.report("A5", `node ${node.id} promises ballot ${showBallot(ballot)}, which no candidate requested`);
      return;
    }
    const top = page.slotTo === SLOT_MAX ? node.highestVotedSlot : Math.min(page.slotTo, node.highestVotedSlot);
    for (let slot = from; slot <= top; slot++) this.#checkVoteIsReported(node, page, slot, askedAt);
  }

  #checkVoteIsReported(node: GhostNode, page: PromiseMessage, slot: number, askedAt: number): void {
    if (page.faulty.includes(slot)) return;
    let highest = 0;
    for (const vote of node.votesWritten(slot))
      if (vote.writtenAt < askedAt && vote.ballot > highest) highest = vote.ballot;
    if (highest === 0) return;
    const reportedVote = page.votes.find((vote) => vote.slot === slot);
    if (reportedVote !== undefined && reportedVote.ballot >= highest) return;
    const vote = `its vote of ballot ${showBallot(highest)} in slot ${slot}`;
    const instead =
      reportedVote === undefined
        ? "does not report"
        : `reports only ballot ${showBallot(reportedVote.ballot)} instead of`;
    this.report("A5", `node ${node.id} promises ballot ${showBallot(page.ballot)}, but ${instead} ${vote}`);
  }
}

function describeLastSync(node: GhostNode): string {
  return ` (its last sync ended at ${node.lastSyncMs.toFixed(3)} ms)`;
}
