import type { Ballot } from "../ballot.ts";
import type { Entry } from "../entry.ts";
import type { MembershipEpoch, Members } from "../membership/members.ts";

/** Records the highest ballot that this node promised. */
export interface PromisedRecord {
  readonly kind: "promised";
  readonly ballot: Ballot;
}

/**
 * Records a vote, or an entry learned as chosen (rule 1). It replaces the earlier entry of the same
 * slot, unless that entry has a higher ballot.
 */
export interface AcceptedRecord {
  readonly kind: "accepted";
  readonly entry: Entry;
}

/**
 * Records that the membership change at `membership.slot` is chosen. This also means that all lower
 * slots are chosen, and durable on this disk (rules 12 and 17).
 */
export interface MembersRecord {
  readonly kind: "members";
  readonly membership: MembershipEpoch;
}

/**
 * Records that every slot up to `slot` is known to be chosen. It only saves work after a restart;
 * safety does not depend on it (rule 17).
 */
export interface ChosenRecord {
  readonly kind: "chosen";
  readonly slot: number;
}

/**
 * Records which slots are unreadable now, ascending (rule 5). It replaces the earlier record of
 * this kind. If an `accepted` record for such a slot follows, the slot is readable again.
 */
export interface FaultyRecord {
  readonly kind: "faulty";
  readonly slots: readonly number[];
  /**
   * Set when a node that had lost its promised ballot may vote again: the last slot that it knew to be chosen. The
   * record ends `DurableState.promisedLost`, and all faults above this slot.
   */
  readonly regainedAt?: number;
}

/**
 * Records the highest write unit that this node heard of on each peer's disk, to detect outdated
 * disks (rule 14). It replaces the earlier record of this kind.
 */
export interface HeardRecord {
  readonly kind: "heard";
  readonly peers: readonly HeardPeer[];
}

/** One peer's disk in a {@link HeardRecord}. */
export interface HeardPeer {
  readonly node: number;
  readonly incarnation: number;
  /**
   * Identifies the process that reported `unit`. A lower unit from this same process only means
   * that a message was delayed, not that the disk is an old copy.
   */
  readonly life: number;
  readonly unit: number;
}

/**
 * Records the longest lease that this node may have granted, in milliseconds (rule 19). It must be
 * durable before the first grant of that length is sent. It replaces the earlier record of this
 * kind.
 */
export interface LeaseRecord {
  readonly kind: "lease";
  readonly leaseMsMax: number;
  /**
   * Slot of a membership change. All leases that this node granted before that change took effect
   * have expired.
   */
  readonly membershipSlot: number;
}

/**
 * Any record that an engine returns. The host must make these records durable in the order in which
 * the engine returns them.
 */
export type DurableRecord =
  | PromisedRecord
  | AcceptedRecord
  | MembersRecord
  | ChosenRecord
  | FaultyRecord
  | HeardRecord
  | LeaseRecord;

/**
 * The state of one group that recovery read from disk. An engine starts with it. In a new group, it
 * contains only the first membership.
 */
export interface DurableState {
  readonly promised: Ballot;
  /** A checkpoint covers every slot up to here. 0 means that there is no checkpoint. */
  readonly base: number;
  /**
   * The membership in force right after slot `base`, and every later membership that was recorded
   * as chosen, ascending by slot. Not empty.
   */
  readonly memberships: readonly MembershipEpoch[];
  /** The votes above `base`, ascending by slot, one for each slot. */
  readonly accepted: readonly Entry[];
  /**
   * Every slot up to here is known to be chosen. At least `base` and the slot of the last
   * membership change (rule 17).
   */
  readonly chosenTo: number;
  /** Unreadable slots above `base`, ascending (rule 5). */
  readonly faulty: readonly number[];
  /**
   * Whether the record of the promised ballot may be lost. If so, the node neither promises nor
   * accepts until it has regained its vote (rule 5).
   */
  readonly promisedLost: boolean;
  /** The longest lease that this node may have granted, in milliseconds (rule 19). */
  readonly leaseMsMax: number;
  /**
   * Slot of a membership change. All leases that this node granted before that change took effect
   * have expired, so `leaseMsMax` does not include them.
   */
  readonly oldestLeaseMembershipSlot: number;
  readonly heard: readonly HeardPeer[];
  /** Number of the last write unit on the disk (see `Sender.unit`). */
  readonly unit: number;
}

/**
 * Returns the initial state of a new group with these members, for a disk without any record of the
 * group.
 */
export function emptyDurableState(members: Members): DurableState {
  return {
    promised: 0,
    base: 0,
    memberships: [{ members, slot: 0, floor: 0 }],
    accepted: [],
    chosenTo: 0,
    faulty: [],
    promisedLost: false,
    leaseMsMax: 0,
    oldestLeaseMembershipSlot: 0,
    heard: [],
    unit: 0,
  };
}
