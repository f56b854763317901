import { RECORD_HEADER_BYTES, RecordType, segmentPath } from "./format.ts";
import { GroupFacts } from "./group-facts.ts";
import { LastWrites } from "./last-writes.ts";
import { type FoundRecord, isWitness } from "./record-codec.ts";
import type { RecoveredPart, Recovery, RecoveryOptions, WalFault } from "./recovered.ts";
import { fileOffset } from "./sector-stamp.ts";
import type { Segment } from "./segment.ts";
import { SlotIndex } from "./slot-index.ts";
import type { UnitContent } from "./unit-reader.ts";
import { logSectorOf, type Witness } from "./witness.ts";

/**
 * Collects what recovery reads about each group, and notes which records of the group are lost. Add
 * the records in log order.
 */
export class RecoveredGroups {
  readonly faults: WalFault[] = [];
  readonly #coveredTo: RecoveryOptions["coveredTo"];
  readonly #parts = new Map<number, RecoveredPart>();
  /** Includes all groups that are in doubt, so that a witness need not visit the others. */
  readonly #doubted = new Map<number, GroupFacts>();
  /** Complete only if there are no faults. */
  readonly lastWrites: LastWrites = new LastWrites(logSectorOf(1, 0));
  /** The sector in which the latest damaged part begins; 0 for missing segments before the first one. */
  #damageFrom = 0;
  /** Likewise for the first damage that may have had records of unknown groups; null if witnesses have named them all. */
  #unknownFrom: number | null = null;
  /** Total size in bytes of the damaged places that may have had records of unknown groups. */
  #unreadableBytes = 0;

  /** @param coveredTo - returns the last slot that the newest snapshot of a group covers. */
  constructor(coveredTo: RecoveryOptions["coveredTo"]) {
    this.#coveredTo = coveredTo;
  }

  /**
   * Notes that a damaged part of the log begins. Must be called before the records of that part are
   * added.
   */
  beginDamagedPart(segment: number, offset: number): void {
    this.#damageFrom = logSectorOf(segment, offset);
    for (const part of this.#parts.values()) part.facts.beginDamagedPart();
  }

  /**
   * Adds the records that were read from a write unit, or from a damaged part of the log.
   *
   * @param unit - number of the write unit; 0 if unknown.
   * @param bytes - size of the write unit.
   */
  add(segment: Segment, unit: number, content: UnitContent, bytes: number = 0): void {
    const file = segmentPath(segment.number);
    // A witness describes only what precedes its unit. Amid a gap, further records may be lost behind that.
    const last = content.found.at(-1)?.record;
    if (unit > 0 && last !== undefined && isWitness(last)) this.#applyWitness(last.witness);
    for (const found of content.found) if (!isWitness(found.record)) this.#addRecord(segment, found);
    for (const lostRecord of content.lost)
      this.#partOf(lostRecord.group, lostRecord.type === RecordType.born).facts.noteLostRecord(lostRecord);
    if (content.mayMissMore) {
      const why = `records of write unit ${unit} cannot be read`;
      this.noteUnreadableBytes({ file, offset: fileOffset(content.damage[0]!), why }, bytes);
      return;
    }
    for (const offset of content.damage) {
      const why = content.lost.length > 0 ? "a record cannot be read" : "a header is damaged; its records are whole";
      this.faults.push({ file, offset: fileOffset(offset), why });
    }
  }

  /** Notes that records of unknown groups may be lost, because `bytes` bytes cannot be read. */
  noteUnreadableBytes(fault: WalFault, bytes: number): void {
    this.faults.push(fault);
    this.#unknownFrom ??= this.#damageFrom;
    this.#unreadableBytes += bytes;
    for (const [group, { facts }] of this.#parts) this.#doubt(group, facts, this.#damageFrom);
  }

  /**
   * Marks the slots whose votes may be lost at the end of the log, and returns everything that was
   * collected. Must be called after the last record was added.
   */
  finish({
    openSlots,
    roster = null,
  }: RecoveryOptions): Pick<Recovery, "parts" | "faults" | "hasLostRecords" | "mayMissGroups" | "slotsBeyondLast"> {
    const hasLostRecords = this.#unknownFrom !== null;
    // A listed group without a readable record may have lost them all. Any other has never run here (rule 59).
    if (hasLostRecords) for (const group of roster ?? []) this.#partOf(group, false);
    const mayMissGroups = hasLostRecords && roster === null;
    // The record of each lost vote was at least as long as a record header. So the number of
    // unreadable bytes limits how many votes were lost.
    const slotsBeyondLast = openSlots + Math.ceil(this.#unreadableBytes / RECORD_HEADER_BYTES);
    for (const part of this.#parts.values()) part.facts.markLostTailVotes(slotsBeyondLast);
    return { parts: this.#parts, faults: this.faults, hasLostRecords, mayMissGroups, slotsBeyondLast };
  }

  #doubt(group: number, facts: GroupFacts, fromSector: number): void {
    facts.noteUnknownLoss(fromSector);
    this.#doubted.set(group, facts);
  }

  #applyWitness({ fromSector, writes }: Witness): void {
    const unknownFrom = this.#unknownFrom;
    if (unknownFrom === null) return;
    // The damage may have had all records that a group has written so far.
    for (const { group, sector } of writes) if (sector >= unknownFrom) this.#partOf(group, false);
    const byGroup = new Map(writes.map((write) => [write.group, write]));
    for (const [group, facts] of this.#doubted) {
      facts.applyWitness(fromSector, byGroup.get(group));
      if (!facts.isInDoubt) this.#doubted.delete(group);
    }
    if (fromSector <= unknownFrom) this.#unknownFrom = null;
  }

  #addRecord(segment: Segment, found: FoundRecord): void {
    this.lastWrites.note(found.group, logSectorOf(segment.number, found.offset), found.summary);
    const part = this.#partOf(found.group, found.record.kind === "born");
    part.facts.applySummary(found.summary);
    part.facts.applyRecord(found.record, found.moved, segment.number);
    // A copy of this record may come after later votes, which are still needed. So only the
    // original clears the index.
    if (found.record.kind === "trim" && found.record.hasLeft && !found.moved) part.index.clear(found.record.base);
    if (found.record.kind !== "accepted") return;
    const indexed = part.index.add(found.record.entry);
    if (indexed === null) return;
    indexed.segment = segment.number;
    indexed.offset = found.offset;
    indexed.olderSegment = 0;
    // The log can be much larger than the memory, and most of its entries are usually covered.
    if (indexed.slot <= part.coveredTo) indexed.entry = null;
  }

  /**
   * Returns the data of a group, and creates it at the first record of the group.
   *
   * If records of unknown groups were lost before this record, some of them may have belonged to
   * the group. Only a `born` record (`born` is true) rules this out, because it is always the first
   * record of its group.
   */
  #partOf(group: number, born: boolean): RecoveredPart {
    const existingPart = this.#parts.get(group);
    if (existingPart !== undefined) return existingPart;
    const part = { facts: new GroupFacts(), index: new SlotIndex(), coveredTo: this.#coveredTo(group) };
    this.#parts.set(group, part);
    if (this.#unknownFrom !== null && !born) this.#doubt(group, part.facts, this.#unknownFrom);
    return part;
  }
}
