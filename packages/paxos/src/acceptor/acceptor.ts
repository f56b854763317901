import type { Ballot } from "../ballot.ts";
import { type EngineLimits, slotsAheadMax } from "../config.ts";
import type { Durability } from "./durability.ts";
import { type Entry, ENTRY_OVERHEAD_BYTES } from "../entry.ts";
import { must } from "../invariants.ts";
import type { Learner } from "../learner/learner.ts";
import { type PromiseMessage, SLOT_MAX } from "../message.ts";
import type { Damage } from "../output/output.ts";
import type { DurableState } from "./record.ts";
import type { SlotWindow } from "./slot-window.ts";

/**
 * Maximum number of unreadable slots that one page of a promise reports. A promise can be long, so
 * it is sent in pages.
 */
const FAULTY_IN_PAGE_MAX = 4_096;

/**
 * The Paxos acceptor. It keeps the promised ballot, the votes for the latest slots, and the set of
 * unreadable slots. For each change of this state, it creates a record for the disk. No message
 * reports a change before its record is durable; {@link Durability} ensures this.
 *
 * Source: L. Lamport, *Paxos Made Simple*, section 2.2, P1a; rules 1 to 5.
 */
export class Acceptor {
  promised: Ballot;
  /** The ballot in which this node votes. `startSlot` and `acceptedTo` belong to this ballot. */
  voteBallot: Ballot = 0;
  /** First slot that the leader proposed in voteBallot. */
  startSlot = 0;
  /**
   * Every slot from startSlot to here is accepted in voteBallot, or known to be chosen (rule 4).
   */
  acceptedTo = 0;
  /**
   * Whether the record of the promised ballot may be missing from this disk. If so, this disk must
   * neither promise nor accept until `regainVote` (rule 5).
   */
  abstains: boolean;
  /** Slots whose record on disk is unreadable. */
  readonly faulty: Set<number>;
  /** How many slots are unreadable or were repaired, for status output. */
  damage: Damage;
  readonly votes: SlotWindow;
  /**
   * Entries of voteBallot that arrived before the entries of lower slots. They do not count as
   * votes yet.
   */
  private readonly earlyEntries = new Map<number, Entry>();
  private readonly durability: Durability;
  private readonly learner: Learner;
  private readonly limits: EngineLimits;

  constructor(
    durable: DurableState,
    votes: SlotWindow,
    learner: Learner,
    durability: Durability,
    limits: EngineLimits,
  ) {
    this.promised = Math.max(durable.promised, ...durable.memberships.map(({ floor }) => floor));
    this.abstains = durable.promisedLost;
    this.faulty = new Set(durable.faulty.filter((slot) => slot > durable.base));
    this.damage = { faulty: this.faulty.size, repaired: 0, abstains: this.abstains };
    this.votes = votes;
    this.learner = learner;
    this.durability = durability;
    this.limits = limits;
  }

  /**
   * Promises `ballot`, which rules out votes in lower ballots. Returns false if this ballot or a
   * higher one was promised before.
   */
  raisePromise(ballot: Ballot): boolean {
    if (ballot <= this.promised) return false;
    this.promised = ballot;
    this.durability.record({ kind: "promised", ballot });
    must(this.voteBallot < this.promised, "a node has voted only in ballots that it promised before");
    return true;
  }

  /**
   * Returns a promise with one page of this node's votes, from `slotFrom` on (rules 2, 5 and 6).
   */
  createPromisePage(slotFrom: number): PromiseMessage {
    const { chosenTo } = this.learner;
    const from = Math.max(slotFrom, chosenTo + 1);
    const votes: Entry[] = [];
    let bytes = 0;
    let slotTo = SLOT_MAX;
    for (let slot = from; slot <= this.votes.lastSlot; slot++) {
      const vote = this.votes.get(slot);
      if (vote === null) continue;
      const isPageFull =
        votes.length >= this.limits.messageEntriesMax || bytes + vote.bytes.length > this.limits.messageBytesMax;
      if (isPageFull && votes.length > 0) {
        slotTo = slot - 1;
        break;
      }
      // A promise may wait for the disk, and be proposed again, after the host has freed the vote (`Engine.firstHeldSlot`).
      votes.push({ ...vote, bytes: new Uint8Array(vote.bytes) });
      bytes += vote.bytes.length;
    }
    let faulty = [...this.faulty].filter((slot) => slot >= from && slot <= slotTo).sort((a, b) => a - b);
    if (faulty.length > FAULTY_IN_PAGE_MAX) {
      slotTo = faulty[FAULTY_IN_PAGE_MAX]! - 1;
      faulty = faulty.slice(0, FAULTY_IN_PAGE_MAX);
      while (votes.length > 0 && votes.at(-1)!.slot > slotTo) votes.pop();
    }
    return {
      kind: "promise",
      ballot: this.promised,
      slotFrom,
      slotTo,
      chosenTo,
      votes,
      faulty,
    };
  }

