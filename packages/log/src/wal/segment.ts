import type { Clock, QuorateError } from "@quorate/base";
import type { Disk, DiskFile, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { readSkippingBadBlocks } from "../disk/read-around.ts";
import { SECTOR_BYTES } from "../disk/sector.ts";
import { putSegmentHeader, type SegmentKey, segmentKey, segmentPath, CONTENT_BYTES } from "./format.ts";
import type { WalLimits } from "./limits.ts";
import { contentBytesOf, SegmentContent, stampSectors, createUnusedSectors } from "./sector-stamp.ts";

/** One file of the log. */
export interface Segment {
  readonly number: number;
  readonly key: SegmentKey;
  readonly file: DiskFile;
  /** Size of the file. */
  readonly bytes: number;
  /** Size of the content, without the stamps of the sectors. */
  readonly contentBytes: number;
}

/** Returns the {@link Segment} for an open file. */
export function segmentOf(cluster: string, number: number, file: DiskFile): Segment {
  const { bytes } = file;
  return { number, key: segmentKey(cluster, number), file, bytes, contentBytes: contentBytesOf(bytes) };
}

/**
 * Reads the sectors that contain the content from `from` to `end`. Sectors that the disk cannot
 * read are treated as damaged.
 *
 * @param lowestSegment - the number of the oldest existing segment. If the stamp of a sector has a
 * lower segment number, the sector is left from an earlier use of the file. Only recovery passes
 * this argument, to recognize sectors that the disk wrote to the wrong place.
 * @param onBadBlock - called with the file position of each block that the disk cannot read.
 * @param amend - may change the sectors before they are decoded.
 */
export function readContent(
  { file, key }: Segment,
  from: number,
  end: number,
  done: Done<SegmentContent>,
  lowestSegment: number = key.segment,
  onBadBlock?: (position: number) => void,
  amend?: (rawSectors: Uint8Array) => void,
): void {
  const sectorFirst = Math.floor(from / CONTENT_BYTES);
  const sectors = Math.ceil(end / CONTENT_BYTES) - sectorFirst;
  const onRead: Done<Uint8Array> = (error, rawSectors) => {
    if (error !== null) return done(error, undefined as unknown as SegmentContent);
    amend?.(rawSectors);
    done(null, new SegmentContent(rawSectors, key, sectorFirst, lowestSegment));
  };
  readSkippingBadBlocks(file, sectorFirst * SECTOR_BYTES, sectors * SECTOR_BYTES, onRead, onBadBlock);
}

/** Returns the first sector of a segment file, which contains the file header. */
export function createHeaderSector(key: SegmentKey, segmentBytes: number): Uint8Array {
  const content = new Uint8Array(CONTENT_BYTES);
  putSegmentHeader(content, key, segmentBytes);
  return stampSectors(content, key, 0);
}

/** Offset of the first unit of a segment: behind the file header. */
export const FIRST_UNIT_OFFSET: number = CONTENT_BYTES;

/** Suffix of segment files that are not finished yet. A file without it is a complete segment. */
export const UNFINISHED_SUFFIX = ".new";

/**
 * Number of spare segments: the next one, and a reserve. If the disk is full, only records that
 * help to free space or to elect a leader may use the reserve.
 */
const SPARE_SEGMENTS = 2;

/** The current segment and the spare ones. With these, the log can go round for as long as checkpoints free it. */
export const SEGMENTS_MIN: number = 1 + SPARE_SEGMENTS;

/** Options of {@link SegmentSupply}. */
export interface SegmentSupplyOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly cluster: string;
  readonly limits: WalLimits;
  /** Existing unused segments, in ascending order. */
  readonly spares: readonly Segment[];
  /** How many segments are in use. */
  readonly usedCount: number;
  /** Number of the last existing segment. */
  readonly numberLast: number;
  /** Whether the file of a segment may have a bad block, so that it must not be reused. */
  readonly isDamaged: (segment: number) => boolean;
  /** Whether the log may take more disk space. */
  readonly mayGrow: () => boolean;
  /** Called when a segment was created, and when the disk is too full to create one. */
  readonly onReady: () => void;
  /** Called when `isDiskFull` or `spares` may have changed. */
  readonly onSpaceChanged?: () => void;
  /** Called when creating a segment failed for any other reason than a full disk. */
  readonly onFailed: (error: QuorateError) => void;
}

