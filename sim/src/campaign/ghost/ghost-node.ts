import { ballotOfRecord, type StoredRecord } from "@quorate/log";
import type { DurableRecord, MembershipEpoch, Member } from "@quorate/paxos";
import { BySlot } from "../../world/state/by-slot.ts";
import { DiskFacts } from "../../world/state/disk-facts.ts";
import type { GhostLog } from "./ghost-log.ts";
import type { Value } from "../../world/state/value.ts";

/** A vote that an engine has recorded. It may not be durable yet. */
export interface WrittenVote {
  readonly ballot: number;
  readonly value: Value;
  /** Value of `Ghost.eventCount` when the vote was recorded. */
  readonly writtenAt: number;
}

/** A vote that a replica deleted when it left its group. */
interface DeletedVote extends WrittenVote {
  /** The slot at which the replica left its group, according to its log. */
  readonly leftAt: number;
}

const NO_VOTES: readonly WrittenVote[] = [];

/**
 * The state of one node, as seen from outside: the output of its engine and the content of its
 * disk.
 */
export class GhostNode {
  readonly id: number;
  /** The id of the node and the incarnation of its disk. */
  member: Member;
  /** Identifies the latest process of this node. */
  life = 0;
  isAlive = true;
  /**
   * Whether peers must ignore this incarnation, because the disk was lost or replaced by an old
   * copy.
   */
  isRefused = false;
  /** Whether synced data on the disk may be damaged. */
  isDamaged = false;
  /** The slots of the snapshot files that were damaged, or lacked a file on which they build, while they were the newest. */
  readonly brokenSnapshots: Set<number> = new Set<number>();
  /** The highest ballot that the engine has promised. This promise may not be durable yet. */
  promised = 0;
  /**
   * The value of `promised` before the latest output. Messages in this output may still be for this
   * ballot, because the engine may have created them before it promised a higher one.
   */
  promisedBefore = 0;
  /** The engine of the node knows that the log is chosen up to this slot. */
  chosenTo = 0;
  /** Like `chosenTo`, but with what a new engine has not reported yet; -1 if the node has no replica. */
  knownChosenTo = -1;
  /** The number of the last timeline that the node has opened. */
  timeline = 0;
  appliedTo = 0;
  membership: MembershipEpoch | null = null;
  leader = 0;
  /** The ballot in which the node leads and accepts requests; 0 if it does not. */
  openBallot = 0;
  /**
   * The values of `membership` and `openBallot` before the latest output. Messages in this output
   * may be based on these old values, because the engine may have created them before it changed
   * the values.
   */
  membershipBefore: MembershipEpoch | null = null;
  openBallotBefore = 0;
  /** Records that the engine has produced, but that are not durable yet, in order. */
  unsynced: DurableRecord[] = [];
  /**
   * For each ballot, the value of `Ghost.eventCount` when its prepare message first reached the
   * node.
   */
  readonly prepareReceivedAt: Map<number, number> = new Map<number, number>();
  /** The durable content of the disk. The ghost reads it again when a process starts. */
  disk: DiskFacts = new DiskFacts();
  /** Everything that was ever durable on this disk. */
  everDurable: DiskFacts = new DiskFacts();
  /**
   * The highest ballot that the node has durably promised, by a promise or by its own vote. Chosen
   * entries that it copied from a peer do not count.
   */
  everPromised = 0;
  /** Since it has regained its vote, the node may forget votes above this slot in lower ballots (rule 5). */
  regained: { readonly slot: number; readonly ballot: number }[] = [];
  lastSyncMs = 0;
  /** The highest slot in which this node has voted. The vote may not be durable yet. */
  highestVotedSlot = 0;
  /** For each slot: the value of `Ghost.eventCount` when recovery last found the vote there to be unreadable. */
  readonly unreadableAt: Map<number, number> = new Map<number, number>();
  #chosenDurableTo = 0;
  /** The log to which `#chosenDurableTo` refers. */
  #log: GhostLog | null = null;
  readonly #votesWritten = new BySlot<WrittenVote[]>();
  #deletedVotes: DeletedVote[] = [];

  constructor(id: number) {
    this.id = id;
    this.member = { node: id, incarnation: 0, zone: 0 };
  }

  /** Adds a record that has become durable. */
  addDurableRecord(record: StoredRecord, value: Value | null, moved: boolean): void {
    this.disk.addRecord(record, value, moved);
    this.everDurable.addRecord(record, value, moved);
    const ballot = ballotOfRecord(record);
    if (ballot > this.everPromised && (record.kind !== "accepted" || ballot <= this.promised))
      this.everPromised = ballot;
  }

