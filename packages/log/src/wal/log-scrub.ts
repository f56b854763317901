import type { Done } from "../disk/disk.ts";
import { CONTENT_BYTES, getSegmentHeader, segmentPath } from "./format.ts";
import type { OpenSegments } from "./open-segments.ts";
import type { WalFault } from "./recovered.ts";
import { fileOffset, type SegmentContent } from "./sector-stamp.ts";
import { FIRST_UNIT_OFFSET, type Segment } from "./segment.ts";
import { findUnits, readUnit } from "./unit-reader.ts";

/** The content of 256 KiB of a file. Checking it delays a turn only briefly. */
const CHUNK_BYTES = 512 * CONTENT_BYTES;

/** A segment, and the end of its durable units. */
export interface WrittenSegment {
  readonly segment: Segment;
  readonly end: number;
}

/** One pass over the units that were durable when it began, which checks their checksums (rule 58). */
export class LogScrub {
  readonly #segments: OpenSegments;
  readonly #left: WrittenSegment[];
  readonly #onDamage: (segment: number, fault: WalFault) => void;
  /** The first of `#left` is intact up to here. */
  #offset = 0;
  #chunkBytes = CHUNK_BYTES;
  #isReading = false;

  /** @param onDamage - called with the first damaged place of a segment. */
  constructor(
    segments: OpenSegments,
    written: readonly WrittenSegment[],
    onDamage: (segment: number, fault: WalFault) => void,
  ) {
    this.#segments = segments;
    this.#left = [...written];
    this.#onDamage = onDamage;
  }

  get isDone(): boolean {
    return this.#left.length === 0;
  }

  /** Begins to check the next chunk, unless one is being read. */
  step(): void {
    if (this.#isReading || this.isDone) return;
    const { segment, end } = this.#left[0]!;
    if (segment.number < this.#segments.oldest) return this.#nextSegment();
    const chunkEnd = Math.min(end, this.#offset + this.#chunkBytes);
    const onRead: Done<SegmentContent> = (error, content) => {
      this.#isReading = false;
      // A shortage says nothing about the file. The next step reads the chunk again.
      if (error?.code === "OVERLOADED") return;
      if (error !== null) return this.#report(segment, error.message);
      const intactTo = findIntactEnd(content);
      // A unit may be longer than the chunk, so only the whole rest of the segment proves damage.
      this.#chunkBytes = intactTo > this.#offset ? CHUNK_BYTES : 2 * this.#chunkBytes;
      this.#offset = intactTo;
      if (intactTo >= end) this.#nextSegment();
      else if (chunkEnd === end) this.#report(segment, "the segment is damaged");
    };
    this.#isReading = true;
    this.#segments.readPart(segment, this.#offset, chunkEnd, onRead);
  }

  #report({ number }: Segment, why: string): void {
    const fault = { file: segmentPath(number), offset: fileOffset(this.#offset), why };
    this.#nextSegment();
    this.#onDamage(number, fault);
  }

  #nextSegment(): void {
    this.#left.shift();
    this.#offset = 0;
    this.#chunkBytes = CHUNK_BYTES;
  }
}

/** Returns the end of the intact units with which `content` begins. */
function findIntactEnd(content: SegmentContent): number {
  if (content.from === 0 && !getSegmentHeader(content.bytes).isIntact) return 0;
  let end = Math.max(content.from, FIRST_UNIT_OFFSET);
  for (const unit of findUnits(content)) {
    if (unit.offset !== end || readUnit(content, unit).damage.length > 0) break;
    end = unit.end;
  }
  return end;
}
