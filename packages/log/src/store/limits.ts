import { defaultLimits } from "@quorate/base";

/** Limits of snapshots and their transfer. */
export interface SnapshotLimits {
  /**
   * Size of one chunk in bytes, in the file and on the network. Larger chunks need fewer round
   * trips; smaller ones delay other traffic less. On a fast link with a long round trip, up to
   * 8 MiB of chunks are in flight. The default is 256 KiB.
   */
  readonly chunkBytes: number;
  /**
   * Greatest rate of all snapshot transfers of this node together, in bytes per second. The default
   * is 64 MiB.
   */
  readonly sendBytesPerSecond: number;
  /**
   * A peer gets no further chunk while more than this many bytes are queued for it. So snapshots
   * delay other messages only a little, even on a slow link. The default is 1 MiB.
   */
  readonly sendQueuedBytesMax: number;
  /**
   * How long a receiver waits for a chunk before it repeats its request, in milliseconds. On a slow
   * link, it waits up to twice as long as the last chunk took, but at most half of `giveUpMs`. The
   * default is 500.
   */
  readonly retryMs: number;
  /**
   * How long a transfer may make no progress before both sides abort it, in milliseconds. The
   * receiver keeps the received part until a newer snapshot arrives or the group takes a
   * checkpoint, so that the transfer can resume. The default is 5,000.
   */
  readonly giveUpMs: number;
}

/** Default limits of snapshots. */
export const SNAPSHOT_DEFAULTS: SnapshotLimits = defaultLimits("snapshot");
