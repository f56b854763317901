import { defaultLimits } from "@quorate/base";
import { BLOCK_BYTES, SECTOR_BYTES } from "../disk/sector.ts";
import { contentBytesOf } from "./sector-stamp.ts";

/** Limits of the write-ahead log. */
export interface WalLimits {
  /**
   * Size of a segment file in bytes: a multiple of 512, below 2 GiB. Two spare segments are
   * kept. Larger segments mean fewer files; smaller ones free disk space sooner. The default is 16
   * MiB.
   */
  readonly segmentBytes: number;
  /**
   * Greatest size of a write unit in bytes, without sector stamps. With larger units, one sync
   * covers more records; with smaller ones, the first waiting records are durable sooner. The
   * default is 4 MiB.
   */
  readonly unitBytesMax: number;
  /**
   * How much of the disk a power cut can destroy around a write, in bytes: 512, or the default of 4096. With more than
   * 512, each write takes whole blocks of 4 KiB.
   */
  readonly physicalSectorBytes?: number;
  /**
   * An idle log appends a seal (a write unit without records) after this many milliseconds. From
   * then on, a damaged byte in the last records is known to be corruption, not a torn write. The
   * default is 200.
   */
  readonly sealMs: number;
  /**
   * How much memory the cached entries may take with their overhead, for all groups together. Peers
   * that lag only a little can then catch up without disk reads. The default is 32 MiB.
   */
  readonly cacheBytesMax: number;
  /**
   * How many unused segments are kept for reuse, besides the two spare ones. 0 means none. The log
   * must fill each new segment file with zeros, but not a reused one. So a higher number saves
   * writes when checkpoints free many segments at the same time. The default is 4.
   */
  readonly recycledMax: number;
  /**
   * If the records that wait to be written to disk need more memory than this, in bytes, the node
   * drops new entries from its peers, and requests them again later. As leader, it proposes no more
   * commands until the disk has caught up. The limit applies to all groups together. The default is
   * 64 MiB.
   */
  readonly unwrittenBytesMax: number;
  /** How long to wait before trying a full disk again, in milliseconds. The default is 500. */
  readonly fullRetryMs: number;
  /**
   * A starting node treats blocks of its log as damaged only after they have been unreadable for
   * this many milliseconds. So a shorter outage of the storage costs no votes, but a bad block
   * delays the start by this time. The default is 10,000.
   */
  readonly readRetryMs: number;
  /**
   * If at most this fraction of the oldest segment is still needed, the log appends the needed
   * records again and frees the segment. The default is 0.25.
   */
  readonly liveFractionMax: number;
}

/** Default limits of the write-ahead log. */
export const WAL_DEFAULTS: WalLimits = defaultLimits("wal");

/**
 * Returns the greatest payload of one record in bytes. It must fit in an empty segment and in one
 * write unit.
 */
export function entryBytesMax(limits: WalLimits): number {
  return Math.min(contentBytesOf(limits.segmentBytes), limits.unitBytesMax) - 2048;
}

/** Whether write units have the layout of parity.ts. */
export function takesWholeBlocks({ physicalSectorBytes = BLOCK_BYTES }: WalLimits): boolean {
  return physicalSectorBytes > SECTOR_BYTES;
}

/** Removing a segment takes some writes. If it had only a few blocks, these could fill the next one, without end. */
const SEGMENT_BLOCKS_MIN = 16;

/** Returns `limits`, with segments that are large enough for the layout of the units. */
export function withUsableSegments(limits: WalLimits): WalLimits {
  if (!takesWholeBlocks(limits)) return limits;
  return { ...limits, segmentBytes: Math.max(limits.segmentBytes, SEGMENT_BLOCKS_MIN * BLOCK_BYTES) };
}