/**
 * Creates segments before they are needed: the next one, and one in reserve. If the disk is full,
 * tries again regularly. Meanwhile, the log can still use the segments that it has.
 */
export class SegmentSupply {
  readonly #options: SegmentSupplyOptions;
  readonly #spares: Segment[];
  #numberLast: number;
  #usedCount: number;
  /** The segment that waits to be reused or removed; `null` if there is none. */
  #segmentToRecycle: { readonly segment: Segment; readonly done: Done } | null = null;
  #isCreating = false;
  #isDemanded = false;
  /** Why a spare segment is missing: the node needs the space for checkpoints, or the disk has refused it. */
  #shortage: "none" | "rationed" | "failed" = "none";
  #isClosed = false;
  #isAbandoned = false;
  #cancelRetry: () => void = () => undefined;
  /** Callback of `close`, which waits for the segment that is being created. */
  #onIdle: () => void = () => undefined;

  constructor(options: SegmentSupplyOptions) {
    this.#options = options;
    this.#spares = [...options.spares];
    this.#numberLast = options.numberLast;
    this.#usedCount = options.usedCount;
  }

  /** Whether spare segments are missing for lack of space. */
  get isDiskFull(): boolean {
    return this.#shortage !== "none";
  }

  get hasFailedWrite(): boolean {
    return this.#shortage === "failed";
  }

  /** Whether a segment is ready besides the reserve. */
  get hasNext(): boolean {
    return this.#spares.length >= SPARE_SEGMENTS;
  }

  /** Segments that are created but not yet in use. */
  get spares(): readonly Segment[] {
    return this.#spares;
  }

