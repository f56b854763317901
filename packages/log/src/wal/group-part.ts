import { QuorateError } from "@quorate/base";
import type { DurableRecord, DurableState, Entry, MembershipEpoch } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import type { EntryCache } from "./entry-cache.ts";
import type { CommitListener, GroupCommit, WaitingRecord } from "./group-commit.ts";
import type { GroupFacts } from "./group-facts.ts";
import type { GroupLog } from "./group-log.ts";
import type { OpenSegments } from "./open-segments.ts";
import type { GroupSummary } from "./group-summary.ts";
import { prepareRecord, type RecordToWrite, type StoredRecord } from "./record-codec.ts";
import { type IndexedEntry, lendEntry, type SlotIndex } from "./slot-index.ts";
import type { WriteBacklog } from "./write-backlog.ts";

/** What the groups of one log share. */
export interface SharedLog {
  readonly commit: GroupCommit;
  readonly segments: OpenSegments;
  readonly cache: EntryCache;
  readonly backlog: WriteBacklog;
  readonly payloadBytesMax: number;
  /** Number of the last write unit when this process started. */
  readonly unitAtStart: number;
  /** Runs the callback in a later turn. */
  readonly runLater: (run: () => void) => void;
  /** Called when a trim is durable, because segments may be unused now. */
  readonly onTrimmed: () => void;
}

/**
 * One group's part of the log. `index` has the positions of its votes, and `facts` has everything
 * else that its records say.
 */
export class GroupPart implements GroupLog, CommitListener {
  readonly group: number;
  readonly facts: GroupFacts;
  readonly index: SlotIndex;
  waitsForSpace = false;
  /** Whether the record of `leave` is being written. */
  isLeaving = false;
  /** The greatest base that was passed to `trim`. It need not be durable yet. */
  trimmingTo = 0;
  readonly #shared: SharedLog;
  /** Facts that the next record repeats, in case the records before it are lost. */
  #summary: GroupSummary;

  constructor(group: number, facts: GroupFacts, index: SlotIndex, shared: SharedLog) {
    this.group = group;
    this.facts = facts;
    this.index = index;
    this.#shared = shared;
    const { promised, promisedLost, slotLast } = facts;
    this.#summary = { promised, promisedLost, slotLast };
  }

  get slotFirst(): number {
    return this.index.slotFirst;
  }

  get liveBytes(): number {
    return this.index.liveBytes;
  }

  /** Whether a new vote for a damaged slot is being written. */
  get isRepairing(): boolean {
    return this.facts.faultySlots().some((slot) => this.index.get(slot)?.segment === 0);
  }

  append(records: readonly DurableRecord[], durable: (unit: number) => void): void {
    for (const record of records) if (record.kind === "accepted") this.#checkSize(record.entry);
    const last = records.length - 1;
    if (last < 0) {
      this.#shared.commit.append([this.#createWaiting(null, durable)]);
      return;
    }
    const waitingRecords: WaitingRecord[] = [];
    for (let at = 0; at <= last; at++)
      waitingRecords.push(this.#createWaiting(records[at]!, at === last ? durable : null));
    this.#shared.commit.append(waitingRecords);
  }

  /** Records the loss that recovery has found. No segment can be freed before that, so a full disk must take it. */
  recordLoss(durable: () => void): void {
    const records = this.facts.createLossRecords();
    this.#shared.commit.append(
      records.map((record, at) => ({
        ...this.#createWaiting(record, at === records.length - 1 ? durable : null),
        makesSpace: true,
      })),
    );
  }

  /** Appends records that do not come from the engine: the first ones of a group, or that of `vouchFor`. */
  appendInternal(records: readonly StoredRecord[]): void {
    this.#shared.commit.append(records.map((record) => this.#createWaiting(record, null)));
  }

  entries(slotFrom: number, slotTo: number, bytesMax: number, done: Done<readonly Entry[]>): void {
    const wanted: IndexedEntry[] = [];
    let bytes = 0;
    let areAllCached = true;
    for (let slot = slotFrom; slot <= slotTo; slot++) {
      const indexed = this.index.get(slot);
      if (indexed === undefined) break;
      bytes += indexed.payloadBytes;
      if (wanted.length > 0 && bytes > bytesMax) break;
      wanted.push(indexed);
      if (indexed.entry === null) areAllCached = false;
    }
    const { segments, runLater } = this.#shared;
    if (!areAllCached) {
      segments.read(this.group, wanted, done);
      return;
    }
    const entries = wanted.map((indexed) => lendEntry(indexed)!);
    runLater(() => {
      done(null, entries);
    });
  }

  release(entry: Entry): void {
    const indexed = this.index.get(entry.slot);
    if (indexed?.entry === entry && indexed.user === "replica") indexed.user = "nobody";
  }

  vouchFor(from: number, to: number): void {
    // A checkpoint that finds no space is tried again and again, which must not use up the rest of the log.
    const { vouched } = this.facts;
    if (vouched?.from === from && vouched.to === to) return;
    if (from <= to) this.appendInternal([{ kind: "chosen", slot: to, vouchedFrom: from }]);
  }

  findChosenAbove(snapshotSlot: number): number {
    const { vouched } = this.facts;
    return vouched !== null && vouched.to >= snapshotSlot ? Math.min(vouched.from - 1, snapshotSlot) : snapshotSlot;
  }

