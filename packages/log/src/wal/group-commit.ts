/**
 * Writes the records of all groups, one write unit at a time. A record passes these stages:
 *
 * 1. `append`: it waits for the end of the turn, or for the unit that is being written.
 * 2. `#fillNextUnit`: it is encoded into the next unit, while the disk still writes the last one.
 * 3. `#writeUnit`: the unit is written in one operation, which ends when it is durable. Some units also carry a
 *    witness, by which recovery can tell what a damaged block has held.
 * 4. `#committed`: the index stores the positions of the records, the next unit starts, and then the callers of
 *    `append` are notified.
 *
 * At the end of a segment, `#roll` continues in the next one. If there is no space for another segment, `#waitForSpace`
 * keeps entries back until `segmentSupplyChanged`. After the last unit, an idle log writes a seal (`#seal`).
 *
 * Invariants, by which recovery tells a torn write from corruption (torn-or-corrupt.ts):
 * - A unit is written only when the one before it is durable. So a later unit proves that the earlier one was synced.
 * - A unit takes whole sectors of one segment, by default whole blocks (parity.ts). So no write touches a synced record.
 * - The log moves on only to a later segment, and only if the next unit does not fit in the current one. To leave
 *   a segment early, `leaveCurrent` fills it with a seal.
 */
import type { Clock, QuorateError } from "@quorate/base";
import { must } from "@quorate/paxos";
import { alignUp, CONTENT_BYTES } from "./format.ts";
import type { LastWrites } from "./last-writes.ts";
import { takesWholeBlocks, type WalLimits } from "./limits.ts";
import { lastParityOffsetOf } from "./parity.ts";
import { prepareRecord, type RecordToWrite, type StoredRecord, type WitnessRecord } from "./record-codec.ts";
import { fileOffset } from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET, type Segment, type SegmentSupply } from "./segment.ts";
import type { IndexedEntry } from "./slot-index.ts";
import { UnitBuffer } from "./unit-buffer.ts";
import { logSectorOf } from "./witness.ts";

/** What {@link GroupCommit} needs from the log of one group. */
export interface CommitListener {
  readonly group: number;
  /** Called when a record is durable at `offset` of `segment`. */
  onCommitted(waiting: WaitingRecord, segment: number, offset: number): void;
  /**
   * Whether a record of the group waits for disk space. Later records of the group must then wait
   * behind it.
   */
  waitsForSpace: boolean;
}

/** A record that is not yet durable. */
export interface WaitingRecord {
  readonly listener: CommitListener;
  /** `null` if there is nothing to write, only a callback to run. */
  readonly record: StoredRecord | null;
  /** The encoded form of `record`. */
  readonly toWrite: RecordToWrite | null;
  /** The old segment from which the record is copied; 0 for a new record. */
  readonly movedFrom: number;
  /** The index entry of a vote; `null` for other records. */
  readonly indexed: IndexedEntry | null;
  /** Whether the record helps to free space. Such a record never waits for space. */
  readonly makesSpace: boolean;
  /** Called when this record and all before it are durable. */
  readonly onDurable: ((unit: number) => void) | null;
}

/** Options of {@link GroupCommit}. */
export interface GroupCommitOptions {
  readonly clock: Clock;
  readonly limits: WalLimits;
  readonly supply: SegmentSupply;
  /** Called when `waitsForSpace` changes, and when a write enters another sixteenth of its segment. */
  readonly onSpaceChanged?: () => void;
  /** Calls `write` once the records of this turn are appended. The default is `Clock.endOfTurn`. */
  readonly scheduleWrite?: ((write: () => void) => void) | undefined;
  /** Allocates a buffer for write units; see `Disk.buffer`. */
  readonly buffer: (bytes: number) => Uint8Array;
  readonly current: Segment;
  /** Offset of the next unit in `current`. */
  readonly position: number;
  /** Number of the last unit. */
  readonly unit: number;
  /** Returns the number of the oldest segment that is still needed. */
  readonly oldestSegment: () => number;
  /** Whether the oldest segment can go once the trims that wait are written. */
  readonly trimsFreeOldest: () => boolean;
  readonly lastWrites: LastWrites;
  /** Whether the log has several groups. A single group needs no witness: all later records are its own. */
  readonly isShared: () => boolean;
  /** Called when the log continues in another segment, with the end of the units in the previous one. */
  readonly onRolled: (segment: Segment, previous: Segment, previousEnd: number) => void;
  readonly onFailed: (error: QuorateError) => void;
}

