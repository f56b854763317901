/**
 * Folds the records of one group into its durable state, except the votes: the promised ballot, the memberships and the
 * faulty slots. It also knows the segment of each fact, which must be copied before that segment is removed.
 *
 * 1. `applyRecord` takes each durable record in log order, from recovery and then from the running log.
 * 2. A record that is lost but still identified costs only its own content (`noteLostRecord`).
 * 3. Damage of unknown content puts the promise and all unchosen votes in doubt (`noteUnknownLoss`).
 * 4. The group's next record restores the promise, and bounds the faulty slots (`applySummary`). A witness does the same,
 *    or shows that the group has lost nothing (`applyWitness`). Without either, the promise is lost.
 * 5. `toDurable` returns the state from which the engine starts.
 *
 * Invariants:
 * - Votes in doubt become faulty slots before an engine starts, unless a witness has cleared them.
 * - The engine gets no vote for a faulty slot that is known to be chosen, because it may predate the chosen entry.
 * - The promised ballot is at least that of the last `promised` record, so a copy never lowers it.
 */
import { type DurableState, type Entry, type MembershipEpoch, type HeardPeer, must } from "@quorate/paxos";
import { RecordType } from "./format.ts";
import type { GroupSummary } from "./group-summary.ts";
import { type LostRecord, type StoredRecord, type TrimRecord } from "./record-codec.ts";
import { FAULTY_SLOTS_MAX } from "./record-payload.ts";
import { lendEntry, type SlotIndex } from "./slot-index.ts";
import type { LastWrite } from "./witness.ts";

/** A durable fact: its record, and the segment that contains the record. */
export interface PlacedFact {
  readonly record: StoredRecord;
  readonly segment: number;
}

/** Damage that may have had records of a group, and the facts to restore if it had none. */
interface Doubt {
  /** Where the first damage since the group's last readable record begins; see `logSectorOf`. */
  readonly fromSector: number;
  readonly lostAbove: number;
  readonly hasLeft: boolean;
  readonly mustRecordLoss: boolean;
}

export class GroupFacts {
  /** Facts by kind, except memberships, which are in `#membershipFacts` by slot. */
  readonly #facts = new Map<StoredRecord["kind"], PlacedFact>();
  readonly #membershipFacts = new Map<number, PlacedFact>();
  /**
   * Slots whose vote may be lost (rule 5). A slot is repaired when a new vote or the chosen entry
   * is recorded for it.
   */
  readonly #faulty = new Set<number>();
  /**
   * The votes in all slots above this one may be lost, because a part of the log is damaged.
   * Infinity if no vote may be lost. The next readable record repeats the highest slot in which the
   * group had voted. The slots up to there are then marked as damaged, and this field is Infinity
   * again.
   */
  #lostAbove = Number.POSITIVE_INFINITY;
  /** The highest slot that any record mentions. */
  #slotLast = 0;
  /**
   * The kinds of records of which recovery has already read an original. Recovery ignores later
   * copies of these kinds, because they are not newer.
   *
   * Copies exist because the log removes old segments. Before that, it copies the records that are
   * still needed to its end.
   */
  readonly #kindsSeen = new Set<StoredRecord["kind"]>();
  #promised = 0;
  /**
   * The ballot of the last `promised` record. The promised ballot may be higher, because a vote
   * also promises its ballot (rule 2).
   */
  #lastPromisedRecord = 0;
  #base = 0;
  #chosenTo = 0;
  /** The value of `#chosenTo` when {@link beginDamagedPart} was last called. */
  #chosenToBeforeDamage = 0;
  #leaseMsMax = 0;
  #oldestLeaseMembershipSlot = 0;
  #heardPeers: readonly HeardPeer[] = [];
  #trim: TrimRecord | null = null;
  /**
   * Set if the record of the promised ballot may be lost. The next readable record of the group
   * ends this doubt, because every record repeats the promised ballot.
   */
  #doubt: Doubt | null = null;
  /** Whether the promised ballot counts as lost until a record says that the node has regained its vote. */
  #isPromiseCertainlyLost = false;
  /** Whether too many slots are damaged to mark them. They may be chosen, so a regained vote does not end this. */
  #hasUnmarkedFaults = false;
  #mustRecordLoss = false;