  get hasLeft(): boolean {
    return this.facts.hasLeft;
  }

  trim(base: number, membership: MembershipEpoch): void {
    if (base <= this.facts.base) return;
    this.trimmingTo = Math.max(this.trimmingTo, base);
    const record = this.#createWaiting({ kind: "trim", base, membership, hasLeft: false }, this.#shared.onTrimmed);
    this.#shared.commit.append([{ ...record, makesSpace: true }]);
  }

  leave(base: number, membership: MembershipEpoch, left: (state: DurableState) => void): void {
    const record = { kind: "trim", base: Math.max(base, this.facts.base), membership, hasLeft: true } as const;
    this.isLeaving = true;
    // Unlike other `trim` records, this one must not overtake earlier records of the group. So it
    // waits for disk space if they do.
    this.#shared.commit.append([
      this.#createWaiting(record, () => {
        this.isLeaving = false;
        left(this.facts.toDurable(this.index, 0, this.#shared.unitAtStart));
        this.#shared.onTrimmed();
      }),
    ]);
  }

  /**
   * Appends again the given votes, and all other facts of this group that are in segment `from`, so
   * that the segment can be removed. `moved` runs when all of them are durable.
   */
  appendAgain(
    from: number,
    votes: readonly { readonly indexed: IndexedEntry; readonly entry: Entry }[],
    moved: () => void,
  ): void {
    const records: WaitingRecord[] = this.facts
      .factsIn(from)
      .map((record) => this.#createMoved(record, null, from, null));
    for (const { indexed, entry } of votes)
      records.push(this.#createMoved({ kind: "accepted", entry }, indexed, from, null));
    records.push(this.#createMoved(null, null, from, moved));
    this.#shared.commit.append(records);
  }

  onCommitted(waiting: WaitingRecord, segment: number, offset: number): void {
    const { record, toWrite, indexed, movedFrom } = waiting;
    if (record === null) return;
    this.#shared.backlog.remove(toWrite!);
    if (movedFrom > 0 && record.kind !== "accepted") this.facts.recordMovedFact(record, movedFrom, segment);
    else this.facts.applyRecord(record, movedFrom > 0, segment);
    if (record.kind === "trim" && record.hasLeft && movedFrom === 0) this.index.clear(this.facts.base);
    else if (record.kind === "trim") this.index.markCheckpointed(this.facts.base);
    if (indexed === null) return;
    this.index.markDurable(indexed, segment, offset);
    if (movedFrom === 0) this.#shared.cache.add(indexed);
  }

  #checkSize({ slot, bytes }: Entry): void {
    if (bytes.length <= this.#shared.payloadBytesMax) return;
    throw new QuorateError(
      "TOO_LARGE",
      `The entry of slot ${slot} in group ${this.group} has ${bytes.length} bytes; a segment takes ${this.#shared.payloadBytesMax}. Use larger segments, or smaller batches.`,
      {
        outcome: "not-applied",
        detail: { group: this.group, slot, bytes: bytes.length, bytesMax: this.#shared.payloadBytesMax },
      },
    );
  }

  #createWaiting(record: StoredRecord | null, onDurable: ((unit: number) => void) | null): WaitingRecord {
    if (record !== null) this.#updateSummary(record);
    return {
      listener: this,
      record,
      toWrite: this.#prepare(record, false),
      movedFrom: 0,
      indexed: record?.kind === "accepted" ? this.index.add(record.entry) : null,
      makesSpace: false,
      onDurable,
    };
  }

  #createMoved(
    record: StoredRecord | null,
    indexed: IndexedEntry | null,
    movedFrom: number,
    onDurable: (() => void) | null,
  ): WaitingRecord {
    const toWrite = this.#prepare(record, true);
    return { listener: this, record, toWrite, movedFrom, indexed, makesSpace: true, onDurable };
  }

  /** Encodes a record that is about to be appended, and counts it as waiting for the disk. */
  #prepare(record: StoredRecord | null, isMoved: boolean): RecordToWrite | null {
    if (record === null) return null;
    const toWrite = prepareRecord(this.group, record, isMoved, this.#summary);
    this.#shared.backlog.add(toWrite);
    return toWrite;
  }

  /**
   * Updates the summary, which every later record repeats. A vote also promises its ballot (rule
   * 2), so the summary includes the ballots of votes. The promise is then still known if the record
   * of the vote is lost. Learned entries are recorded like votes, and count in the same way.
   */
  #updateSummary(record: StoredRecord): void {
    if (record.kind === "faulty" && record.regainedAt !== undefined)
      this.#summary = { promised: this.#summary.promised, promisedLost: false, slotLast: record.regainedAt };
    const { promised, promisedLost, slotLast } = this.#summary;
    const { ballot, slot } = record.kind === "accepted" ? record.entry : { ballot: 0, slot: 0 };
    const promisedByRecord = record.kind === "promised" ? record.ballot : ballot;
    if (promisedByRecord <= promised && slot <= slotLast) return;
    this.#summary = {
      promised: Math.max(promised, promisedByRecord),
      promisedLost,
      slotLast: Math.max(slotLast, slot),
    };
  }
}