export class GroupCommit {
  readonly #options: GroupCommitOptions;
  readonly #takesWholeBlocks: boolean;
  /** The next unit, as far as it is encoded. */
  #nextUnit: UnitBuffer;
  /** The buffer of the unit that is being written. It is reused for the unit after the next. */
  #bufferBeingWritten: UnitBuffer;
  current: Segment;
  /** Offset of the next unit in {@link current}, in content bytes (without sector stamps). */
  position: number;
  #lastUnit: number;
  #waiting: WaitingRecord[] = [];
  /**
   * For each record that is already encoded in the next unit: its offset in the segment, or 0 if
   * the record has no bytes. These records are the first ones of `#waiting`, in the same order.
   */
  #offsets: number[] = [];
  /** Whether no further record fits in the next unit. */
  #isNextUnitFull = false;
  /** Records that wait for disk space, in order. */
  #waitingForSpace: WaitingRecord[] = [];
  #isWriting = false;
  /** Whether a write waits for disk space. */
  waitsForSpace = false;
  #isScheduled = false;
  #isClosed = false;
  #segmentToLeave = 0;
  #isLastUnitSeal = false;
  /** When the last sync ended. */
  #syncedMs = 0;
  #isSealScheduled = false;
  #cancelSeal: () => void = () => undefined;
  /** Callback of the `flush` in progress; `null` if there is none. */
  #onFlushed: (() => void) | null = null;
  #afterWrite: (() => void) | null = null;
  /** Callbacks of `recordOldestSegment` that wait for the next unit. */
  #onOldestRecorded: (() => void)[] = [];

  constructor(options: GroupCommitOptions) {
    this.#options = options;
    this.#takesWholeBlocks = takesWholeBlocks(options.limits);
    this.#nextUnit = new UnitBuffer(options.buffer, this.#takesWholeBlocks);
    this.#bufferBeingWritten = new UnitBuffer(options.buffer, this.#takesWholeBlocks);
    this.current = options.current;
    this.position = options.position;
    this.#lastUnit = options.unit;
    this.#begin(options.position);
  }

  /** Number of the last synced unit. */
  get unit(): number {
    return this.#lastUnit;
  }

  /** Whether entries wait for a further segment. They also do so after other records have gone on in the reserve segment. */
  get holdsEntriesBack(): boolean {
    return this.#waitingForSpace.length > 0;
  }

