import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { Entry } from "../entry.ts";
import { must } from "../invariants.ts";
import type { Accept } from "../message.ts";
import type { Peer } from "../peers.ts";
import type { Quorum } from "../quorum/quorum.ts";
import { ThriftyAccepts } from "./thrifty-accepts.ts";

/**
 * Phase 2 of one ballot. It tracks which slots are proposed but not chosen yet, and which entries
 * were sent or must stay in memory. It also tracks which slots the leader may acknowledge, that is,
 * report as chosen.
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2, phase 2, and section 3; rules 4, 8, 10, 15,
 * 16, 67.
 */
export class AcceptPhase {
  readonly ballot: Ballot;
  /** First slot proposed in this ballot. It never changes (rule 6). */
  readonly startSlot: number;
  nextSlot: number;
  /** The entries of this slot and all lower ones have been sent to the followers, except those that `thrifty` spares. */
  sentTo: number;
  readonly thrifty: ThriftyAccepts;
  /**
   * The leader opens, that is, accepts new requests, once this ballot has chosen this slot and this
   * node has applied it (rule 8). 0 means that the slot is not known yet.
   */
  openSlot = 0;
  /**
   * First slot that the leader may acknowledge, that is, report to the followers as chosen. The
   * leader itself has counted the votes for each slot from here to chosenTo (rule 15).
   */
  ackFrom: number;
  /**
   * Slot of the membership change that is proposed but not chosen yet; 0 if there is none. Until it
   * is chosen, the leader proposes nothing in higher slots (rule 10).
   */
  changeSlot = 0;
  bytesInFlight = 0;
  /** The last chosen slot that was announced to all members, and the last for which a follower waits eagerly. */
  announcedTo = 0;
  private awaitedTo = 0;
  private readonly core: Core;

  constructor(core: Core, ballot: Ballot, startSlot: number) {
    this.core = core;
    this.ballot = ballot;
    this.startSlot = startSlot;
    this.nextSlot = startSlot;
    this.sentTo = startSlot - 1;
    this.ackFrom = startSlot;
    this.thrifty = new ThriftyAccepts(core);
  }

  /**
   * Whether the window has room for another batch of `bytes` bytes. The window is the range of
   * slots that are proposed but not yet chosen. While it is empty, it has room for a batch of any
   * size.
   */
  hasRoom(bytes: number): boolean {
    const { limits } = this.core.config;
    const slotsInFlight = this.nextSlot - 1 - this.core.learner.chosenTo;
    return (
      slotsInFlight === 0 || (slotsInFlight < limits.windowSlots && this.bytesInFlight + bytes <= limits.windowBytesMax)
    );
  }

  recordProposal(entry: Entry): void {
    must(entry.slot === this.nextSlot, "a leader proposes in slot order, one value for each slot (rule 3)");
    must(this.changeSlot === 0, "nothing is proposed above an undecided membership change (rule 10)");
    this.nextSlot = entry.slot + 1;
    this.bytesInFlight += entry.bytes.length;
    if (entry.kind === "members") this.changeSlot = entry.slot;
  }

  /** @param votedBy - the voters whose votes have chosen `entry`, as a bit set. */
  recordChosen(entry: Entry, votedBy: number): void {
    this.bytesInFlight -= entry.bytes.length;
    must(this.bytesInFlight >= 0, "only proposed slots become chosen");
    if (entry.slot === this.changeSlot) this.changeSlot = 0;
    this.thrifty.recordChosen(entry, votedBy);
  }

  /**
   * Skips the slots that this node learned as chosen from another node. This leader did not count
   * the votes for them, so it must not acknowledge them (rule 15). It opens only after its ballot
   * has chosen a higher slot (rule 8).
   */
  skipLearnedSlots(): void {
    const { votes, learner } = this.core;
    const { chosenTo } = learner;
    this.thrifty.endSparing();
    this.ackFrom = chosenTo + 1;
    if (this.openSlot <= chosenTo) this.openSlot = 0;
    if (this.changeSlot <= chosenTo) this.changeSlot = 0;
    if (this.nextSlot <= chosenTo) this.nextSlot = chosenTo + 1;
    if (this.sentTo < chosenTo) this.sentTo = chosenTo;
    this.bytesInFlight = 0;
    for (let slot = chosenTo + 1; slot < this.nextSlot; slot++) this.bytesInFlight += votes.get(slot)!.bytes.length;
  }

  /**
   * Returns the watermark of a voter: its votes in this ballot are durable up to this slot. The
   * result is below `startSlot` if the voter has no such votes (rule 16).
   */
  watermarkOf(node: number, incarnation: number): number {
    const { core } = this;
    if (node !== core.config.self) return core.peers.findOrCreate(node, incarnation).acceptedTo;
    const { durable } = core.durability;
    return incarnation === core.config.incarnation && durable.voteBallot === this.ballot ? durable.acceptedTo : -1;
  }

  /** Returns the watermark of each voter (see `watermarkOf`), for `Engine.fingerprint` in tests. */
  watermarks(): readonly number[] {
    const { learner, peers } = this.core;
    return learner.quorum.voters.map((voter) => peers.findOrCreate(voter.node, voter.incarnation).acceptedTo);
  }

  /** Whether some proposed entries were not sent yet. */
  get hasUnsentEntries(): boolean {
    return this.sentTo < this.nextSlot - 1;
  }

  awaitChoice(slot: number): void {
    this.awaitedTo = Math.max(this.awaitedTo, slot);
    this.thrifty.noteDemand();
  }

