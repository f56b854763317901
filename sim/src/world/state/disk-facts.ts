import type { StoredRecord } from "@quorate/log";
import type { MembershipEpoch, LeaseRecord } from "@quorate/paxos";
import { BySlot } from "./by-slot.ts";
import type { Value } from "./value.ts";

/** A vote on a disk. */
export interface DurableVote {
  readonly ballot: number;
  readonly value: Value;
}

/**
 * The durable state of one disk: what a power loss would leave now. It comes from the bytes on the
 * disk, not from what the host believes.
 */
export class DiskFacts {
  promised = 0;
  /**
   * The longest lease that the node may have granted, in milliseconds. After a restart, the node
   * must wait for this time before it supports a higher ballot. Comes from the lease record or from
   * a membership on the disk.
   */
  leaseMsMax = 0;
  #lease: Pick<LeaseRecord, "leaseMsMax" | "membershipSlot"> = { leaseMsMax: 0, membershipSlot: 0 };
  /** The longest lease that each membership on the disk allows, by the slot of the membership. */
  readonly #leaseMsByMembership = new Map<number, number>();
  /** The vote with the highest ballot, by slot. */
  readonly votes: BySlot<DurableVote> = new BySlot<DurableVote>();
  membership: MembershipEpoch | null = null;
  /** According to the trim record, the log up to and including this slot may be deleted. */
  trimmedTo = 0;
  /**
   * Whether the replica has left the group. It has then deleted its snapshots and votes, and needs a
   * new snapshot before it starts again.
   */
  hasLeft = false;
  /**
   * The slot in the latest record that says that the replica has left; -1 if there is none. Copies
   * of this record do not count, because only the original makes recovery drop the earlier votes.
   */
  leftAt = -1;
  /** Complete snapshots cover every slot up to and including this one. */
  snapshotTo = 0;
  /** Slots whose votes the node has found unreadable, and has not repaired since. */
  readonly faulty: Set<number> = new Set<number>();
  /** Whether the disk may have lost a promise, so that its node must not promise or vote. */
  promisedLost = false;

  /**
   * Adds a durable record. `value` is the value of a vote, and null for other records. `moved`
   * means that the log copied the record from an older segment.
   */
  addRecord(record: StoredRecord, value: Value | null, moved: boolean): void {
    switch (record.kind) {
      case "promised":
        this.promised = Math.max(this.promised, record.ballot);
        return;
      case "accepted": {
        const { ballot, slot } = record.entry;
        this.promised = Math.max(this.promised, ballot);
        const durableVote = this.votes.get(slot);
        if (durableVote === undefined || durableVote.ballot <= ballot) this.votes.set(slot, { ballot, value: value! });
        if (!moved && this.faulty.size > 0) this.faulty.delete(slot);
        return;
      }
      case "members":
        this.promised = Math.max(this.promised, record.membership.floor);
        this.#recordLeaseOf(record.membership);
        if (this.membership === null || record.membership.slot > this.membership.slot)
          this.membership = record.membership;
        return;
      case "lease":
        // A lease record that the log copied may be older than the current one. It must not replace
        // a newer record.
        if (moved && !this.#isLater(record)) return;
        this.#lease = record;
        return this.#updateLeaseMsMax();
      case "trim":
        // Older trim records may come again: the log copies some, and a restart reads all of them.
        // A replica that returns needs a snapshot of a later slot. So if the slots are equal, the
        // record of its leaving is the newer one.
        if (record.base > this.trimmedTo) this.hasLeft = record.hasLeft;
        else if (record.base === this.trimmedTo) this.hasLeft ||= record.hasLeft;
        this.trimmedTo = Math.max(this.trimmedTo, record.base);
        if (record.hasLeft && !moved) this.leftAt = Math.max(this.leftAt, record.base);
        if (this.hasLeft) this.#deleteData();
        this.promised = Math.max(this.promised, record.membership.floor);
        this.#recordLeaseOf(record.membership);
        if (this.membership === null || record.membership.slot > this.membership.slot)
          this.membership = record.membership;
        return;
      case "faulty":
        if (record.regainedAt !== undefined) {
          this.promisedLost = false;
          for (const slot of this.faulty) if (slot > record.regainedAt) this.faulty.delete(slot);
        }
        for (const slot of record.slots) this.faulty.add(slot);
        return;
      case "promised-lost":
        this.promisedLost = true;
        return;
      default:
        return;
    }
  }

  /** Deletes the votes and snapshots of a replica that has left the group. */
  #deleteData(): void {
    this.votes.clear();
    if (this.snapshotTo <= this.trimmedTo) this.snapshotTo = 0;
  }

  /** Whether these facts already include everything that a record says. */
  includesRecord(record: StoredRecord): boolean {
    switch (record.kind) {
      case "promised":
        return record.ballot <= this.promised;
      case "accepted":
        return (this.votes.get(record.entry.slot)?.ballot ?? 0) >= record.entry.ballot;
      case "members":
        return record.membership.slot <= (this.membership?.slot ?? -1);
      case "trim":
        return record.base <= this.trimmedTo;
      case "lease":
        return record.leaseMsMax <= this.leaseMsMax;
      default:
        return true;
    }
  }

  #recordLeaseOf({ slot, members }: MembershipEpoch): void {
    this.#leaseMsByMembership.set(slot, members.leaseMs);
    this.#updateLeaseMsMax();
  }

  #isLater({ leaseMsMax, membershipSlot }: LeaseRecord): boolean {
    return membershipSlot === this.#lease.membershipSlot
      ? leaseMsMax > this.#lease.leaseMsMax
      : membershipSlot > this.#lease.membershipSlot;
  }

  #updateLeaseMsMax(): void {
    const { leaseMsMax, membershipSlot } = this.#lease;
    this.leaseMsMax = leaseMsMax;
    for (const [slot, leaseMs] of this.#leaseMsByMembership) {
      if (slot >= membershipSlot) this.leaseMsMax = Math.max(this.leaseMsMax, leaseMs);
    }
  }

  isFaulty(slot: number): boolean {
    return this.faulty.has(slot);
  }
}