  /**
   * Queues records for the next unit. That unit is written at the end of this turn, or as soon as
   * the unit in progress is durable.
   */
  append(records: readonly WaitingRecord[]): void {
    if (this.#isClosed) return;
    for (const waitingRecord of records) {
      if (this.#waitingForSpace.length > 0 && mustWaitForSpace(waitingRecord)) this.#waitForSpace(waitingRecord);
      else this.#waiting.push(waitingRecord);
    }
    if (this.#isWriting) this.#fillNextUnit();
    this.#schedule();
  }

  /**
   * Must be called when a new segment is ready, or could not be created because the disk is full.
   * If the disk is not full any more, queues the records that wait for space.
   */
  segmentSupplyChanged(): void {
    if (!this.#options.supply.isDiskFull && this.#waitingForSpace.length > 0) {
      for (const waitingRecord of this.#waitingForSpace) waitingRecord.listener.waitsForSpace = false;
      this.#waiting.push(...this.#waitingForSpace);
      this.#waitingForSpace = [];
    }
    this.#schedule();
  }

  /**
   * Durably records the number of the oldest segment that is still needed. Every unit header
   * contains that number. `recorded` runs when the first header that was written after this call is
   * durable.
   */
  recordOldestSegment(recorded: () => void): void {
    if (this.#isClosed) return;
    this.#onOldestRecorded.push(recorded);
    this.#schedule();
  }

  /**
   * Writes all pending records, and a seal that proves that they were synced. Then runs `flushed`.
   * Records that wait for disk space are not written.
   */
  flush(flushed: () => void): void {
    if (this.waitsForSpace) return this.#options.clock.endOfTurn(flushed);
    this.#onFlushed = flushed;
    this.#schedule();
  }

  /** Ends the current segment early, as soon as another one is ready besides the reserve. */
  leaveCurrent(): void {
    this.#segmentToLeave = this.current.number;
    this.#schedule();
  }

  /** See `Wal.afterWrite`. */
  afterWrite(written: () => void): boolean {
    if (this.#isWriting) this.#afterWrite = written;
    return this.#isWriting;
  }

  /** Stops all writing. No more callbacks run. */
  close(): void {
    this.#isClosed = true;
    this.#cancelSeal();
    this.#waiting = [];
    this.#waitingForSpace = [];
  }

  #schedule(): void {
    if (this.#isWriting || this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    const { scheduleWrite, clock } = this.#options;
    if (scheduleWrite === undefined) clock.endOfTurn(this.#turnEnded);
    else scheduleWrite(this.#turnEnded);
  }

  readonly #turnEnded = (): void => {
    this.#isScheduled = false;
    this.#writeNext();
  };

  /** Writes the next unit. If no record waits, writes or schedules a seal (`#seal`), if needed. */
  #writeNext(): void {
    if (this.#isWriting || this.#isClosed) return;
    if (this.current.number === this.#segmentToLeave && this.#options.supply.hasNext) return this.#leaveSegment();
    if (this.#waiting.length === 0) {
      if (this.#onOldestRecorded.length > 0) this.#seal(() => this.#writeNext());
      else if (this.#onFlushed !== null) this.#finishFlush();
      else this.#scheduleSeal();
      return;
    }
    this.#fillNextUnit();
    const count = this.#offsets.length;
    if (count > 0) this.#writeUnit(this.#takeWaiting(count), this.#offsets);
    else if (this.#roll()) this.#writeNext();
    else if (this.#onFlushed !== null && this.#options.supply.isDiskFull) this.#finishFlush();
  }

  /** Removes and returns the first `count` waiting records, usually all of them. */
  #takeWaiting(count: number): readonly WaitingRecord[] {
    if (count < this.#waiting.length) return this.#waiting.splice(0, count);
    const records = this.#waiting;
    this.#waiting = [];
    return records;
  }

  /** Begins a new unit behind the last one. */
  #begin(position: number): void {
    const bytesMax = Math.min(this.#bytesLeftAt(position), alignUp(this.#options.limits.unitBytesMax, CONTENT_BYTES));
    this.#nextUnit.begin(this.current.key, position, bytesMax, this.current.contentBytes);
    this.#offsets = [];
    this.#isNextUnitFull = false;
  }

  /** The last block is left for parity, except by the first unit of a segment, so that the largest entry fits. */
  #bytesLeftAt(position: number): number {
    const { contentBytes } = this.current;
    const mayFillSegment = !this.#takesWholeBlocks || position === FIRST_UNIT_OFFSET;
    return (mayFillSegment ? contentBytes : lastParityOffsetOf(contentBytes)) - position;
  }

  /** Encodes the waiting records into the next unit, in order, as far as they fit. */
  #fillNextUnit(): void {
    while (!this.#isNextUnitFull && this.#offsets.length < this.#waiting.length) {
      const { toWrite } = this.#waiting[this.#offsets.length]!;
      const offset = toWrite === null ? 0 : this.#nextUnit.add(toWrite);
      if (offset < 0) this.#isNextUnitFull = true;
      else this.#offsets.push(offset);
    }
  }

  /**
   * Continues in the next segment, because the next record does not fit in the current one. Returns
   * false if no record can be written now. If the disk is full, entries wait for space. Other
   * records are still written, if necessary in the reserve segment.
   */
  #roll(): boolean {
    const { supply } = this.#options;
    let next = supply.nextSegment(false);
    if (next === null && supply.isDiskFull) {
      const waitingRecords = this.#waiting;
      this.#waiting = [];
      for (const record of waitingRecords) {
        if (mustWaitForSpace(record)) this.#waitForSpace(record);
        else this.#waiting.push(record);
      }
      if (this.#waiting.length === 0) return false;
      this.#isNextUnitFull = false;
      this.#fillNextUnit();
      if (this.#offsets.length > 0) return true;
      next = supply.nextSegment(true);
      if (next === null && this.#waitsToFreeSegment()) supply.demand();
    }
    if (next === null) return false;
    this.#continueIn(next);
    return true;
  }

  /** A trim may free nothing, and its segment could take the space of the snapshot that would (rule 65). */
  #waitsToFreeSegment(): boolean {
    const helping = this.#waiting.filter(({ makesSpace }) => makesSpace);
    const isFreeing = this.#onOldestRecorded.length > 0 || helping.some(({ record }) => record?.kind !== "trim");
    return isFreeing || (helping.length > 0 && this.#options.trimsFreeOldest());
  }

  /** Moves on from a damaged segment, so that it can be removed. A seal first takes up the rest of it. */
  #leaveSegment(): void {
    if (this.#bytesLeftAt(this.position) <= 0) {
      this.#continueIn(this.#options.supply.nextSegment(false)!);
      // The last seal may be in the bad block, so the new segment needs its own.
      this.#isLastUnitSeal = false;
      return this.#writeNext();
    }
    const { contentBytes } = this.current;
    const seal = this.#nextUnit.seal(this.#lastUnit + 1, this.#options.oldestSegment(), contentBytes - this.position);
    this.#writeThrough(seal, () => this.#writeNext(), contentBytes);
  }

  #continueIn(segment: Segment): void {
    const previous = this.current;
    const previousEnd = this.position;
    must(segment.number > previous.number, "the log continues in a later segment");
    must(this.#isNextUnitFull || this.#bytesLeftAt(previousEnd) <= 0, "the log leaves a segment only when it is full");
    this.current = segment;
    this.position = FIRST_UNIT_OFFSET;
    this.#begin(this.position);
    this.#options.onRolled(segment, previous, previousEnd);
  }

  #waitForSpace(waiting: WaitingRecord): void {
    waiting.listener.waitsForSpace = true;
    this.#waitingForSpace.push(waiting);
  }

  #writeUnit(records: readonly WaitingRecord[], offsets: readonly number[]): void {
    if (records.every(({ record }) => record === null)) {
      this.#begin(this.position);
      for (const waitingRecord of records) waitingRecord.onDurable?.(this.#lastUnit);
      this.#schedule();
      return;
    }
    const segment = this.current;
    this.#isLastUnitSeal = false;
    this.#addWitness(records);
    const bytes = this.#nextUnit.finish(this.#lastUnit + 1, this.#options.oldestSegment());
    this.#writeThrough(bytes, () => this.#committed(segment, records, offsets));
  }

  /** Ends the next unit, which has `records`, with a witness if one is due (rule 59). Returns whether it has. */
  #addWitness(records: readonly WaitingRecord[]): boolean {
    const { lastWrites, isShared } = this.#options;
    if (!isShared()) return false;
    const sector = logSectorOf(this.current.number, this.position);
    const witness = lastWrites.takeWitness(sector, this.#nextUnit.payloadBytesLeft);
    if (witness === null) return false;
    // A witness changes no state, so its summary repeats that of the record before it (FORMAT.md).
    const { group, summary } = records.findLast(({ toWrite }) => toWrite !== null)?.toWrite ?? lastWrites.newest!;
    const record: WitnessRecord = { kind: "promised", ballot: summary.promised, witness };
    const offset = this.#nextUnit.add(prepareRecord(group, record, true, summary));
    must(offset > 0, "a witness fits in the room that it was given");
    return true;
  }

  #committed(segment: Segment, records: readonly WaitingRecord[], offsets: readonly number[]): void {
    for (let index = 0; index < records.length; index++) {
      const waitingRecord = records[index]!;
      const { toWrite } = waitingRecord;
      if (toWrite === null) continue;
      this.#options.lastWrites.note(toWrite.group, logSectorOf(segment.number, offsets[index]!), toWrite.summary);
      waitingRecord.listener.onCommitted(waitingRecord, segment.number, offsets[index]!);
    }
    const unit = this.#lastUnit;
    this.#writeNext();
    for (const waitingRecord of records) waitingRecord.onDurable?.(unit);
  }

  /**
   * Writes `bytes` as the next unit; `synced` runs when they are durable. If the disk is full, the
   * log repeats the write until there is space. This can happen although the segment file already
   * has its full size: some file systems need free space even to overwrite a file. After any other
   * error, the log stops.
   */
  #writeThrough(bytes: Uint8Array, synced: () => void, endPosition: number = this.#nextUnit.end): void {
    must(!this.#isWriting, "a unit is written only when the one before it is durable");
    must(endPosition % CONTENT_BYTES === 0, "a unit takes whole sectors");
    must(endPosition <= this.current.contentBytes, "a unit lies in one segment");
    this.#isWriting = true;
    const onOldestRecorded = this.#onOldestRecorded;
    this.#onOldestRecorded = [];
    const write = (): void => this.current.file.writeThrough(fileOffset(this.position), bytes, written);
    const written = (error: QuorateError | null): void => {
      if (this.#isClosed) return;
      const waitsForSpace = error?.code === "DISK_FULL";
      const stepBytes = this.current.contentBytes / 16;
      const isInNextStep = Math.ceil(endPosition / stepBytes) > Math.ceil(this.position / stepBytes);
      if (isInNextStep || waitsForSpace !== this.waitsForSpace) this.#options.onSpaceChanged?.();
      this.waitsForSpace = waitsForSpace;
      if (this.waitsForSpace) {
        const { clock, limits } = this.#options;
        return void clock.after(limits.fullRetryMs, () => (this.#isClosed ? undefined : write()));
      }
      if (error !== null) return this.#options.onFailed(error);
      this.#isWriting = false;
      this.position = endPosition;
      this.#lastUnit += 1;
      this.#syncedMs = this.#options.clock.nowMs();
      const afterWrite = this.#afterWrite;
      this.#afterWrite = null;
      synced();
      afterWrite?.();
      for (const recorded of onOldestRecorded) recorded();
    };
    write();
    const freeBuffer = this.#bufferBeingWritten;
    this.#bufferBeingWritten = this.#nextUnit;
    this.#nextUnit = freeBuffer;
    this.#begin(endPosition);
    this.#fillNextUnit();
  }

  #scheduleSeal(): void {
    if (this.#isSealScheduled || this.#isLastUnitSeal || this.#lastUnit === 0) return;
    const { clock, limits } = this.#options;
    this.#isSealScheduled = true;
    this.#cancelSeal = clock.after(Math.max(0, this.#syncedMs + limits.sealMs - clock.nowMs()), () => {
      this.#isSealScheduled = false;
      if (this.#isClosed || this.#isWriting || this.#waiting.length > 0) return;
      if (clock.nowMs() >= this.#syncedMs + limits.sealMs) this.#seal(() => this.#writeNext());
      else this.#scheduleSeal();
    });
  }

  /**
   * Writes a seal, an empty unit that proves that the last unit was synced. If no segment has room
   * for it, the first unit of the next segment will be the proof. If a witness is due, a unit with
   * only that takes the place of the seal.
   */
  #seal(sealed: () => void): void {
    if (this.#bytesLeftAt(this.position) <= 0) {
      const next = this.#options.supply.nextSegment(this.#onOldestRecorded.length > 0);
      if (next === null) {
        if (this.#onOldestRecorded.length > 0) return this.#options.supply.demand();
        this.#isLastUnitSeal = true;
        return sealed();
      }
      this.#continueIn(next);
    }
    this.#isLastUnitSeal = true;
    const unit = this.#lastUnit + 1;
    const oldestSegment = this.#options.oldestSegment();
    const bytes = this.#addWitness([])
      ? this.#nextUnit.finish(unit, oldestSegment)
      : this.#nextUnit.seal(unit, oldestSegment);
    this.#writeThrough(bytes, sealed);
  }

  #finishFlush(): void {
    const flushed = this.#onFlushed!;
    this.#cancelSeal();
    if (this.#isLastUnitSeal || this.#lastUnit === 0) {
      this.#onFlushed = null;
      flushed();
      return;
    }
    this.#seal(() => this.#writeNext());
  }
}

/**
 * Whether a record must wait for space when the disk is full. Records of checkpoints and copied
 * records never wait, because they help to free space. New entries always wait. Other records, such
 * as ballots, wait only if an earlier record of their group does.
 */
function mustWaitForSpace(waiting: WaitingRecord): boolean {
  if (waiting.makesSpace) return false;
  return waiting.listener.waitsForSpace || waiting.record?.kind === "accepted";
}