  /** Returns the votes that the engine has recorded for a slot, oldest first. */
  votesWritten(slot: number): readonly WrittenVote[] {
    return this.#votesWritten.get(slot) ?? NO_VOTES;
  }

  /**
   * Whether the replica deleted this vote when it left the group, and damage has undone that.
   *
   * A replica deletes its votes by appending one record. The votes stay in the log until their
   * segment is removed. So if the disk loses this record, recovery reads them again.
   */
  isDeletionLost(ballot: number, value: Value): boolean {
    return (
      this.isDamaged &&
      this.#deletedVotes.some(
        (vote) => vote.ballot === ballot && vote.value === value && vote.leftAt > this.disk.leftAt,
      )
    );
  }

  addVote(slot: number, ballot: number, value: Value, writtenAt: number): void {
    const votes = this.#votesWritten.get(slot);
    if (slot > this.highestVotedSlot) this.highestVotedSlot = slot;
    if (votes === undefined) this.#votesWritten.set(slot, [{ ballot, value, writtenAt }]);
    else votes.push({ ballot, value, writtenAt });
  }

  /** Discards the votes that were not durable when the process ended. */
  forgetUnsynced(): void {
    this.unsynced = [];
    for (const [slot, votes] of this.#votesWritten) {
      const durableVote = this.disk.votes.get(slot);
      const keptVotes = durableVote === undefined ? [] : votes.filter((vote) => vote.ballot <= durableVote.ballot);
      if (keptVotes.length === 0) this.#votesWritten.delete(slot);
      else if (keptVotes.length < votes.length) this.#votesWritten.set(slot, keptVotes);
    }
  }

  /** Returns the slot up to which the disk has every chosen value. */
  chosenDurableTo(log: GhostLog): number {
    const { snapshotTo, votes } = this.disk;
    // The logs of two timelines may differ above what the node knows to be chosen.
    if (log !== this.#log) this.#chosenDurableTo = Math.min(this.#chosenDurableTo, this.knownChosenTo);
    this.#log = log;
    if (this.#chosenDurableTo < snapshotTo) this.#chosenDurableTo = snapshotTo;
    while (this.#chosenDurableTo < log.chosenTo) {
      const slot = this.#chosenDurableTo + 1;
      const durableVote = votes.get(slot);
      if (durableVote === undefined || durableVote.value !== log.chosen(slot)) break;
      this.#chosenDurableTo = slot;
    }
    return this.#chosenDurableTo;
  }

  /**
   * Neither a start nor a checkpoint reads the blocks of earlier files. So a snapshot still counts after damage to one,
   * also if the damage came first.
   */
  startFromDamagedDisk(base: number): void {
    if (base <= this.everDurable.snapshotTo || this.brokenSnapshots.has(base))
      this.#chosenDurableTo = Math.max(this.#chosenDurableTo, base);
  }

  /**
   * Whether this node's vote in the slot of a recovered entry was unreadable, and a peer then sent the chosen value.
   *
   * In this case, recovery may return a lower ballot than that of the lost vote. The peer may have
   * sent the value with a lower ballot, or an older vote for the value may still be readable.
   */
  hasLearnedAnew({ slot, ballot }: { readonly slot: number; readonly ballot: number }): boolean {
    const foundAt = this.unreadableAt.get(slot);
    return (
      foundAt !== undefined && this.votesWritten(slot).some((each) => each.ballot <= ballot && each.writtenAt > foundAt)
    );
  }

  /**
   * Resets the state for a new incarnation of the disk. The records of the old incarnation no
   * longer count.
   */
  changeIdentity(member: Member): void {
    this.member = member;
    this.isRefused = false;
    this.knownChosenTo = -1;
    this.everDurable = new DiskFacts();
    this.everPromised = 0;
    this.regained = [];
    this.unsynced = [];
    this.highestVotedSlot = 0;
    this.prepareReceivedAt.clear();
    this.#votesWritten.clear();
    this.#deletedVotes = [];
  }

  /**
   * Forgets the votes of a replica that has left the group, because it has deleted them. Its
   * promised ballot remains.
   */
  leave(): void {
    this.unsynced = [];
    this.highestVotedSlot = 0;
    this.openBallot = 0;
    this.leader = 0;
    this.knownChosenTo = -1;
    const { leftAt } = this.everDurable;
    for (const [, votes] of this.#votesWritten) for (const vote of votes) this.#deletedVotes.push({ ...vote, leftAt });
    this.#votesWritten.clear();
    this.#chosenDurableTo = 0;
  }

  /** Replaces the disk facts. The caller then reads the disk again and adds its records. */
  replaceDiskFacts(disk: DiskFacts): void {
    this.disk = disk;
    this.#chosenDurableTo = 0;
  }
}
