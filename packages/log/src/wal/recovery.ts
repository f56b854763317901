/**
 * Reads the log at a start, and finds out what each group has stored and what it may have lost.
 *
 * 1. The first pass (`#open`) finds the write units with intact headers. Until it meets damage, it also replays them.
 *    If a power cut has destroyed a block at the end, `#mendTornBlock` writes it, and recovery starts again.
 * 2. `#plan` turns each gap in their numbers into a loss, and classifies the end of the log as clean, torn (never
 *    synced) or corrupt (synced, and damaged later).
 * 3. The second pass (`#replay`) hands the remaining records and losses to `RecoveredGroups`.
 * 4. It also erases a torn end, and makes sure that the last unit is on the disk, not only in the page cache.
 *
 * Invariants:
 * - Each segment is replayed exactly once, in log order. So a witness meets all damage that precedes it.
 * - Only the end of the log is cut off: no unit is replayed after a torn one.
 * - Nothing is erased from a corrupt end, so a second crash cannot hide the loss before it is recorded.
 */
import type { QuorateError } from "@quorate/base";
import { must } from "@quorate/paxos";
import type { Disk, Done } from "../disk/disk.ts";
import { diskFailed } from "../disk/disk-errors.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { logNewer, wrongCluster } from "../errors.ts";
import {
  BLOCK_CONTENT_BYTES,
  CONTENT_BYTES,
  getSegmentHeader,
  parseSegmentName,
  ROSTER_FILE,
  segmentPath,
  WAL_FOLDER,
  WAL_VERSION,
} from "./format.ts";
import {
  fileOffset,
  findWrittenEnd,
  type SectorStates,
  type SegmentContent,
  type UnexpectedStamp,
} from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET, type Segment, segmentOf, UNFINISHED_SUFFIX } from "./segment.ts";
import { SegmentReader, unconfirmedReadErrors } from "./segment-reader.ts";
import { findOldestNeeded, withStaleRemoval } from "./stale-segments.ts";
import { StraySectors } from "./stray-sectors.ts";
import { repairSegment } from "./repair-segment.ts";
import type { Recovery, RecoveryOptions } from "./recovered.ts";
import { RecoveredGroups } from "./recovered-groups.ts";
import { findMendedBlock, type MendedBlock } from "./torn-block.ts";
import { classifyEnd, isTorn, type LogEnd, type LogTail } from "./torn-or-corrupt.ts";
import { findIntactRecords, findUnits, type FoundUnit, readUnit, readWithoutHeader } from "./unit-reader.ts";

/** Reads all segments and repairs the end of the log. Everything that it returns is synced. */
export function recover(options: RecoveryOptions, done: Done<Recovery>): void {
  new Recoverer(options, done, true).run(0);
}

class Recoverer {
  readonly #options: RecoveryOptions;
  readonly #disk: Disk;
  readonly #cluster: string;
  readonly #done: Done<Recovery>;
  readonly #segments: Segment[] = [];
  /** The units with intact headers that the first pass found, by segment number. */
  readonly #units = new Map<number, readonly FoundUnit[]>();
  readonly #steps = new Map<number, RecoveryStep[]>();
  readonly #groups: RecoveredGroups;
  readonly #mended: MendedBlock | null;
  readonly #reader: SegmentReader;
  /** Numbers of the segments whose file header must be rewritten. */
  readonly #segmentsWithDamagedHeader = new Set<number>();
  /**
   * States of the sectors, by segment number. Contains only the last segment with an intact unit
   * header, and all later segments: the log ends in one of these.
   */
  readonly #sectors = new Map<number, SectorStates>();
  /**
   * The stamps of sectors that are damaged or were written to the wrong place, by segment number.
   * Segments without such sectors have no entry.
   */
  readonly #unexpected = new Map<number, readonly UnexpectedStamp[]>();
  #strays = new StraySectors(new Map(), []);
  /**
   * The parts of the log behind the last unit with an intact header: the rest of its segment, and
   * all later segments.
   */
  #tails: readonly LogTail[] = [];
  /** Whether the end of the log is clean, torn or corrupt, and where the log continues. */
  #end: LogEnd = { state: "clean", unitsMax: 0, resumesAt: { segment: 0, offset: 0 }, isInFirstTail: true };
  /** Whether the last unit with an intact header has the layout of parity.ts. */
  #takesWholeBlocks = false;
  /** The lowest segment number. */
  #firstSegmentNumber = 0;
  /** Segments with a lower number are stale. */
  #oldestNeeded = 0;
  /**
   * Number of the last unit. Units that may have been lost at the end of the log count too, so that
   * their numbers are not used again.
   */
  #lastUnitNumber = 0;
  #position = FIRST_UNIT_OFFSET;
  /** Index in `#segments` of the segment in which the log continues. */
  #currentIndex = 0;
  /**
   * Whether the last unit was torn, and was therefore cut off (its sectors are marked as unused).
   */
  #isTornUnitCut = false;
  /** Whether the first pass still replays segments (see `#replayEarly`). */
  #replaysEarly: boolean;
  /** The segment that the first pass has read last, while `#replaysEarly` is true. */
  #lastRead: { readonly segment: Segment; readonly content: SegmentContent } | null = null;
  /** This many of `#segments` are replayed. */
  #replayedCount = 0;

