import type { DurableState, DurableRecord, Entry, MembershipEpoch, OrderState } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import type { WalFault } from "./recovered.ts";

/** A group whose entries prevent the removal of a segment. */
export interface PinningGroup {
  readonly group: number;
  /** A checkpoint that covers this slot allows the removal. */
  readonly slot: number;
}

/**
 * One group's part of the write-ahead log. All groups of the process share one log, so that their
 * pending records share one write and one sync.
 */
export interface GroupLog {
  readonly group: number;
  /**
   * Appends records in order. `durable` runs once, in a later turn, when these records and all
   * earlier ones are synced. Its argument is the number of the write unit that contains the last of
   * them.
   *
   * After a failed write or sync, `durable` never runs: the log is closed, and
   * `WalOptions.onFailed` reports the error. Throws `TOO_LARGE`, and appends nothing, if an entry
   * is larger than `entryBytesMax(limits)`.
   */
  append(records: readonly DurableRecord[], durable: (unit: number) => void): void;
  /**
   * Reads the latest appended entries of slots `slotFrom` to `slotTo`, durable or not. Returns
   * consecutive entries, as many as fit in `bytesMax` but at least one. Stops before a gap and
   * before a damaged entry; fails with `LOG_CORRUPT` if the first entry is damaged. Also stops, even before the
   * first entry, at one that the log has dropped during the read, or if the log was closed.
   */
  entries(slotFrom: number, slotTo: number, bytesMax: number, done: Done<readonly Entry[]>): void;
  /**
   * Promises that the caller, which has appended `entry`, uses its bytes no more after this turn, and has shared them with
   * nobody. The log may free them in a later turn.
   */
  release(entry: Entry): void;
  /** Records that the entries of these slots, as they were appended last, are the chosen ones (rule 62). */
  vouchFor(from: number, to: number): void;
  /** Returns the slot above which the log has no unchosen vote up to `snapshotSlot`. It need not have the entries. */
  findChosenAbove(snapshotSlot: number): number;
  /**
   * Allows the log to drop the records up to slot `base`, which a durable checkpoint covers.
   * `membership` is the membership in force at `base`.
   */
  trim(base: number, membership: MembershipEpoch): void;
  /**
   * Drops all records of the group except its promised ballot and a few others, because the replica
   * has left the group. Every slot up to `base` must be chosen. `membership` is the membership in
   * force there.
   *
   * `left` runs when this is durable. Its argument is the state from which the replica may start
   * again, once it has a snapshot of a slot above `base`.
   */
  leave(base: number, membership: MembershipEpoch, left: (state: DurableState) => void): void;
  /** Whether the replica has left the group and has not started again since. */
  readonly hasLeft: boolean;
  /** Size in bytes of the records of all votes that no checkpoint covers. */
  readonly liveBytes: number;
  /** The first slot that can still be read from the log; 1 if nothing was trimmed. */
  readonly slotFirst: number;
}

/** One pass that checks the log, a chunk at each step. */
export interface Scrub {
  readonly isDone: boolean;
  step(): void;
}

/** The write-ahead log that all groups of the process share. */
export interface Wal {
  /** Returns the log of `group`, and creates it if recovery found none. */
  group(group: number): GroupLog;
  /** Number of the last synced write unit. */
  readonly unit: number;
  /** Disk space of the log in bytes: all segments, including spare ones. */
  readonly bytes: number;
  /** Bytes of the segments in use, up to the position of the next write unit. */
  readonly bytesWritten: number;
  /** The groups that have records in the log. */
  readonly groups: Iterable<GroupLog>;
  /**
   * The groups whose entries prevent the removal of the oldest segment. Once all of them have made
   * a checkpoint, the segment can be removed. A group whose trim waits to be written is not among them.
   */
  findPinningGroups(): readonly PinningGroup[];
  /** Whether an old segment would stay even if each group were trimmed up to the slot that `findBase` returns. */
  isPinned(findBase: (group: number) => number): boolean;
  /**
   * Makes the oldest segment removable without a checkpoint: copies all records in it that are
   * still needed to the end of the log. Without this call, the log does that only if they are small
   * (`WalLimits.liveFractionMax`).
   */
  freeOldestSegment(): void;
  /**
   * Begins a check of all durable units. The log stops writing to a segment that this or recovery finds damaged, and
   * deletes it once no group needs it (rule 58). `report` gets the damage that recovery has not reported.
   */
  beginScrub(report: (fault: WalFault) => void): Scrub;
  /** Whether such a segment is still in use. Checkpoints of the pinning groups end that. */
  readonly hasDamagedSegment: boolean;
  /**
   * Calls `written` when the write in progress is durable, instead of the callback of an earlier call.
   * Returns false if no write is in progress.
   */
  afterWrite(written: () => void): boolean;
  /** Says whether the log may take space for more than three segments. If not, it also gives up those that become free. */
  allowGrowth(isAllowed: boolean): void;
  /** Whether the log has no space for its next segment. Entries that need it wait until there is some. */
  readonly isDiskFull: boolean;
  /** Whether that is because the disk has refused a write, and not because of `allowGrowth`. */
  readonly hasFailedWrite: boolean;
  /**
   * Whether the disk is full and less than half a segment is left. That part must be kept for the
   * election of a new leader, and for entries that the new leader proposes again.
   */
  readonly isNearlyFull: boolean;
  /** Whether the log stores no new entry at all: it is nearly full, or even overwriting needs space. */
  readonly isExhausted: boolean;
  /** Whether entries wait for a further segment, even if other records have gone on in the reserve. */
  readonly holdsEntriesBack: boolean;
  /**
   * Called when `isDiskFull`, `isExhausted`, `hasDamagedSegment` or the set of segments may have changed, and after each
   * sixteenth of a segment that was written. It must not call the log.
   */
  onSpaceChanged: () => void;
  /** The files of the segments in use. */
  readonly paths: readonly string[];
  /** Whether more than `WalLimits.unwrittenBytesMax` bytes wait to be written, for all groups. */
  readonly hasWriteBacklog: boolean;
  /** Syncs all pending records, appends a seal that proves the sync, and closes the files. */
  close(done: Done): void;
}

/** What recovery read of one group. */
export interface RecoveredGroup {
  /**
   * The group's durable state, from which its engine starts.
   *
   * - `memberships` is empty if no trim and no membership change was ever appended.
   * - `base` is the last slot that the log no longer needs.
   * - `promised` includes the ballots of votes and the ballot floors of membership changes.
   * - `chosenTo` is below the first damaged slot, unless `base` or the slot of the last membership
   *   is higher.
   * - `accepted` has no vote for a damaged slot that was known to be chosen. For any other damaged
   *   slot, it may have an older vote than the lost one.
   */
  readonly durable: DurableState;
  /**
   * Whether the replica has left the group and has not started again since. It then needs a
   * snapshot of a slot above `durable.base`.
   */
  readonly hasLeft: boolean;
}

/** Header of a snapshot: what an engine and an applier need to continue after `slot`. */
export interface SnapshotHead {
  readonly group: number;
  /** The image includes all slots up to this one. */
  readonly slot: number;
  readonly membership: MembershipEpoch;
  readonly orderState: OrderState;
  readonly revision: number;
  readonly digest: number;
}
