import type { QuorateError } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { diskFailed } from "../disk/disk-errors.ts";
import { WAL_FOLDER } from "./format.ts";
import { SegmentContent } from "./sector-stamp.ts";
import { readContent, type Segment } from "./segment.ts";
import type { MendedBlock } from "./torn-block.ts";

const UNCONFIRMED_OPERATION = "repeated read";

/** Returns the error that ends an attempt of recovery because its read errors may be temporary. */
export function unconfirmedReadErrors(): QuorateError {
  return diskFailed(UNCONFIRMED_OPERATION, WAL_FOLDER, 0, "the disk reports read errors that may be temporary");
}

/** Whether the error is from {@link unconfirmedReadErrors}. */
export function isUnconfirmed(error: QuorateError | null): boolean {
  return error?.detail["operation"] === UNCONFIRMED_OPERATION;
}

/** Reads whole segments for one attempt of recovery, and remembers which blocks are unreadable. */
export class SegmentReader {
  /** The positions of the unreadable blocks at the first read, by segment number. */
  readonly #badBlocks = new Map<number, string>();
  #hasReadAnyBlock = false;
  readonly #mended: MendedBlock | null;

  /** @param mended - replaces what the disk has. An inspection needs that, because it does not write. */
  constructor(mended: MendedBlock | null) {
    this.#mended = mended;
  }

  get hasReadAnyBlock(): boolean {
    return this.#hasReadAnyBlock;
  }

  /** Names all places that could not be read, for comparison. Empty if there are none. */
  get unreadablePlaces(): string {
    return [...this.#badBlocks].flatMap(([number, blocks]) => (blocks === "" ? [] : `${number}:${blocks}`)).join(" ");
  }

  noteOpenError(segment: number): void {
    this.#badBlocks.set(segment, "file");
  }

  /**
   * Reads a segment, with zeros in place of unreadable blocks.
   *
   * Fails with {@link unconfirmedReadErrors} if the unreadable blocks differ from those of the
   * first read. Recovery plans its repairs from the first read, so it could overwrite intact
   * records with zeros.
   *
   * @param lowestSegment - see {@link readContent}.
   */
  read(segment: Segment, lowestSegment: number, done: Done<SegmentContent>): void {
    const positions: number[] = [];
    const onRead: Done<SegmentContent> = (error, content) => {
      if (error !== null && error.code !== "LOG_CORRUPT") return done(error, content);
      const blocks = error === null ? positions.join() : "all";
      if (blocks !== (this.#badBlocks.get(segment.number) ?? blocks)) return done(unconfirmedReadErrors(), content);
      this.#badBlocks.set(segment.number, blocks);
      this.#hasReadAnyBlock ||= error === null;
      done(
        null,
        error === null ? content : new SegmentContent(new Uint8Array(segment.bytes), segment.key, 0, lowestSegment),
      );
    };
    const mended = this.#mended;
    const amend = (rawSectors: Uint8Array): void => {
      if (mended?.segment.number === segment.number) rawSectors.set(mended.bytes, mended.position);
    };
    readContent(segment, 0, segment.contentBytes, onRead, lowestSegment, (position) => positions.push(position), amend);
  }
}