  /** Whether a follower waits to hear of a slot that is chosen. */
  get owesAnnouncement(): boolean {
    return this.announcedTo < this.awaitedTo && this.announcedTo < this.core.learner.chosenTo;
  }

  /** Sends the proposed entries that were not sent yet, if possible only to the quickest quorum (rule 67). */
  sendThriftily(): void {
    const { core, thrifty } = this;
    if (this.sentTo === this.nextSlot - 2 && thrifty.withhold(core.votes.get(this.sentTo + 1)!)) {
      this.sendAbove(this.sentTo, thrifty.quick);
      this.sentTo += 1;
    } else if (this.hasUnsentEntries || core.nowMs >= thrifty.dueMs) this.sendToAll();
  }

  /** Sends each other member the proposed entries that it was not sent yet. */
  sendToAll(): void {
    const { core, thrifty } = this;
    const { quick, withheldCount } = thrifty;
    const others = core.otherMembers();
    if (withheldCount === 0) this.sendAbove(this.sentTo, others);
    else {
      const spared = others.filter((node) => !quick.includes(node));
      this.sendAbove(this.sentTo, quick);
      this.sendAbove(this.sentTo - withheldCount, spared);
    }
    thrifty.endSparing();
    if (!this.hasUnsentEntries) return;
    this.sentTo = this.nextSlot - 1;
    this.announcedTo = core.learner.chosenTo;
    thrifty.recordBroadcast(this.sentTo);
  }

  private sendAbove(slot: number, to: readonly number[]): void {
    for (let lastSent = slot; lastSent < this.nextSlot - 1;) {
      const accept = this.createAcceptMessage(lastSent + 1, this.nextSlot - 1);
      must(accept !== null, "a leader still has every proposed entry that it has not sent to all members");
      this.core.send(to, accept);
      lastSent += accept.entries.length;
    }
  }

  /**
   * Sends entries again if a follower reports the same `acceptedTo` twice in a row, although the
   * leader has sent entries of higher slots. An `accept` message was then probably lost.
   *
   * @param isLate - whether the link is slow, so that entries sent since the first report may still be on their way.
   */
  resendLost(peer: Peer, acceptedTo: number, isLate: boolean): void {
    const stuck = acceptedTo === peer.acceptedToBefore && acceptedTo < (isLate ? peer.sentToBefore : this.sentTo);
    peer.acceptedToBefore = acceptedTo;
    peer.sentToBefore = this.sentTo;
    if (!stuck) return;
    const repeatedMessage = this.createAcceptMessage(acceptedTo + 1, this.sentTo);
    if (repeatedMessage !== null) this.core.send([peer.node], repeatedMessage);
  }

  /** Returns the lowest slot whose entry must stay in memory, because some member may still have to be sent it. */
  lowestSlotToKeep(): number {
    const { withheldCount } = this.thrifty;
    return Math.min(withheldCount === 0 ? Infinity : this.sentTo - withheldCount + 1, this.lowestSlotToResend());
  }

  /**
   * A follower that still responds may have missed an entry, and the leader must then send it again. A follower that
   * lacks more chosen entries than one message holds fetches them from the log (rule 63).
   */
  private lowestSlotToResend(): number {
    const { core } = this;
    let lowestSlotNeeded = this.nextSlot;
    for (const { node, incarnation } of core.learner.quorum.voters) {
      if (node === core.config.self) continue;
      const peer = core.peers.findOrCreate(node, incarnation);
      if (core.nowMs - peer.answeredMs < core.currentElectionTimeoutMs)
        lowestSlotNeeded = Math.min(lowestSlotNeeded, peer.acceptedTo + 1);
    }
    const { windowSlots, messageBytesMax } = core.config.limits;
    const lowest = Math.max(lowestSlotNeeded, this.nextSlot - windowSlots);
    for (let slot = core.learner.chosenTo, bytes = 0; slot >= lowest; slot--) {
      bytes += core.votes.get(slot)?.bytes.length ?? 0;
      if (bytes > messageBytesMax) return slot + 1;
    }
    return lowest;
  }

  /**
   * Returns an `accept` message for the slots from `slotFrom` to `slotTo`, or for as many of them
   * as fit. `null` if the first entry is no longer in memory.
   */
  private createAcceptMessage(slotFrom: number, slotTo: number): Accept | null {
    const { votes, learner, config } = this.core;
    const { messageEntriesMax, messageBytesMax } = config.limits;
    const entries: Entry[] = [];
    let bytes = 0;
    for (let slot = slotFrom; slot <= slotTo && entries.length < messageEntriesMax; slot++) {
      const entry = votes.get(slot);
      if (entry === null || entry.ballot !== this.ballot) break;
      bytes += entry.bytes.length;
      if (bytes > messageBytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    if (entries.length === 0) return null;
    return {
      kind: "accept",
      ballot: this.ballot,
      startSlot: this.startSlot,
      entries,
      ackFrom: this.ackFrom,
      ackTo: learner.chosenTo,
    };
  }
}

/**
 * Returns the voters that have a durable vote for `slot`, as a bit set.
 *
 * @param watermarkOf - returns the last slot up to which the votes of a voter are durable. All
 * these votes must belong to the same ballot (rule 16).
 */
export function votersWithVote(
  slot: number,
  quorum: Quorum,
  watermarkOf: (node: number, incarnation: number) => number,
): number {
  let matchingVoters = 0;
  for (let index = 0; index < quorum.voters.length; index++) {
    const voter = quorum.voters[index]!;
    if (watermarkOf(voter.node, voter.incarnation) >= slot) matchingVoters |= 1 << index;
  }
  return matchingVoters;
}