  /**
   * Starts to vote in `ballot`, which must be the promised ballot. `startSlot` is the first slot
   * that its leader proposes. Returns false if the leader named another startSlot for this ballot
   * before.
   */
  startVoting(ballot: Ballot, startSlot: number): boolean {
    must(ballot === this.promised, "a node accepts entries only in the ballot that it promised");
    if (this.voteBallot === ballot) return this.startSlot === startSlot;
    this.voteBallot = ballot;
    this.startSlot = startSlot;
    this.acceptedTo = startSlot - 1;
    this.earlyEntries.clear();
    this.advance();
    this.durability.refreshDurable();
    return true;
  }

  /**
   * Votes for consecutive entries of voteBallot. Returns true if this node could not vote for all
   * of them, usually because an entry of a lower slot is missing.
   */
  accept(entries: readonly Entry[]): boolean {
    const acceptedToBefore = this.acceptedTo;
    for (const entry of entries) {
      if (entry.slot <= this.acceptedTo) continue;
      if (entry.slot === this.acceptedTo + 1 && entry.slot - this.learner.chosenTo <= this.slotsAheadMax) {
        this.vote(entry);
        this.advance();
      } else if (entry.slot - this.learner.chosenTo <= this.slotsAheadMax) {
        this.earlyEntries.set(entry.slot, entry);
      }
    }
    must(this.acceptedTo >= acceptedToBefore, "the watermark of a ballot never falls (rule 4)");
    return entries[entries.length - 1]!.slot > this.acceptedTo;
  }

  /**
   * Raises `acceptedTo` as far as possible. It may pass a slot only if the slot is known to be
   * chosen, or if this node has voted there in voteBallot (rule 4). Also votes for early entries
   * that now follow without a gap.
   *
   * If the entry of a slot has a ballot above voteBallot, the slot is chosen, too. This node has
   * never voted in such a ballot, so it received the entry from a node that knew it to be chosen.
   * This node may have forgotten this at a restart, because chosenTo need not be on disk (rule 17).
   */
  advance(): void {
    for (;;) {
      const next = this.acceptedTo + 1;
      if (next <= this.learner.chosenTo) {
        this.acceptedTo = this.learner.chosenTo;
        continue;
      }
      const vote = this.votes.get(next);
      const isLearned = vote !== null && this.voteBallot > 0 && vote.ballot > this.voteBallot;
      if (isLearned || (vote !== null && vote.ballot === this.voteBallot && !this.isFaulty(next))) {
        this.acceptedTo = next;
        continue;
      }
      const early = this.earlyEntries.get(next);
      if (early === undefined || this.voteBallot !== this.promised) break;
      this.earlyEntries.delete(next);
      this.vote(early);
    }
    if (this.earlyEntries.size > 0)
      for (const slot of this.earlyEntries.keys()) if (slot <= this.acceptedTo) this.earlyEntries.delete(slot);
    must(this.acceptedTo >= this.learner.chosenTo, "the watermark covers every slot that is known chosen");
  }

  /**
   * Returns the entries that arrived before those of lower slots, for `Engine.fingerprint` in
   * tests.
   */
  entriesAboveGap(): ReadonlyMap<number, Entry> {
    return this.earlyEntries;
  }

  /**
   * Stores the chosen entry of slot chosenTo + 1, which another node has sent. The entry keeps the
   * ballot that it has at that node (rule 1). If this node has voted for the slot in the same
   * ballot or a higher one, it keeps its own vote instead.
   */
  learn(entry: Entry): void {
    must(entry.slot === this.learner.chosenTo + 1, "entries are learned in slot order");
    const ownVote = this.votes.get(entry.slot);
    if (ownVote !== null && ownVote.ballot >= entry.ballot && !this.isFaulty(entry.slot)) {
      must(
        isSameValue(ownVote, entry),
        `slot ${entry.slot}: a vote in ballot ${ownVote.ballot} holds the value chosen below it`,
      );
      return;
    }
    this.store(entry);
  }

