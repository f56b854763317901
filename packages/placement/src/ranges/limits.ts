import { defaultLimits } from "@quorate/base";

/** When ranges split and merge. Only the values on the leader of the main group count, except `moveRestPercent` and `splitLateBytes`. */
export interface RangeLimits {
  /** A group with more bytes gives a part of them away. The default is 256 MiB. */
  readonly splitBytes: number;
  /**
   * Takes the place of a lower `splitBytes` while the nodes are too few for two groups to avoid each other. The lowest
   * value of all nodes counts. Unless `splitBytes` is given, the default is a quarter of the memory, and at most 2 GiB.
   */
  readonly splitLateBytes?: number;
  /** The busiest group of a node that is busier than this for `splitAfterMs` is split. The default is 70. */
  readonly splitBusyPercent: number;
  /** A split by load needs a node that is less busy than this. The default is 35. */
  readonly splitIdlePercent: number;
  /** The default is 60,000. */
  readonly splitAfterMs: number;
  /** Groups merge after `mergeAfterMs` below this size and below `mergeCommandsPerSecond`. The default is 64 MiB. */
  readonly mergeBytes: number;
  /** The default is 100. */
  readonly mergeCommandsPerSecond: number;
  /** The default is 600,000. */
  readonly mergeAfterMs: number;
  /** A move ends after this time without progress, and its source is left alone as long. The default is 60,000. */
  readonly moveRetryMs: number;
  /** While clients write, a move rests for this part of the time that each slice took. The default is 50. */
  readonly moveRestPercent: number;
  /** Milliseconds between two plans. The default is 5,000. */
  readonly rangeRoundMs: number;
}

export const RANGE_LIMITS: RangeLimits = defaultLimits("ranges");
