import type { QuorateError } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { RECORD_HEADER_BYTES } from "./format.ts";
import type { PinningGroup } from "./group-log.ts";
import type { GroupPart } from "./group-part.ts";
import type { WalLimits } from "./limits.ts";
import type { OpenSegments } from "./open-segments.ts";
import type { Segment } from "./segment.ts";
import type { IndexedEntry } from "./slot-index.ts";

/** Options of {@link Trimmer}. */
export interface TrimmerOptions {
  readonly limits: WalLimits;
  readonly segments: OpenSegments;
  readonly parts: ReadonlyMap<number, GroupPart>;
  /**
   * Durably records the number of the oldest segment that is still needed, then runs `recorded`.
   */
  readonly recordOldestSegment: (recorded: () => void) => void;
  /**
   * Reuses or removes a segment whose file is closed. `done` runs when the file with the old name
   * is durably removed or renamed.
   */
  readonly recycle: (segment: Segment, done: Done) => void;
  readonly onFailed: (error: QuorateError) => void;
}

/**
 * Estimated size in bytes of the records, other than votes, that one group still needs in a
 * segment: four records without a payload.
 */
const FACTS_BYTES = 4 * RECORD_HEADER_BYTES;

/**
 * Removes the oldest segment once checkpoints cover its entries. If only a few of its records are
 * still needed, the log first appends them again. Without this, a group that writes nothing more
 * could prevent the removal forever.
 *
 * Segments are removed one at a time, oldest first, so the log on disk never has a gap. Before each
 * removal, the log records the number of the oldest segment that is still needed. So recovery
 * notices if such a segment is missing.
 */
export class Trimmer {
  readonly #options: TrimmerOptions;
  #isBusy = false;
  #holdCount = 0;
  #isClosed = false;

  constructor(options: TrimmerOptions) {
    this.#options = options;
  }

  /**
   * Removes the oldest segment if none of its records is needed. If only a few are needed, first
   * appends them again at the end of the log.
   */
  removeOldestIfUnneeded(): void {
    this.#removeOldest(this.#options.limits.liveFractionMax);
  }

  /** Removes the oldest segment. First appends again all records in it that are needed. */
  freeOldest(): void {
    this.#removeOldest(1);
  }

  /**
   * Whether the oldest segment has too many votes to go, even after the trims that were appended, and after each group
   * has been trimmed up to `findBase`.
   */
  isPinned(findBase: (group: number) => number): boolean {
    const { segments, limits } = this.#options;
    let bytes = 0;
    for (const part of this.#findPinningParts(segments.oldest)) {
      if (part.isLeaving && !part.waitsForSpace) continue;
      const kept = listKeptVotes(part, segments.oldest, findBase(part.group));
      bytes += kept.reduce((sum, { payloadBytes }) => sum + RECORD_HEADER_BYTES + payloadBytes, 0);
    }
    return bytes > limits.liveFractionMax * limits.segmentBytes;
  }

  /** Keeps all segments until the returned function is called. */
  hold(): () => void {
    this.#holdCount += 1;
    return () => {
      this.#holdCount -= 1;
      this.removeOldestIfUnneeded();
    };
  }

  /**
   * @param liveFractionMax - greatest part of the segment that may be appended again. If more of it
   * is needed, the segment stays.
   */
  #removeOldest(liveFractionMax: number): void {
    const { segments, limits } = this.#options;
    if (this.#isBusy || this.#holdCount > 0 || this.#isClosed || segments.count < 2) return;
    const oldest = segments.oldest;
    const pinning = this.#findPinningParts(oldest);
    if (pinning.length === 0) {
      this.#remove(oldest);
      return;
    }
    let bytes = 0;
    for (const { index } of pinning) bytes += FACTS_BYTES + index.countLiveVotes(oldest).bytes;
    if (bytes <= liveFractionMax * limits.segmentBytes) this.#move(oldest, pinning);
  }

  /**
   * Returns the groups whose entries prevent the removal of the oldest segment. Once all of them
   * have made a checkpoint, the segment can be removed.
   */
  findPinningGroups(): readonly PinningGroup[] {
    const { oldest } = this.#options.segments;
    return this.#findPinningParts(oldest).flatMap(({ group, index, trimmingTo }) => {
      const { votes, slotLast } = index.countLiveVotes(oldest);
      return votes === 0 || slotLast <= trimmingTo ? [] : [{ group, slot: slotLast }];
    });
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Returns the groups that still need records in the segment. */
  #findPinningParts(segment: number): readonly GroupPart[] {
    return [...this.#options.parts.values()].filter(
      ({ index, facts }) => index.countLiveVotes(segment).votes > 0 || facts.factsIn(segment).length > 0,
    );
  }

  #move(segment: number, pinning: readonly GroupPart[]): void {
    const votesByPart = new Map(pinning.map((part) => [part, listKeptVotes(part, segment, 0)]));
    // If a newer vote is being written for one of the slots, the segment must stay until that vote
    // is durable.
    if ([...votesByPart.values()].some((votes) => votes.some((vote) => vote.segment !== segment))) return;
    this.#isBusy = true;
    let remaining = pinning.length;
    let isKept = false;
    // The trimmer stays busy until all groups have ended, or a late one could end the busy time of the next step.
    const onPartEnded = (): void => {
      remaining -= 1;
      if (remaining > 0) return;
      this.#isBusy = false;
      if (!isKept) this.removeOldestIfUnneeded();
    };
    for (const [part, votes] of votesByPart) {
      this.#options.segments.read(part.group, votes, (error, entries) => {
        if (this.#isClosed) return;
        if (error !== null || entries.length < votes.length || part.isRepairing || part.isLeaving) {
          // Keep the segment for now, for one of three reasons:
          // - A record is damaged, so it cannot be copied. Its slot first needs a new vote.
          // - A new vote for a damaged slot is being written. The list of damaged slots still
          //   contains this slot. A copy of the list would follow the new vote in the log, so the
          //   next recovery would treat the slot as damaged again.
          // - The group is leaving. Copies would follow that record, so the next recovery would keep its votes.
          isKept = true;
          return onPartEnded();
        }
        // Skip votes that were replaced during the read: the newer votes are being written.
        const latestVotes = votes.flatMap((indexed, at) =>
          part.index.get(indexed.slot) === indexed ? [{ indexed, entry: entries[at]! }] : [],
        );
        part.appendAgain(segment, latestVotes, onPartEnded);
      });
    }
  }

  #remove(segment: number): void {
    this.#isBusy = true;
    const { segments, parts, recycle } = this.#options;
    for (const part of parts.values()) part.index.forgetSegment(segment);
    segments.remove(segment, (closedSegment) => {
      if (this.#isClosed) return;
      this.#options.recordOldestSegment(() => {
        if (this.#isClosed) return;
        recycle(closedSegment, (error) => {
          if (this.#isClosed) return;
          if (error !== null) return this.#options.onFailed(error);
          this.#isBusy = false;
          this.removeOldestIfUnneeded();
        });
      });
    });
  }
}

/** The votes in `segment` above `base`, and above the trims that were appended. These are written before any later copy. */
function listKeptVotes({ index, trimmingTo }: GroupPart, segment: number, base: number): readonly IndexedEntry[] {
  const trimmedTo = Math.max(base, trimmingTo);
  if (index.countLiveVotes(segment).slotLast <= trimmedTo) return [];
  return index.listLiveVotes(segment).filter(({ slot }) => slot > trimmedTo);
}