  /**
   * Whether `entry`, which another node reports as chosen, is consistent with this node's own vote.
   * If this node voted in the same ballot or a higher one, its vote must be for the same value. If
   * the result is false, one of the two nodes is wrong, and the caller must ignore the entry.
   */
  isConsistentWithVote(entry: Entry): boolean {
    const ownVote = this.votes.get(entry.slot);
    return (
      ownVote === null || ownVote.ballot < entry.ballot || this.isFaulty(entry.slot) || isSameValue(ownVote, entry)
    );
  }

  /** The memory of the votes and early entries above chosenTo. */
  get undecidedBytes(): number {
    let bytes = 0;
    for (let slot = this.learner.chosenTo + 1; slot <= this.votes.lastSlot; slot++) {
      const vote = this.votes.get(slot);
      if (vote !== null) bytes += ENTRY_OVERHEAD_BYTES + vote.bytes.length;
    }
    for (const entry of this.earlyEntries.values()) bytes += ENTRY_OVERHEAD_BYTES + entry.bytes.length;
    return bytes;
  }

  get hasUndecidedFaults(): boolean {
    return [...this.faulty].some((slot) => slot > this.learner.chosenTo);
  }

  isFaulty(slot: number): boolean {
    return this.faulty.has(slot);
  }

  /**
   * Drops the votes for all slots up to `slot`, which an installed snapshot covers. None of these
   * slots counts as unreadable any more.
   */
  onSnapshotInstalled(slot: number): void {
    this.votes.dropTo(slot);
    must(slot <= this.learner.chosenTo, "only votes of chosen slots are dropped (rule 2)");
    let repaired = 0;
    for (const faulty of this.faulty) if (faulty <= slot && this.faulty.delete(faulty)) repaired++;
    if (repaired > 0) {
      this.countRepaired(repaired);
      this.recordFaulty();
    }
    if (this.voteBallot > 0 && this.acceptedTo < slot) this.acceptedTo = slot;
    this.advance();
    must(this.votes.firstSlot > slot, "no vote is kept that a snapshot covers");
  }

  /**
   * Ends the abstention. The caller must know that no lost vote above chosenTo can have chosen an entry, and that no
   * leader above `ballot` can use a lost promise (rule 5).
   */
  regainVote(ballot: Ballot): void {
    must(this.abstains, "only a node that abstains regains its vote");
    const { chosenTo } = this.learner;
    this.raisePromise(ballot);
    for (const slot of this.faulty) if (slot > chosenTo) this.faulty.delete(slot);
    this.abstains = false;
    this.damage = { ...this.damage, faulty: this.faulty.size, abstains: false };
    this.durability.record({ kind: "chosen", slot: chosenTo });
    this.durability.record({ kind: "faulty", slots: [...this.faulty].sort((a, b) => a - b), regainedAt: chosenTo });
  }

  private countRepaired(slotCount: number): void {
    this.damage = { ...this.damage, faulty: this.faulty.size, repaired: this.damage.repaired + slotCount };
  }

  /**
   * This node accepts entries only for this many slots above the last slot that it knows to be
   * chosen.
   */
  private get slotsAheadMax(): number {
    return slotsAheadMax(this.limits);
  }

  private vote(entry: Entry): void {
    must(entry.ballot === this.voteBallot && entry.ballot === this.promised, "a vote is cast in the promised ballot");
    const ownVote = this.votes.get(entry.slot);
    must(ownVote === null || ownVote.ballot <= entry.ballot, "a vote never replaces one of a higher ballot");
    must(!this.abstains, "a node whose promise may be lost never votes");
    must(entry.slot === this.acceptedTo + 1, "votes of a ballot are cast in slot order, without a gap (rule 4)");
    this.store(entry);
  }

  private store(entry: Entry): void {
    must(entry.slot > this.learner.chosenTo, "no record replaces the entry of a chosen slot (rule 62)");
    this.votes.set(entry);
    this.durability.record({ kind: "accepted", entry });
    if (this.faulty.delete(entry.slot)) this.countRepaired(1);
  }

  private recordFaulty(): void {
    const slots = [...this.faulty].sort((a, b) => a - b);
    this.durability.record({ kind: "faulty", slots });
  }
}

function isSameValue(one: Entry, other: Entry): boolean {
  return one.origin === other.origin && one.kind === other.kind && one.bytes.length === other.bytes.length;
}
