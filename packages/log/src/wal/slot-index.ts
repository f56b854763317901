import type { Entry } from "@quorate/paxos";
import { RECORD_HEADER_BYTES } from "./format.ts";

/**
 * The latest vote of a slot, and the position of its record in the log. The position is set when
 * the record is durable. It changes if the log later copies the record to another segment.
 */
export interface IndexedEntry {
  readonly slot: number;
  readonly ballot: number;
  /** Size of the payload in bytes. */
  readonly payloadBytes: number;
  /** Number of the segment where the record is durable. 0 means that it is not durable yet. */
  segment: number;
  /** Offset of the record in that segment. */
  offset: number;
  /**
   * The segment of the durable vote that this vote replaces. 0 means none. That segment must be
   * kept until this vote is durable.
   */
  olderSegment: number;
  /**
   * The entry itself, while it is not durable or still cached; `null` if it must be read from the
   * disk.
   */
  entry: Entry | null;
  /**
   * Who may use the bytes of `entry`, besides the log. Only bytes that nobody may use are freed.
   *
   * - `replica`: the replica that has appended it.
   * - `nobody`: that replica has released it.
   * - `unknown`: the log has lent it to a reader, or has recovered it. This never changes.
   */
  user: "replica" | "nobody" | "unknown";
}

/** Returns the entry if it is in memory. The caller may keep it. */
export function lendEntry(indexed: IndexedEntry): Entry | null {
  indexed.user = "unknown";
  return indexed.entry;
}

/** The votes of one group in one segment. */
interface SegmentVotes {
  /**
   * Number of votes in slots that no checkpoint covers, and the size of their records in bytes. The
   * segment must be kept while it has such votes.
   */
  liveVoteCount: number;
  liveBytes: number;
  /** Range that includes the slots of all votes in the segment. */
  slotFirst: number;
  slotLast: number;
}

/**
 * Index of one group's slots: where the latest vote of each slot is, and which segments must be
 * kept for them.
 */
export class SlotIndex {
  readonly #votesBySegment = new Map<number, SegmentVotes>();
  /** A durable checkpoint covers all slots up to this one. */
  #base = 0;
  readonly #bySlot = new Map<number, IndexedEntry>();
  #slotFirst = 1;
  #slotLast = 0;

  /** The lowest slot that can still be read. */
  get slotFirst(): number {
    return this.#slotFirst;
  }

  /** The highest slot that was ever indexed. 0 means none. */
  get slotLast(): number {
    return this.#slotLast;
  }

  /** Number of indexed slots. */
  get size(): number {
    return this.#bySlot.size;
  }