  /** The slot up to which a durable checkpoint covers the log. */
  get base(): number {
    return this.#base;
  }

  /**
   * Whether the replica has left the group, and has not started again since. If records are lost,
   * this is false, because one of them may have said that the replica has started again.
   */
  hasLeft = false;

  /** The slots for whose votes the replica has vouched last (rule 62); null if there are none. */
  vouched: { readonly from: number; readonly to: number } | null = null;

  /**
   * Whether the promised ballot may be lost. If so, the node abstains.
   */
  get promisedLost(): boolean {
    return this.#isPromiseCertainlyLost || this.#doubt !== null || this.#hasUnmarkedFaults;
  }

  get promised(): number {
    return this.#promised;
  }

  /** The highest slot that was voted for, learned or found damaged. */
  get slotLast(): number {
    return this.#slotLast;
  }

  /**
   * Whether recovery has found a loss, which must be recorded to stay known after the damaged segment is removed. A
   * `faulty` record behind the damage does not settle that, because it may have been written before the damage occurred.
   */
  get mustRecordLoss(): boolean {
    return this.#mustRecordLoss;
  }

  /**
   * Returns records that say what the group has lost. They must be appended before anything else.
   */
  createLossRecords(): readonly StoredRecord[] {
    const records: StoredRecord[] = [{ kind: "faulty", slots: this.faultySlots() }];
    if (this.#leaseMsMax > 0) {
      records.push({ kind: "lease", leaseMsMax: this.#leaseMsMax, membershipSlot: this.#oldestLeaseMembershipSlot });
    }
    if (this.promisedLost) records.push({ kind: "promised-lost" });
    return records;
  }

  /** Returns the damaged slots above the base, in ascending order. */
  faultySlots(): readonly number[] {
    return [...this.#faulty].filter((slot) => slot > this.#base).sort((left, right) => left - right);
  }

  /**
   * Notes that a record was copied from segment `from`, which will be removed, and that the copy is
   * durable in segment `to`.
   */
  recordMovedFact(record: StoredRecord, from: number, to: number): void {
    // The node may have regained its vote while the copy was written.
    if (record.kind === "promised-lost" && !this.#isPromiseCertainlyLost) return;
    if (record.kind === "promised") this.#lastPromisedRecord = Math.max(this.#lastPromisedRecord, record.ballot);
    const facts = record.kind === "members" ? this.#membershipFacts : this.#facts;
    const name = record.kind === "members" ? record.membership.slot : record.kind;
    const fact = (facts as Map<string | number, PlacedFact>).get(name);
    if (fact === undefined || fact.segment === from) {
      (facts as Map<string | number, PlacedFact>).set(name, { record, segment: to });
    }
  }

  /**
   * Notes that a damaged part of the log begins: a damaged unit, or a gap where units are missing.
   * Remembers which slots are known to be chosen at this point. Must be called before the readable
   * records of the damaged part are applied.
   */
  beginDamagedPart(): void {
    this.#chosenToBeforeDamage = this.#chosenTo;
  }

  /**
   * Applies the summary of a record: the promised ballot and the highest slot, which every record
   * repeats. Must be called in log order, before {@link applyRecord} for the same record.
   */
  applySummary({ promised, promisedLost, slotLast }: GroupSummary): void {
    this.#promised = Math.max(this.#promised, promised);
    this.#slotLast = Math.max(this.#slotLast, slotLast);
    this.#doubt = null;
    if (promisedLost) this.#isPromiseCertainlyLost = true;
    this.#markLostVotes(slotLast);
  }

  get isInDoubt(): boolean {
    return this.#doubt !== null;
  }

  /**
   * Applies a witness that follows all damage so far (rule 59).
   *
   * @param last - its line for this group. Without one, the group has no record from `fromSector` on.
   */
  applyWitness(fromSector: number, last: LastWrite | undefined): void {
    const doubt = this.#doubt;
    if (doubt === null) return;
    if (last === undefined && fromSector > doubt.fromSector) return;
    if (last !== undefined && last.sector >= doubt.fromSector) return this.applySummary(last.summary);
    this.#doubt = null;
    this.#lostAbove = doubt.lostAbove;
    this.hasLeft = doubt.hasLeft;
    this.#mustRecordLoss = doubt.mustRecordLoss;
  }

  /**
   * Marks slots as damaged if their votes may have been in a damaged part at the end of the log.
   * Must be called after recovery has read the whole log.
   *
   * After any other damaged part, the next readable record of the group says which slot was the
   * highest one with a vote. At the end of the log, there is no such record, so the caller passes
   * an upper limit.
   * @param slotsBeyondLast - how many slots above the highest known one may have had votes, at
   * most.
   */
  markLostTailVotes(slotsBeyondLast: number): void {
    this.#markLostVotes(Math.max(this.#slotLast, this.#base, this.#chosenTo) + slotsBeyondLast);
  }

  #markLostVotes(slotLast: number): void {
    if (this.#lostAbove === Number.POSITIVE_INFINITY) return;
    this.#markFaulty(this.#lostAbove + 1, slotLast);
    this.#lostAbove = Number.POSITIVE_INFINITY;
  }

  #markFaulty(slotFrom: number, slotTo: number): void {
    if (slotTo - slotFrom + this.#faulty.size >= FAULTY_SLOTS_MAX) {
      this.#mustRecordLoss = true;
      this.#hasUnmarkedFaults = true;
      return;
    }
    for (let slot = slotFrom; slot <= slotTo; slot++) this.#faulty.add(slot);
    this.#slotLast = Math.max(this.#slotLast, slotTo);
  }

  /**
   * Applies a durable record. Must be called in log order. A vote only updates the promised ballot,
   * the highest slot and the damaged slots; the vote itself is stored in the {@link SlotIndex}.
   */
  applyRecord(record: StoredRecord, moved: boolean, segment: number): void {
    if (record.kind === "accepted") {
      this.#promised = Math.max(this.#promised, record.entry.ballot);
      this.#slotLast = Math.max(this.#slotLast, record.entry.slot);
      if (!moved) this.#faulty.delete(record.entry.slot);
      return;
    }
    if (record.kind === "members") {
      this.#promised = Math.max(this.#promised, record.membership.floor);
      this.#chosenTo = Math.max(this.#chosenTo, record.membership.slot);
      if (this.#trim === null || record.membership.slot > this.#trim.membership.slot) {
        this.#membershipFacts.set(record.membership.slot, { record, segment });
      }
      return;
    }
    if (record.kind === "born") return;
    if (moved && this.#kindsSeen.has(record.kind)) return;
    if (!moved) this.#kindsSeen.add(record.kind);
    switch (record.kind) {
      case "promised":
        if (record.ballot < this.#promised && this.#facts.has("promised")) return;
        this.#promised = Math.max(this.#promised, record.ballot);
        this.#lastPromisedRecord = record.ballot;
        break;
      case "chosen":
        if ("vouchedFrom" in record) this.vouched = { from: record.vouchedFrom, to: record.slot };
        if (record.slot < this.#chosenTo && this.#facts.has("chosen")) return;
        this.#chosenTo = Math.max(this.#chosenTo, record.slot);
        break;
      case "faulty":
        if (record.regainedAt !== undefined) this.#regainVote(record.regainedAt);
        // Keep the damaged slots that recovery has found so far. They may have been damaged after
        // this record was written, so the record may lack them.
        for (const slot of record.slots) this.#faulty.add(slot);
        break;
      case "heard":
        this.#heardPeers = record.peers;
        break;
      case "lease":
        this.#leaseMsMax = record.leaseMsMax;
        this.#oldestLeaseMembershipSlot = record.membershipSlot;
        break;
      case "trim":
        if (record.base < this.#base) return;
        this.#base = record.base;
        this.#trim = record;
        this.hasLeft = record.hasLeft;
        this.#promised = Math.max(this.#promised, record.membership.floor);
        for (const slot of this.#membershipFacts.keys())
          if (slot <= record.membership.slot) this.#membershipFacts.delete(slot);
        // The last chosen slot is no longer needed. So the log keeps little of a replica that has
        // left.
        if (record.hasLeft) this.#facts.delete("chosen");
        break;
      case "promised-lost":
        this.#isPromiseCertainlyLost = true;
        break;
    }
    this.#facts.set(record.kind, { record, segment });
  }

  /** Faults up to `chosenTo` stay: they may be newer than the record, and hide the chosen entry behind an older vote. */
  #regainVote(chosenTo: number): void {
    this.#isPromiseCertainlyLost = false;
    this.#facts.delete("promised-lost");
    this.#kindsSeen.add("promised-lost");
    for (const slot of this.#faulty) if (slot > chosenTo) this.#faulty.delete(slot);
    this.#slotLast = chosenTo;
  }

  /**
   * Notes that a record is lost. Its type and its subject (for example, the slot of a vote) are
   * still known.
   */
  noteLostRecord({ type, subject, summary }: LostRecord): void {
    if (summary !== null) this.applySummary(summary);
    switch (type) {
      case RecordType.accepted:
        this.#mustRecordLoss = true;
        this.#faulty.add(subject);
        this.#slotLast = Math.max(this.#slotLast, subject);
        return;
      case RecordType.promised:
        this.#promised = Math.max(this.#promised, subject);
        return;
      case RecordType.lease:
        this.#mustRecordLoss = true;
        this.#leaseMsMax = Math.max(this.#leaseMsMax, subject);
        return;
      case RecordType.trim:
        this.#base = Math.max(this.#base, subject);
        this.hasLeft = false;
        return;
      case RecordType.promisedLost:
        this.#mustRecordLoss = true;
        this.#isPromiseCertainlyLost = true;
        return;
      case RecordType.faulty:
        this.#mustRecordLoss = true;
        this.#doubtUnchosenVotes();
        return;
      case RecordType.members:
      case RecordType.chosen:
      case RecordType.heard:
      case RecordType.born:
        // Nothing needs to be marked as lost. If a `members` record is lost, the log still has the
        // vote for the membership change, and an earlier record has promised the ballot floor of
        // the change. `toDurable` then does not report the change as chosen, so a peer sends it
        // again. A `chosen` record only saves work (rule 17).
        return;
      default:
        this.noteUnknownLoss();
    }
  }

  /**
   * Notes the loss of unknown records. They may include the promised ballot, and any vote in a slot
   * that was not known to be chosen.
   *
   * @param fromSector - where the damage begins; 0 if that is unknown.
   */
  noteUnknownLoss(fromSector: number = 0): void {
    const { hasLeft, mustRecordLoss } = this;
    this.#doubt ??= { fromSector, lostAbove: this.#lostAbove, hasLeft, mustRecordLoss };
    this.#mustRecordLoss = true;
    this.hasLeft = false;
    this.#doubtUnchosenVotes();
  }

  /**
   * Notes that votes may be lost in all slots that were not known to be chosen before the damaged
   * part of the log.
   *
   * Later records may say that such a slot is chosen. Its vote may still be lost, because the vote
   * for the chosen entry may have been in the damaged part. An older vote for the slot may still be
   * readable, but it may have another entry.
   */
  #doubtUnchosenVotes(): void {
    this.#lostAbove = Math.min(this.#lostAbove, Math.max(this.#base, this.#chosenToBeforeDamage));
  }

  /**
   * Returns the facts in `segment` as records, which must be appended again before the segment is
   * removed. If only votes contain the promised ballot, the result also has a `promised` record,
   * because these votes may be in the segment.
   */
  factsIn(segment: number): StoredRecord[] {
    must(this.#promised >= this.#lastPromisedRecord, "a copy of the promise never lowers it");
    const records: StoredRecord[] = [];
    for (const fact of this.#facts.values()) {
      if (fact.segment !== segment || fact.record.kind === "promised") continue;
      records.push(fact.record.kind === "faulty" ? { kind: "faulty", slots: this.faultySlots() } : fact.record);
    }
    if (this.#promised > this.#lastPromisedRecord || this.#facts.get("promised")?.segment === segment) {
      records.push({ kind: "promised", ballot: this.#promised });
    }
    for (const fact of this.#membershipFacts.values()) if (fact.segment === segment) records.push(fact.record);
    return records;
  }

  /**
   * Returns the durable state from which the engine starts. Also removes votes from `index`: those
   * for damaged slots that are known to be chosen. Such a vote may be older than the one that was
   * lost, and may differ from the chosen entry.
   *
   * @param coveredTo - the last slot that a snapshot on this disk covers.
   */
  toDurable(index: SlotIndex, coveredTo: number, unit: number): DurableState {
    must(this.#lostAbove === Number.POSITIVE_INFINITY, "votes in doubt are marked as faulty before an engine starts");
    const base = Math.max(this.#base, coveredTo);
    const memberships: MembershipEpoch[] = this.#trim === null ? [] : [this.#trim.membership];
    for (const { record } of this.#membershipFacts.values())
      if (record.kind === "members") memberships.push(record.membership);
    memberships.sort((left, right) => left.slot - right.slot);
    const membershipsKnownTo = Math.max(base, memberships.at(-1)?.slot ?? 0);
    const knownChosenTo = Math.max(membershipsKnownTo, this.#chosenTo);
    this.#markHoles(index, base, knownChosenTo);
    const faulty = this.faultySlots().filter((slot) => slot > base);
    for (const slot of faulty) if (slot <= knownChosenTo) index.delete(slot);
    const accepted: Entry[] = [];
    let firstUnrecordedChangeSlot = Number.POSITIVE_INFINITY;
    for (const indexed of index.values()) {
      const { slot } = indexed;
      const entry = lendEntry(indexed);
      if (slot <= base || entry === null) continue;
      must(slot > knownChosenTo || !this.#faulty.has(slot), "a faulty slot that is chosen shows no older vote");
      accepted.push(entry);
      if (entry.kind === "members" && slot > membershipsKnownTo)
        firstUnrecordedChangeSlot = Math.min(firstUnrecordedChangeSlot, slot);
    }
    accepted.sort((left, right) => left.slot - right.slot);
    let leaseMsMax = this.#leaseMsMax;
    for (const { slot, members } of memberships) {
      if (slot >= this.#oldestLeaseMembershipSlot) leaseMsMax = Math.max(leaseMsMax, members.leaseMs);
    }
    // `chosenTo` must end before the first damaged slot. It must also end before a membership
    // change that has a vote but no `members` record. A peer then sends the change again, with its
    // ballot floor (rule 12).
    const readableTo = Math.min(faulty[0] ?? Number.POSITIVE_INFINITY, firstUnrecordedChangeSlot) - 1;
    return {
      promised: this.#promised,
      base: this.#base,
      memberships,
      accepted,
      chosenTo: Math.max(this.#base, memberships.at(-1)?.slot ?? 0, Math.min(this.#chosenTo, readableTo)),
      faulty,
      promisedLost: this.promisedLost,
      leaseMsMax,
      oldestLeaseMembershipSlot: this.#oldestLeaseMembershipSlot,
      heard: this.#heardPeers,
      unit,
    };
  }

  /**
   * Marks a slot as damaged if it is known to be chosen, but has no record, and no checkpoint
   * covers it. Its record was copied from an old segment, which was then removed, and the copy was
   * lost.
   */
  #markHoles(index: SlotIndex, base: number, knownChosenTo: number): void {
    if (knownChosenTo - base >= FAULTY_SLOTS_MAX + index.size) return this.#markFaulty(base + 1, knownChosenTo);
    for (let slot = base + 1; slot <= knownChosenTo; slot++) {
      if (index.get(slot) !== undefined || this.#faulty.has(slot)) continue;
      this.#faulty.add(slot);
      this.#mustRecordLoss = true;
    }
  }
}
