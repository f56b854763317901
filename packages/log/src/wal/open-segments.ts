import type { Entry } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { logCorrupt } from "../errors.ts";
import { RECORD_HEADER_BYTES, segmentPath } from "./format.ts";
import { getRecord, recordBytesOf } from "./record-codec.ts";
import { fileOffset, type SegmentContent } from "./sector-stamp.ts";
import { readContent, type Segment } from "./segment.ts";
import { type IndexedEntry, lendEntry } from "./slot-index.ts";

/** Records at most this many bytes apart are fetched in one read. */
const READ_GAP_BYTES_MAX = 64 * 1024;

/** Greatest size of one read, in bytes. */
const READ_BYTES_MAX = 1024 * 1024;

/** The segments in use, from the oldest to the newest. Reads entries from them. */
export class OpenSegments {
  readonly #segments = new Map<number, Segment>();
  /** Number of reads in progress, by segment. */
  readonly #readers = new Map<number, number>();
  /**
   * For each segment that must be closed, but is still being read: a function that closes its file. It is
   * called after the last read.
   */
  readonly #closeAfterReads = new Map<number, () => void>();
  #isClosed = false;

  constructor(segments: readonly Segment[]) {
    for (const segment of segments) this.#segments.set(segment.number, segment);
  }

  add(segment: Segment): void {
    this.#segments.set(segment.number, segment);
  }

  get count(): number {
    return this.#segments.size;
  }

  /** Number of the oldest segment. 0 means that there is none. */
  get oldest(): number {
    for (const number of this.#segments.keys()) return number;
    return 0;
  }

  get bytes(): number {
    let bytes = 0;
    for (const segment of this.#segments.values()) bytes += segment.bytes;
    return bytes;
  }

  values(): Iterable<Segment> {
    return this.#segments.values();
  }

  /**
   * Removes a segment from the ones in use. `removed` runs when its last reader has finished and
   * its file is closed.
   */
  remove(number: number, removed: (segment: Segment) => void): void {
    const segment = this.#segments.get(number);
    if (segment === undefined) return;
    this.#segments.delete(number);
    this.#afterReads(number, () => segment.file.close(() => removed(segment)));
  }

  #afterReads(number: number, close: () => void): void {
    if ((this.#readers.get(number) ?? 0) === 0) close();
    else this.#closeAfterReads.set(number, close);
  }

  /**
   * Closes all files, each after its last read, because the system may give its descriptor to another file. Later reads
   * stop at the first entry that is not cached.
   */
  close(done: Done): void {
    this.#isClosed = true;
    const close = (segment: Segment, next: Done): void =>
      this.#afterReads(segment.number, () => segment.file.close(next));
    runInOrder([...this.#segments.values()], close, done);
  }

  /**
   * Reads the entries of `group` in the given order. Stops early at an entry that is damaged or whose segment
   * was removed meanwhile. Fails with `LOG_CORRUPT` if the first entry is damaged.
   */
  read(group: number, wanted: readonly IndexedEntry[], done: Done<readonly Entry[]>): void {
    const entries: (Entry | null)[] = wanted.map(lendEntry);
    const next = (from: number): void => {
      let first = from;
      while (first < wanted.length && entries[first] !== null) first++;
      if (first === wanted.length) return done(null, entries as Entry[]);
      const { segment: number, offset } = wanted[first]!;
      const segment = this.#segments.get(number);
      if (segment === undefined || this.#isClosed) return done(null, entries.slice(0, first) as Entry[]);
      const last = this.#findSpanEnd(wanted, entries, first);
      const end = wanted[last]!.offset + recordBytesOf(wanted[last]!.payloadBytes);
      // Trimming may copy these records during the read, which changes their places in the index.
      const offsets = wanted.slice(first, last + 1).map((indexed) => indexed.offset);
      // A place that the log no longer uses proves no damage. The record is elsewhere, or is not needed.
      const isStale = (index: number): boolean => wanted[index]!.segment !== number || !this.#segments.has(number);
      this.readPart(segment, offset, end, (error, content) => {
        if (error !== null) return isStale(first) ? next(first) : done(error, []);
        for (let index = first; index <= last; index++) {
          const { slot, payloadBytes } = wanted[index]!;
          const at = offsets[index - first]!;
          entries[index] = findEntry(getRecord(content.bytes, segment.key, at, at - content.from), group, slot);
          if (entries[index] !== null) continue;
          if (isStale(index)) return next(index);
          if (index > 0) return done(null, entries.slice(0, index) as Entry[]);
          const why = `the record of slot ${slot} (${RECORD_HEADER_BYTES} + ${payloadBytes} bytes) is damaged`;
          return done(logCorrupt(segmentPath(number), fileOffset(at), why), []);
        }
        next(last + 1);
      });
    };
    next(0);
  }

  /** Reads from a segment in use. Its file stays open until the read has ended. */
  readPart(segment: Segment, from: number, end: number, done: Done<SegmentContent>): void {
    const { number } = segment;
    this.#readers.set(number, (this.#readers.get(number) ?? 0) + 1);
    readContent(segment, from, end, (error, content) => {
      this.#releaseReader(number);
      done(error, content);
    });
  }

  /** Returns the index of the last entry that can be fetched in the same read as `first`. */
  #findSpanEnd(wanted: readonly IndexedEntry[], entries: readonly (Entry | null)[], first: number): number {
    const start = wanted[first]!;
    let last = first;
    let end = start.offset + recordBytesOf(start.payloadBytes);
    for (let index = first + 1; index < wanted.length && entries[index] === null; index++) {
      const place = wanted[index]!;
      const placeEnd = place.offset + recordBytesOf(place.payloadBytes);
      if (place.segment !== start.segment || place.offset < end || place.offset > end + READ_GAP_BYTES_MAX) break;
      if (placeEnd - start.offset > READ_BYTES_MAX) break;
      last = index;
      end = placeEnd;
    }
    return last;
  }

  #releaseReader(number: number): void {
    const readers = this.#readers.get(number)! - 1;
    if (readers > 0) {
      this.#readers.set(number, readers);
      return;
    }
    this.#readers.delete(number);
    this.#closeAfterReads.get(number)?.();
    this.#closeAfterReads.delete(number);
  }
}

/** Returns null unless the record is intact, and is a vote of this group in this slot. */
function findEntry(result: ReturnType<typeof getRecord>, group: number, slot: number): Entry | null {
  if (result.state !== "whole" || result.found.group !== group) return null;
  const { record } = result.found;
  return record.kind === "accepted" && record.entry.slot === slot ? record.entry : null;
}