  /**
   * Returns the next segment, or `null` if there is none. Without `mayUseReserve`, also returns
   * `null` if only the reserve segment is left.
   */
  nextSegment(mayUseReserve: boolean): Segment | null {
    if (this.#spares.length < (mayUseReserve ? 1 : SPARE_SEGMENTS)) {
      // After a failure, the retry is scheduled. Each failure wakes the writer, which would otherwise ask without a pause.
      if (this.#shortage !== "failed") this.createSpares();
      return null;
    }
    const segment = this.#spares.shift()!;
    this.#usedCount += 1;
    this.createSpares();
    return segment;
  }

  /**
   * Reuses or removes a segment that is no longer needed. Its file must be closed. `done` runs when
   * the file with the old name is durably removed or renamed. Do not pass another segment before
   * that.
   */
  recycle(segment: Segment, done: Done): void {
    this.#segmentToRecycle = { segment, done };
    this.#usedCount -= 1;
    this.createSpares();
  }

  /**
   * Recycles the segment that was passed to {@link recycle}, if any. Otherwise creates the missing
   * spare segments. If the disk was full at the last attempt, this function tries again at once,
   * and does not wait for the next regular retry.
   */
  createSpares(): void {
    if (this.#isCreating || this.#isClosed) return;
    const { disk, cluster, limits } = this.#options;
    const number = this.#numberLast + 1;
    if (this.#segmentToRecycle !== null) {
      const { segment, done } = this.#segmentToRecycle;
      this.#segmentToRecycle = null;
      const isReusable = segment.bytes === limits.segmentBytes && !this.#options.isDamaged(segment.number);
      const sparesMax = SPARE_SEGMENTS + limits.recycledMax;
      if (this.#hasWholeRation || this.#spares.length >= sparesMax || !isReusable) {
        disk.remove(segmentPath(segment.number), (error) => {
          done(error, undefined);
          // If the disk was full, no retry is scheduled yet.
          this.createSpares();
        });
        return;
      }
      this.#isCreating = true;
      recycleSegment(disk, cluster, segment, number, this.#mayContinue, (error, made) => {
        this.#finishCreatingSpare(number, error, made);
        // If the disk was full, the segment was removed instead of reused.
        if (error === null || error.code === "DISK_FULL") done(null, undefined);
      });
      return;
    }
    if (this.#spares.length >= SPARE_SEGMENTS) return;
    this.#cancelRetry();
    if (this.#hasWholeRation && !this.#isDemanded) return this.#ration();
    if (this.#shortage === "rationed" && !this.#isDemanded) {
      this.#shortage = "none";
      this.#options.onSpaceChanged?.();
    }
    this.#isCreating = true;
    createSegment(disk, cluster, number, limits.segmentBytes, this.#mayContinue, (error, made) => {
      this.#finishCreatingSpare(number, error, made);
    });
  }

  /** Creates one segment beyond the ration, for records that free the log. Elections may have used up the reserve. */
  demand(): void {
    if (this.#isDemanded) return;
    this.#isDemanded = true;
    this.createSpares();
  }

  /** While this holds, any further space belongs to checkpoints. So a segment that becomes free is removed. */
  get #hasWholeRation(): boolean {
    return this.#usedCount + this.#spares.length >= SEGMENTS_MIN && !this.#options.mayGrow();
  }

  #ration(): void {
    if (this.#shortage === "rationed") return;
    this.#shortage = "rationed";
    this.#options.onSpaceChanged?.();
    this.#options.onReady();
  }

  /** Gives the space of one reused segment back, unless it is needed as a spare. The last one goes, which leaves no gap. */
  removeSurplus(): void {
    if (this.#isCreating || this.#isClosed || this.#spares.length <= SPARE_SEGMENTS) return;
    const { number, file } = this.#spares.pop()!;
    this.#isCreating = true;
    this.#numberLast = number - 1;
    const end: Done = (error) => {
      this.#isCreating = false;
      if (this.#isClosed) return this.#onIdle();
      if (error !== null) return this.#options.onFailed(error);
      this.#options.onSpaceChanged?.();
      this.createSpares();
    };
    file.close((error) => {
      if (error !== null) end(error, undefined);
      else if (this.#mayContinue()) this.#options.disk.remove(segmentPath(number), end);
    });
  }

  readonly #mayContinue = (): boolean => !this.#isAbandoned;

  #finishCreatingSpare(number: number, error: QuorateError | null, segment: Segment): void {
    this.#isCreating = false;
    if (error === null) {
      this.#numberLast = number;
      this.#spares.push(segment);
      this.#isDemanded = false;
    }
    if (this.#isClosed) {
      this.#onIdle();
      return;
    }
    this.#options.onSpaceChanged?.();
    if (error === null) {
      this.#shortage = "none";
      this.createSpares();
      this.#options.onReady();
      return;
    }
    if (error.code !== "DISK_FULL" && error.code !== "OVERLOADED") {
      this.#options.onFailed(error);
      return;
    }
    // With enough spares, no further attempt would ever end that state.
    this.#shortage = this.#spares.length < SPARE_SEGMENTS ? "failed" : "none";
    if (this.#segmentToRecycle !== null) {
      this.createSpares();
      return;
    }
    this.#cancelRetry = this.#options.clock.after(this.#options.limits.fullRetryMs, () => {
      this.createSpares();
    });
    this.#options.onReady();
  }

  /**
   * Stops all work after a failure of the log. If a segment is being created, it stays incomplete.
   */
  abandon(): void {
    this.#isAbandoned = true;
    this.close(() => undefined);
  }

  /** Creates no more segments. `idle` runs once the segment being created, if any, is complete. */
  close(idle: () => void): void {
    this.#isClosed = true;
    this.#cancelRetry();
    if (this.#isCreating) this.#onIdle = idle;
    else idle();
  }
}

type SegmentCallback = (error: QuorateError | null, segment: Segment) => void;

/**
 * Returns a callback that calls `done`. If the disk is full, the callback first removes the files
 * `paths`, so that a later attempt can use their names and their space.
 */
function withCleanupIfFull(
  disk: Disk,
  paths: readonly string[],
  mayContinue: () => boolean,
  done: SegmentCallback,
): SegmentCallback {
  return (error, segment) => {
    if (error?.code !== "DISK_FULL") return done(error, segment);
    if (!mayContinue()) return;
    runInOrder(
      paths,
      (path, next) => disk.remove(path, next),
      (removeError) => done(removeError ?? error, segment),
    );
  };
}

/**
 * Creates one segment. The file is filled and synced under a temporary name, then renamed, so that
 * a crash never leaves an incomplete segment under a final name.
 *
 * @param mayContinue - called before each further step. If it returns false, the work stops and
 * `done` is not called.
 */
export function createSegment(
  disk: Disk,
  cluster: string,
  number: number,
  bytes: number,
  mayContinue: () => boolean,
  done: SegmentCallback,
): void {
  const key = segmentKey(cluster, number);
  const path = segmentPath(number);
  const fail = (error: QuorateError): void => {
    done(error, undefined as unknown as Segment);
  };
  disk.create(
    path + UNFINISHED_SUFFIX,
    bytes,
    (position, length, spent) => {
      // Otherwise a segment would leave its size in garbage, which an idle node keeps for long.
      const sectors = createUnusedSectors(key, position / SECTOR_BYTES, length / SECTOR_BYTES, spent);
      if (position === 0) sectors.set(createHeaderSector(key, bytes));
      return sectors;
    },
    (error, made) => {
      if (error !== null) return fail(error);
      const doneWithCleanup = withCleanupIfFull(disk, [path + UNFINISHED_SUFFIX], mayContinue, done);
      finishSegment(disk, cluster, number, made, mayContinue, doneWithCleanup);
    },
  );
}

/**
 * Reuses a segment under a new number. Its disk blocks are already allocated and written, so the
 * file need not be filled again. Recovery ignores the old records, because the stamps of their
 * sectors have the old number. The file has a temporary name until its new header is durable. If
 * the disk is full, removes the file.
 */
function recycleSegment(
  disk: Disk,
  cluster: string,
  { number: oldNumber, bytes }: Segment,
  number: number,
  mayContinue: () => boolean,
  done: SegmentCallback,
): void {
  const unfinishedPath = segmentPath(number) + UNFINISHED_SUFFIX;
  const doneWithCleanup = withCleanupIfFull(disk, [segmentPath(oldNumber), unfinishedPath], mayContinue, done);
  const fail = (error: QuorateError): void => {
    doneWithCleanup(error, undefined as unknown as Segment);
  };
  disk.rename(segmentPath(oldNumber), unfinishedPath, (renameError) => {
    if (renameError !== null) return fail(renameError);
    if (!mayContinue()) return;
    disk.open(unfinishedPath, (openError, file) => {
      if (openError !== null) return fail(openError);
      if (!mayContinue()) return file.close(() => undefined);
      file.writeThrough(0, createHeaderSector(segmentKey(cluster, number), bytes), (writeError) => {
        if (writeError !== null) return file.close(() => fail(writeError));
        finishSegment(disk, cluster, number, file, mayContinue, doneWithCleanup);
      });
    });
  });
}

/** Renames a file that is complete and durable to its final name, and opens it. */
function finishSegment(
  disk: Disk,
  cluster: string,
  number: number,
  finishedFile: DiskFile,
  mayContinue: () => boolean,
  done: SegmentCallback,
): void {
  const path = segmentPath(number);
  const fail = (error: QuorateError): void => {
    done(error, undefined as unknown as Segment);
  };
  finishedFile.close((closeError) => {
    if (closeError !== null) return fail(closeError);
    if (!mayContinue()) return;
    disk.rename(path + UNFINISHED_SUFFIX, path, (renameError) => {
      if (renameError !== null) return fail(renameError);
      disk.open(path, (openError, file) => {
        if (openError !== null) return fail(openError);
        done(null, segmentOf(cluster, number, file));
      });
    });
  });
}