  constructor(
    options: RecoveryOptions,
    done: Done<Recovery>,
    replaysEarly: boolean,
    mended: MendedBlock | null = null,
  ) {
    this.#mended = mended;
    this.#reader = new SegmentReader(mended);
    this.#replaysEarly = replaysEarly;
    this.#options = options;
    this.#groups = new RecoveredGroups(options.coveredTo);
    this.#disk = options.disk;
    this.#cluster = options.cluster;
    this.#done = done;
  }

  /** Recovers the log from the segments whose number is above `lastStale`. */
  run(lastStale: number): void {
    this.#disk.list(WAL_FOLDER, (error, names) => {
      if (error !== null) return this.#fail(error);
      const unfinishedPaths = names
        .filter((name) => name.endsWith(UNFINISHED_SUFFIX) && name !== ROSTER_FILE)
        .map((name) => `${WAL_FOLDER}/${name}`);
      const numbers = names.map(parseSegmentName).filter((number) => number > lastStale);
      runInOrder(
        unfinishedPaths,
        (path, next) => this.#disk.remove(path, next),
        this.#onSuccess(() => this.#open(numbers)),
      );
    });
  }

  #open(numbers: readonly number[]): void {
    this.#firstSegmentNumber = numbers[0] ?? 0;
    runInOrder(
      numbers,
      (number, next) => {
        this.#disk.open(segmentPath(number), (error, file) => {
          if (error?.code === "LOG_CORRUPT") {
            // Continue without this segment, as if its file were missing.
            this.#reader.noteOpenError(number);
            this.#groups.faults.push({ file: segmentPath(number), offset: 0, why: "the disk cannot open the segment" });
            return next(null, undefined);
          }
          if (error !== null) return next(error, undefined);
          const segment = segmentOf(this.#cluster, number, file);
          this.#segments.push(segment);
          this.#reader.read(segment, this.#firstSegmentNumber, (readError, content) => {
            const failure = readError ?? this.#findUnitsIn(segment, content);
            if (failure === null && this.#replaysEarly) this.#replayEarly(segment, content);
            next(failure, undefined);
          });
        });
      },
      this.#onSuccess(() => {
        this.#lastRead = null;
        const stale = numbers.filter((number) => number < this.#oldestNeeded);
        if (stale.length > 0) return this.#restartWithout(stale);
        if (this.#options.confirmDamage?.(this.#reader.unreadablePlaces) === false)
          return this.#fail(unconfirmedReadErrors());
        if (numbers.length > 0 && !this.#reader.hasReadAnyBlock) {
          // Fail instead of repairing: a repair would lose the votes permanently, although the disk
          // may only be unplugged.
          const why = "not one block of the log can be read";
          return this.#fail(diskFailed("read", WAL_FOLDER, 0, why));
        }
        this.#strays = new StraySectors(this.#unexpected, this.#segments);
        this.#mendTornBlock();
      }),
    );
  }

  #mendTornBlock(): void {
    const last = this.#findLastUnit();
    const isMisdirected = this.#strays.hasAnyAtOrAfter(last ?? { segment: 0, offset: 0 });
    if (this.#mended !== null || this.#unexpected.size === 0 || isMisdirected) return this.#plan(last);
    const end = this.#segments.flatMap((segment) => {
      const sectors = this.#sectors.get(segment.number);
      return sectors === undefined ? [] : { segment, sectors };
    });
    findMendedBlock(last, end, this.#options.writesWholeBlocks ?? true, (error, mended) => {
      if (error !== null) return this.#fail(error);
      if (mended === null) return this.#plan(last);
      const { file } = mended.segment;
      const sync = this.#onSuccess(() => file.sync(this.#onSuccess(() => this.#restart(true, mended))));
      file.write(mended.position, [mended.bytes], sync);
    });
  }

  #findLastUnit(): FoundUnit | null {
    let last: FoundUnit | null = null;
    for (const unit of [...this.#units.values()].flat()) {
      if (last === null || unit.header.unit > last.header.unit) last = unit;
    }
    return last;
  }

  #restart(replaysEarly: boolean, mended: MendedBlock | null): void {
    const recoverer = new Recoverer(this.#options, this.#done, replaysEarly, mended);
    this.#closeFiles(() => recoverer.run(this.#firstSegmentNumber - 1));
  }

  /** Starts again, because the states of all sectors depend on the lowest segment number. */
  #restartWithout(stale: readonly number[]): void {
    const done = withStaleRemoval(this.#disk, stale, this.#done);
    this.#closeFiles(() => new Recoverer(this.#options, done, true).run(stale.at(-1)!));
  }

  /** First pass: checks the file header, and finds the units with intact headers. */
  #findUnitsIn(segment: Segment, content: SegmentContent): QuorateError | null {
    const header = getSegmentHeader(content.bytes);
    const path = segmentPath(segment.number);
    if (!header.isIntact || header.segment !== segment.number) {
      this.#segmentsWithDamagedHeader.add(segment.number);
      this.#groups.faults.push({ file: path, offset: 0, why: "the header of the segment is damaged" });
    } else if (header.version > WAL_VERSION) {
      return logNewer(path, header.version, WAL_VERSION);
    } else if (header.clusterLow !== segment.key.clusterLow || header.clusterHigh !== segment.key.clusterHigh) {
      return wrongCluster("another cluster", this.#cluster);
    }
    const units = findUnits(content);
    this.#units.set(segment.number, units);
    this.#oldestNeeded = findOldestNeeded(content, units) ?? this.#oldestNeeded;
    if (units.length > 0) this.#sectors.clear();
    this.#sectors.set(segment.number, content.sectors);
    if (content.unexpected.length > 0) this.#unexpected.set(segment.number, content.unexpected);
    return null;
  }

  /**
   * Replays the segment before `segment` in the first pass, if nothing is damaged or missing up to the
   * last unit of `segment`. The earlier segment then has no gap, is not the end of the log and needs no
   * repair, so the second pass skips it. An intact log is thus read once, except for its end.
   */
  #replayEarly(segment: Segment, content: SegmentContent): void {
    const previous = this.#lastRead;
    const previousUnits = previous === null ? [] : this.#units.get(previous.segment.number)!;
    const units = this.#units.get(segment.number)!;
    const unitBefore =
      previousUnits.at(-1)?.header.unit ?? (segment.number === 1 ? 0 : (units[0]?.header.unit ?? 0) - 1);
    this.#replaysEarly =
      units[0]?.offset === FIRST_UNIT_OFFSET &&
      units.every(({ header }, index) => header.unit === unitBefore + 1 + index) &&
      this.#groups.faults.length === 0 &&
      this.#reader.unreadablePlaces === "";
    this.#lastRead = this.#replaysEarly ? { segment, content } : null;
    if (!this.#replaysEarly || previous === null) return;
    for (const unit of previousUnits) this.#replayUnit(previous.segment, previous.content, { unit, isLast: false }, []);
    this.#replayedCount += 1;
  }

  /** Finds gaps in the unit numbers, and plans the second pass, which reads the records. */
  #plan(last: FoundUnit | null): void {
    let previousUnit: FoundUnit | null = null;
    let oldestNeededSegment = 0;
    for (const segment of this.#segments) this.#steps.set(segment.number, []);
    for (const segment of this.#segments) {
      let cursor = FIRST_UNIT_OFFSET;
      for (const unit of this.#units.get(segment.number)!) {
        if (previousUnit !== null && unit.header.unit <= previousUnit.header.unit) continue;
        const unitsMissing =
          previousUnit !== null
            ? unit.header.unit - previousUnit.header.unit - 1
            : this.#countUnitsMissingBefore(segment, unit);
        if (unitsMissing > 0) this.#planGap(previousUnit, segment, cursor, unit.offset, unitsMissing);
        this.#steps.get(segment.number)!.push({ kind: "unit", unit, isLast: unit === last });
        previousUnit = unit;
        oldestNeededSegment = unit.header.oldestSegment;
        cursor = unit.end;
      }
    }
    const first = this.#segments[0];
    if (first !== undefined && oldestNeededSegment !== 0 && oldestNeededSegment < first.number) {
      // This loss must be noted before any record is replayed.
      if (this.#replayedCount > 0) return this.#restart(false, this.#mended);
      const why = "the segment is missing, and it was still needed";
      this.#groups.noteUnreadableBytes(
        { file: segmentPath(oldestNeededSegment), offset: 0, why },
        (first.number - oldestNeededSegment) * first.contentBytes,
      );
    }
    this.#lastUnitNumber = previousUnit?.header.unit ?? 0;
    this.#currentIndex = Math.max(
      0,
      this.#segments.findIndex((segment) => segment.number === previousUnit?.segment),
    );
    this.#position = previousUnit?.end ?? FIRST_UNIT_OFFSET;
    this.#planEnd(previousUnit);
    runInOrder(
      this.#segments.slice(this.#replayedCount),
      (segment, next) => {
        this.#replay(segment, next);
      },
      this.#onSuccess(() => this.#finish()),
    );
  }

  /** Finds out what is behind the last unit with an intact header. */
  #planEnd(last: FoundUnit | null): void {
    if (this.#segments.length === 0) return;
    this.#takesWholeBlocks = last?.header.takesWholeBlocks ?? false;
    this.#tails = this.#segments.slice(this.#currentIndex).map(({ number }) => ({
      segment: number,
      from: number === last?.segment ? last.end : FIRST_UNIT_OFFSET,
      sectors: this.#sectors.get(number)!,
    }));
    this.#end = classifyEnd(this.#tails, this.#strays, this.#takesWholeBlocks);
    for (const tail of this.#tails) this.#steps.get(tail.segment)!.push({ kind: "tail", tail });
  }

  /**
   * Returns how many synced units are missing before `unit`, the first unit with an intact header.
   * If segment 1 was already removed, the exact number is unknown. The result is then a minimum:
   * one unit for each segment whose first unit is missing.
   */
  #countUnitsMissingBefore(segment: Segment, unit: FoundUnit): number {
    if (this.#segments[0]!.number === 1) return unit.header.unit - 1;
    return this.#segments.indexOf(segment) + (unit.offset > FIRST_UNIT_OFFSET ? 1 : 0);
  }

  /**
   * Plans the steps for a gap in the unit numbers: one for each segment that the gap touches. The
   * gap begins after `unitBeforeGap`, or at the beginning of the log if this is `null`. The gap
   * ends in `segment`, where it covers the offsets from `from` to `end`.
   */
  #planGap(unitBeforeGap: FoundUnit | null, segment: Segment, from: number, end: number, unitsMissing: number): void {
    const gap: Gap = { unitsMissing, bytes: end - from, isReadable: false };
    let isFirst = true;
    for (const gapSegment of this.#segments) {
      if (gapSegment.number >= segment.number) break;
      if (unitBeforeGap !== null && gapSegment.number < unitBeforeGap.segment) continue;
      const partFrom = gapSegment.number === unitBeforeGap?.segment ? unitBeforeGap.end : FIRST_UNIT_OFFSET;
      gap.bytes += gapSegment.contentBytes - partFrom;
      this.#steps
        .get(gapSegment.number)!
        .push({ kind: "gap-part", from: partFrom, end: gapSegment.contentBytes, gap, isFirst, isLast: false });
      isFirst = false;
    }
    this.#steps.get(segment.number)!.push({ kind: "gap-part", from, end, gap, isFirst, isLast: true });
  }

  /** Second pass: replays the records of a segment in log order, then repairs the segment. */
  #replay(segment: Segment, next: Done): void {
    must(segment === this.#segments[this.#replayedCount], "segments are replayed once, in log order");
    this.#replayedCount += 1;
    const steps = this.#steps.get(segment.number)!;
    this.#reader.read(segment, this.#firstSegmentNumber, (readError, content) => {
      if (readError !== null) return next(readError, undefined);
      const cutOff: { from: number; end: number }[] = [];
      let unitToRewrite: FoundUnit | null = null;
      for (const step of steps) {
        if (step.kind === "gap-part") this.#replayGapPart(segment, content, step);
        else if (step.kind === "tail") this.#replayTail(segment, content, step.tail, cutOff);
        else if (this.#replayUnit(segment, content, step, cutOff) && step.isLast) unitToRewrite = step.unit;
      }
      if (this.#end.state === "corrupt" && !this.#isTornUnitCut) {
        must(cutOff.length === 0, "nothing is erased from a corrupt end");
        return next(null, undefined);
      }
      const isHeaderDamaged = this.#segmentsWithDamagedHeader.has(segment.number);
      const takesWholeBlocks = this.#takesWholeBlocks;
      repairSegment(segment, content, { cutOff, unitToRewrite, isHeaderDamaged, takesWholeBlocks }, next);
    });
  }

  /**
   * Replays the records of a unit, and returns true. If the unit is the last one of the log and is
   * torn, cuts it off instead, and returns false.
   */
  #replayUnit(
    segment: Segment,
    segmentContent: SegmentContent,
    step: { readonly unit: FoundUnit; readonly isLast: boolean },
    cutOff: { from: number; end: number }[],
  ): boolean {
    must(!this.#isTornUnitCut, "no unit is replayed after a torn one");
    const { unit } = step;
    const content = readUnit(segmentContent, unit);
    if (content.damage.length > 0 && step.isLast && this.#isLastWithUnits(segment)) {
      if (isTorn(unit, this.#tails, this.#strays)) {
        cutOff.push({ from: unit.offset, end: unit.end });
        this.#lastUnitNumber = unit.header.unit - 1;
        this.#position = unit.offset;
        this.#isTornUnitCut = true;
        return false;
      }
    }
    if (content.damage.length > 0) this.#groups.beginDamagedPart(segment.number, unit.offset);
    this.#groups.add(segment, unit.header.unit, content, unit.header.bytes);
    return true;
  }

  /** Whether no later segment has a unit with an intact header. */
  #isLastWithUnits(segment: Segment): boolean {
    return this.#segments.every(
      (other) => other.number <= segment.number || this.#units.get(other.number)!.length === 0,
    );
  }

  #replayGapPart(segment: Segment, content: SegmentContent, part: RecoveryStep & { readonly kind: "gap-part" }): void {
    const { from, end, gap } = part;
    if (part.isFirst) this.#groups.beginDamagedPart(segment.number, from);
    const headerless = gap.unitsMissing === 1 ? readWithoutHeader(content, from, end) : null;
    if (headerless !== null) {
      gap.isReadable = true;
      this.#groups.add(segment, 0, headerless);
      return;
    }
    this.#groups.add(segment, 0, { ...findIntactRecords(content, from, end), mayMissMore: false, damage: [] });
    if (!part.isLast || gap.isReadable) return;
    const why = `up to ${gap.unitsMissing} write unit(s) that were synced cannot be read`;
    this.#groups.noteUnreadableBytes({ file: segmentPath(segment.number), offset: fileOffset(from), why }, gap.bytes);
  }

  /**
   * Handles the part of a segment behind the last unit with an intact header. If the end of the log
   * is corrupt, collects the records that are still readable in this part. Otherwise, cuts off
   * everything that was written in it.
   */
  #replayTail(
    segment: Segment,
    content: SegmentContent,
    { from, sectors }: LogTail,
    cutOff: { from: number; end: number }[],
  ): void {
    const end = findWrittenEnd(sectors, from);
    if (this.#isTornUnitCut || this.#end.state !== "corrupt") {
      // The parity of a torn unit goes too, or it could pass for that of a later unit.
      const parityEnd = (sectors.parity.at(-1) ?? -Infinity) + CONTENT_BYTES;
      const keptParityEnd = this.#isTornUnitCut || from === FIRST_UNIT_OFFSET ? from : from + BLOCK_CONTENT_BYTES;
      if (end > from || parityEnd > keptParityEnd) cutOff.push({ from, end: Math.max(end, parityEnd) });
      return;
    }
    const { resumesAt, unitsMax, isInFirstTail } = this.#end;
    const [first] = this.#tails as readonly [LogTail];
    if (segment.number === first.segment) this.#groups.beginDamagedPart(segment.number, from);
    if (segment.number > resumesAt.segment) return;
    const headerless = isInFirstTail ? readWithoutHeader(content, from, resumesAt.offset) : null;
    if (headerless !== null) {
      this.#lastUnitNumber += 1;
      this.#groups.add(segment, this.#lastUnitNumber, headerless);
    } else {
      this.#groups.add(segment, 0, { ...findIntactRecords(content, from, end), mayMissMore: false, damage: [] });
    }
    if (segment.number < resumesAt.segment) return;
    this.#currentIndex = this.#segments.indexOf(segment);
    this.#position = resumesAt.offset;
    if (headerless !== null) return;
    this.#lastUnitNumber += unitsMax;
    const why = `up to ${unitsMax} write unit(s) at the end of the log, which may have been synced, cannot be read`;
    const place = { file: segmentPath(first.segment), offset: fileOffset(first.from), why };
    this.#groups.noteUnreadableBytes(place, unitsMax * CONTENT_BYTES);
  }

  #finish(): void {
    must(this.#replayedCount === this.#segments.length, "every segment is replayed");
    this.#done(null, {
      ...this.#groups.finish(this.#options),
      segments: this.#segments.slice(0, this.#currentIndex + 1),
      spares: this.#segments.slice(this.#currentIndex + 1),
      ends: new Map(Array.from(this.#units, ([number, units]) => [number, units.at(-1)?.end ?? FIRST_UNIT_OFFSET])),
      lastWrites: this.#groups.faults.length === 0 ? this.#groups.lastWrites : null,
      position: this.#position,
      lastUnitNumber: this.#lastUnitNumber,
    });
  }

  #onSuccess(go: () => void): Done {
    return (error) => {
      if (error !== null) this.#fail(error);
      else go();
    };
  }

  #fail(error: QuorateError): void {
    this.#closeFiles(() => this.#done(error, undefined as unknown as Recovery));
  }

  /** Closes all segments, and ignores errors: the next attempt opens the files again. */
  #closeFiles(closed: () => void): void {
    runInOrder(this.#segments, ({ file }, next) => file.close(() => next(null, undefined)), closed);
  }
}

/**
 * Recovery reads the end of the log, and everything from the first damage on, twice: first to find
 * the write units, then to read their records. A step tells the second pass how to handle one part of
 * the log. The steps are in log order.
 */
type RecoveryStep =
  | {
      readonly kind: "unit";
      readonly unit: FoundUnit;
      /** Whether this is the last unit of the log. */
      readonly isLast: boolean;
    }
  /** The part of a gap (a place where write units are missing) that lies in one segment. */
  | {
      readonly kind: "gap-part";
      readonly from: number;
      readonly end: number;
      readonly gap: Gap;
      /** Whether this is the first part of the gap. */
      readonly isFirst: boolean;
      /** Whether this is the last part of the gap. */
      readonly isLast: boolean;
    }
  | { readonly kind: "tail"; readonly tail: LogTail };

/**
 * A place where synced write units are missing: the numbers of the units before and after it do not
 * follow each other, or the first units of the log are missing. A gap may span several segments.
 */
interface Gap {
  readonly unitsMissing: number;
  /** Size of the gap in bytes, in all its segments together. */
  bytes: number;
  /** Whether only one unit is missing, and its records could be read despite its damaged header. */
  isReadable: boolean;
}
