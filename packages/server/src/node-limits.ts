import { QuorateError } from "@quorate/base";
import {
  LOG_LIMITS,
  type LogLimits,
  SNAPSHOT_DEFAULTS,
  type SnapshotLimits,
  WAL_DEFAULTS,
  type WalLimits,
} from "@quorate/log";
import { NET_LIMITS, type PerClientLimits } from "@quorate/net";
import { RANGE_LIMITS, type RangeLimits } from "@quorate/placement";

/** The limit for the memory of a node. */
export interface MemoryLimits {
  /**
   * The memory that the process may use for its heap and its buffers, in bytes. Above half of it, rooms and
   * keyspaces stay on disk. If other things take more, the node warns at 60 %, and refuses writes that need memory at 75 %. The same holds for the heap alone, and for the
   * memory of the machine or container. The default is 0: idle keys of keyed machines then count
   * against the size of the heap.
   */
  readonly memoryBytesMax: number;
}

/**
 * All numeric limits of a node: those of its replicas, its write-ahead log, its snapshots and its
 * clients.
 */
export type NodeLimits = LogLimits & WalLimits & SnapshotLimits & PerClientLimits & MemoryLimits & Partial<RangeLimits>;

/** By default, the cache of the log takes at most this share of `memoryBytesMax`. */
const LOG_CACHE_SHARE = 1 / 32;

const { connectionsPerAddressMax, inFlightBytesMax } = NET_LIMITS;

/** The default limits of a node. */
export const NODE_LIMITS: NodeLimits = {
  ...LOG_LIMITS,
  ...WAL_DEFAULTS,
  ...SNAPSHOT_DEFAULTS,
  ...RANGE_LIMITS,
  connectionsPerAddressMax,
  inFlightBytesMax,
  memoryBytesMax: 0,
};

/**
 * Returns the default limits, overridden by `overrides`.
 *
 * @throws QuorateError `BAD_OPTION` for an unknown name, and for a value that is not a number of 0
 * or more.
 */
export function nodeLimits(overrides: Readonly<Record<string, number>>): NodeLimits {
  for (const [name, value] of Object.entries(overrides)) {
    if (!Object.hasOwn(NODE_LIMITS, name))
      throw new QuorateError(
        "BAD_OPTION",
        "not-applied",
        `there is no limit "${name}". The limits are ${Object.keys(NODE_LIMITS).join(", ")}`,
      );
    if (typeof value !== "number" || !(value >= 0))
      throw new QuorateError(
        "BAD_OPTION",
        "not-applied",
        `limit ${name}: ${String(value)} is not a number of 0 or more`,
      );
  }
  const { memoryBytesMax = 0 } = overrides;
  const cacheBytesMax = Math.min(NODE_LIMITS.cacheBytesMax, Math.ceil(memoryBytesMax * LOG_CACHE_SHARE) || Infinity);
  return { ...NODE_LIMITS, cacheBytesMax, ...overrides };
}
