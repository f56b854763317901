import type { Ballot } from "../ballot.ts";
import type { Entry } from "../entry.ts";
import { type PromiseMessage, SLOT_MAX } from "../message.ts";
import type { Quorum } from "../quorum/quorum.ts";

/** A node that has sent at least one page of its promise. */
interface Promiser {
  readonly node: number;
  readonly incarnation: number;
  /** First slot of the next expected page; above SLOT_MAX once the last page has arrived. */
  pageFrom: number;
  readonly faulty: Set<number>;
}

/**
 * Phase 1 of one ballot. It collects promises. For each slot, it keeps the reported vote with the
 * highest ballot. For slots above a membership change, promises of the new members are needed (rule
 * 11).
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2, phase 1 and P2c; rules 5 to 7.
 */
export class PreparePhase {
  readonly ballot: Ballot;
  /** Highest slot that any promise reported, including unreadable slots. */
  highestReportedSlot: number;
  /**
   * Greatest chosenTo of all promises, and the node that reported it. The candidate must learn
   * every entry up to that slot before it proposes anything (rule 6).
   */
  chosenTo = 0;
  mostInformedNode = 0;
  private readonly promisers: Promiser[] = [];
  private readonly highestVotes = new Map<number, Entry>();

  constructor(ballot: Ballot, chosenTo: number) {
    this.ballot = ballot;
    this.highestReportedSlot = chosenTo;
  }

  /**
   * Adds one page of a promise. Returns the first slot of the next page, 0 if this was the last
   * one, or −1 if this was not the expected page.
   */
  merge(node: number, incarnation: number, page: PromiseMessage): number {
    let promiser = this.find(node, incarnation);
    if (promiser === undefined) {
      promiser = { node, incarnation, pageFrom: page.slotFrom, faulty: new Set() };
      this.promisers.push(promiser);
    }
    if (page.slotFrom !== promiser.pageFrom || promiser.pageFrom > SLOT_MAX) return -1;
    if (page.chosenTo > this.chosenTo) {
      this.chosenTo = page.chosenTo;
      this.mostInformedNode = node;
    }
    for (const vote of page.votes) {
      const highestVote = this.highestVotes.get(vote.slot);
      if (highestVote === undefined || vote.ballot > highestVote.ballot) this.highestVotes.set(vote.slot, vote);
      if (vote.slot > this.highestReportedSlot) this.highestReportedSlot = vote.slot;
    }
    for (const slot of page.faulty) {
      promiser.faulty.add(slot);
      if (slot > this.highestReportedSlot) this.highestReportedSlot = slot;
    }
    promiser.pageFrom = page.slotTo >= SLOT_MAX ? SLOT_MAX + 1 : page.slotTo + 1;
    return page.slotTo >= SLOT_MAX ? 0 : promiser.pageFrom;
  }

  /**
   * Whether `node` has sent all pages of its promise. `incarnation` identifies the disk of `node`.
   */
  isComplete(node: number, incarnation: number): boolean {
    const promiser = this.find(node, incarnation);
    return promiser !== undefined && promiser.pageFrom > SLOT_MAX;
  }

  /**
   * Returns the first slot of the next page that `node` must send; 0 if it has sent no page yet.
   */
  firstSlotOfNextPage(node: number, incarnation: number): number {
    return this.find(node, incarnation)?.pageFrom ?? 0;
  }

  /**
   * Whether a prepare quorum has promised for every slot from `slotFrom` on. A promise does not
   * count for slots that its sender cannot read (rules 5 and 7).
   */
  hasQuorumFrom(quorum: Quorum, slotFrom: number): boolean {
    // A complete promise counts for every slot, except those that it reports as unreadable. So
    // check each slot that a promise reports as unreadable. All other slots have the same result,
    // so it is enough to check one of them, SLOT_MAX.
    const slotsToCheck = new Set<number>([SLOT_MAX]);
    for (const promiser of this.promisers) {
      for (const slot of promiser.faulty) if (slot >= slotFrom) slotsToCheck.add(slot);
    }
    for (const slot of slotsToCheck) {
      let promisingVoters = 0;
      for (const promiser of this.promisers) {
        if (promiser.pageFrom <= SLOT_MAX || promiser.faulty.has(slot)) continue;
        promisingVoters |= quorum.bit(promiser.node, promiser.incarnation);
      }
      if (!quorum.isPrepareQuorum(promisingVoters)) return false;
    }
    return true;
  }

  /** Returns the reported vote for `slot` with the highest ballot; `null` if none was reported. */
  valueAt(slot: number): Entry | null {
    return this.highestVotes.get(slot) ?? null;
  }

  /** Forgets the votes reported for slots up to `slot`, which are chosen. */
  forgetTo(slot: number): void {
    for (const votedSlot of this.highestVotes.keys()) if (votedSlot <= slot) this.highestVotes.delete(votedSlot);
  }

  /**
   * Returns the state for `Engine.fingerprint`. It does not depend on the order in which promises
   * arrived.
   */
  state(): readonly unknown[] {
    const promisers = [...this.promisers].sort((one, other) => one.node - other.node);
    return [this.highestReportedSlot, this.chosenTo, this.mostInformedNode, promisers, this.highestVotes];
  }

  private find(node: number, incarnation: number): Promiser | undefined {
    return this.promisers.find((promiser) => promiser.node === node && promiser.incarnation === incarnation);
  }
}