  /** Size in bytes of the records that {@link countLiveVotes} counts, in all segments together. */
  get liveBytes(): number {
    let bytes = 0;
    for (const { liveBytes } of this.#votesBySegment.values()) bytes += liveBytes;
    return bytes;
  }

  get(slot: number): IndexedEntry | undefined {
    return this.#bySlot.get(slot);
  }

  /**
   * Returns the number of votes for which the segment must be kept, and the size of their records
   * in bytes. These are the latest durable votes of slots that no checkpoint covers. Once a
   * checkpoint covers `slotLast`, the segment is not needed for any vote.
   */
  countLiveVotes(segment: number): { readonly votes: number; readonly bytes: number; readonly slotLast: number } {
    const stats = this.#votesBySegment.get(segment);
    return { votes: stats?.liveVoteCount ?? 0, bytes: stats?.liveBytes ?? 0, slotLast: stats?.slotLast ?? 0 };
  }

  /** Returns the votes that {@link countLiveVotes} counts, in ascending order of slots. */
  listLiveVotes(segment: number): readonly IndexedEntry[] {
    const stats = this.#votesBySegment.get(segment);
    if (stats === undefined || stats.liveVoteCount === 0) return [];
    const votes = this.#listBetween(Math.max(stats.slotFirst, this.#base + 1), stats.slotLast);
    return votes.filter((indexed) => segmentToKeep(indexed) === segment);
  }

  /** Returns entries in slot order. The range may include the slots that a group has skipped (rule 61). */
  #listBetween(from: number, to: number): IndexedEntry[] {
    if (to - from > this.#bySlot.size)
      return [...this.values()]
        .filter(({ slot }) => slot >= from && slot <= to)
        .sort((one, other) => one.slot - other.slot);
    const found: IndexedEntry[] = [];
    for (let slot = from; slot <= to; slot++) {
      const indexed = this.#bySlot.get(slot);
      if (indexed !== undefined) found.push(indexed);
    }
    return found;
  }

  /** Returns all entries, in no particular order. */
  values(): Iterable<IndexedEntry> {
    return this.#bySlot.values();
  }

  /**
   * Adds an entry. Returns `null`, and changes nothing, if the slot has a vote with a higher
   * ballot.
   */
  add(entry: Entry): IndexedEntry | null {
    const older = entry.slot > this.#slotLast ? undefined : this.#bySlot.get(entry.slot);
    if (older !== undefined && older.ballot > entry.ballot) return null;
    const indexed: IndexedEntry = {
      slot: entry.slot,
      ballot: entry.ballot,
      payloadBytes: entry.bytes.length,
      segment: 0,
      offset: 0,
      olderSegment: older === undefined ? 0 : older.segment === 0 ? older.olderSegment : older.segment,
      entry,
      user: "replica",
    };
    if (older !== undefined) this.#updateVoteCount(older, -1);
    this.#bySlot.set(entry.slot, indexed);
    this.#updateVoteCount(indexed, 1);
    this.#slotLast = Math.max(this.#slotLast, entry.slot);
    return indexed;
  }

  /**
   * Removes the vote of a slot, but does not update the vote counts. So only recovery may call this
   * function: {@link finishRecovery} counts all votes afterwards.
   */
  delete(slot: number): void {
    this.#bySlot.delete(slot);
  }

  /** Notes that the record of an entry is durable at `offset` of `segment`. */
  markDurable(indexed: IndexedEntry, segment: number, offset: number): void {
    const isLatest = this.#bySlot.get(indexed.slot) === indexed;
    if (isLatest) this.#updateVoteCount(indexed, -1);
    indexed.segment = segment;
    indexed.offset = offset;
    indexed.olderSegment = 0;
    if (isLatest) this.#updateVoteCount(indexed, 1);
  }

  /**
   * Notes that a durable checkpoint covers all slots up to `base`. So the log no longer needs the
   * votes in these slots.
   */
  markCheckpointed(base: number): void {
    for (const indexed of this.#listBetween(this.#base + 1, Math.min(base, this.#slotLast)))
      this.#updateVoteCount(indexed, -1);
    this.#base = Math.max(this.#base, base);
  }

  /**
   * Removes all votes, because the replica has left the group. It does not need the slots up to
   * `base` any more.
   */
  clear(base: number): void {
    this.#bySlot.clear();
    this.#votesBySegment.clear();
    this.#base = Math.max(this.#base, base);
    this.#slotFirst = this.#base + 1;
    this.#slotLast = this.#base;
  }

  /**
   * Removes the entries of a segment from the index, because the segment is about to be removed.
   */
  forgetSegment(segment: number): void {
    const stats = this.#votesBySegment.get(segment);
    this.#votesBySegment.delete(segment);
    for (const { slot, segment: holder } of this.#listBetween(stats?.slotFirst ?? 1, stats?.slotLast ?? 0)) {
      if (holder !== segment) continue;
      this.#bySlot.delete(slot);
      this.#slotFirst = Math.max(this.#slotFirst, slot + 1);
    }
  }

  /**
   * Completes the index after recovery has read the whole log. `base` is the last slot that a
   * checkpoint covers. Finds the first readable slot: from that slot to `base`, every slot has an
   * entry. Also counts the votes for which each segment must be kept.
   */
  finishRecovery(base: number): void {
    let slot = base;
    while (slot > 0 && this.#bySlot.has(slot)) slot -= 1;
    this.#slotFirst = slot + 1;
    this.#base = base;
    this.#votesBySegment.clear();
    for (const indexed of this.#bySlot.values()) this.#updateVoteCount(indexed, 1);
  }

  #updateVoteCount(indexed: IndexedEntry, change: 1 | -1): void {
    const segment = segmentToKeep(indexed);
    if (segment === 0) return;
    const { slot, payloadBytes } = indexed;
    let stats = this.#votesBySegment.get(segment);
    if (stats === undefined) {
      stats = { liveVoteCount: 0, liveBytes: 0, slotFirst: slot, slotLast: slot };
      this.#votesBySegment.set(segment, stats);
    }
    if (slot < stats.slotFirst) stats.slotFirst = slot;
    if (slot > stats.slotLast) stats.slotLast = slot;
    if (slot <= this.#base) return;
    stats.liveVoteCount += change;
    stats.liveBytes += change * (RECORD_HEADER_BYTES + payloadBytes);
  }
}

/**
 * Returns the segment that must be kept for a vote: the one with its record. If that record is not
 * durable yet, the segment with the older vote for this slot must be kept instead. 0 means none.
 */
function segmentToKeep({ segment, olderSegment }: IndexedEntry): number {
  return segment === 0 ? olderSegment : segment;
}
