import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { checkLimits, defaultLimits, LIMIT_TABLE, QuorateError } from "@quorate/base";
import type { RunnerLimits } from "@quorate/cluster";
import { checkBatchFits, type LogLimits, type SnapshotLimits, type WalLimits } from "@quorate/log";
import type { PerClientLimits } from "@quorate/net";
import type { RangeLimits } from "@quorate/placement";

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
export type NodeLimits = LogLimits &
  WalLimits &
  SnapshotLimits &
  PerClientLimits &
  MemoryLimits &
  Partial<RangeLimits> &
  Partial<RunnerLimits>;

/** Far below what any node needs to take a write. Such a `memoryBytesMax` was probably meant in another unit. */
export const WRITING_MEMORY_BYTES_MIN: number = 1_000_000;

/** The log needs three segments, and the fourth is for data. */
export const BUDGET_SEGMENTS_MIN = 4;

/** By default, the cache of the log takes at most this share of `memoryBytesMax`. */
const LOG_CACHE_SHARE = 1 / 32;
/** A restore and some repairs hold a whole group in memory. A larger group also takes too long to copy and to split. */
const LATE_SPLIT = { memoryShare: 1 / 4, bytesMax: 2 ** 31 };

const ROWS = Object.fromEntries(Object.values(LIMIT_TABLE).flatMap((rows) => Object.entries(rows)));
const COMMON_NAMES = Object.keys(ROWS).filter((name) => "isCommon" in ROWS[name]!);

/** The default limits of a node. */
export const NODE_LIMITS: NodeLimits = defaultLimits(
  "log",
  "wal",
  "snapshot",
  "ranges",
  "clients",
  "memory",
  "runners",
);

/**
 * Returns the limits that count: the defaults, overridden by `overrides`.
 *
 * @throws QuorateError `BAD_OPTION` for an unknown name, and for values with which no node can work.
 */
export function nodeLimits(overrides: Readonly<Record<string, number>>): NodeLimits {
  for (const name of Object.keys(overrides)) {
    if (!Object.hasOwn(ROWS, name))
      throw new QuorateError(
        "BAD_OPTION",
        `there is no limit "${name}". The common limits are ${COMMON_NAMES.join(", ")}. docs/reference/limits.md also lists those for experts`,
        { outcome: "not-applied" },
      );
  }
  checkLimits(ROWS, overrides);
  const { memoryBytesMax = 0 } = overrides;
  const cacheBytesMax = Math.min(NODE_LIMITS.cacheBytesMax, Math.ceil(memoryBytesMax * LOG_CACHE_SHARE) || Infinity);
  const splitLateBytes = overrides["splitBytes"] === undefined ? chooseLateSplit(memoryBytesMax) : 0;
  const limits = { ...NODE_LIMITS, cacheBytesMax, splitLateBytes, ...overrides };
  checkBatchFits(limits, limits);
  return limits;
}

function chooseLateSplit(memoryBytesMax: number): number {
  const sizes = [memoryBytesMax, process.constrainedMemory(), totalmem(), getHeapStatistics().heap_size_limit];
  const memoryBytes = Math.min(...sizes.map((bytes) => bytes || Infinity));
  return Math.min(LATE_SPLIT.bytesMax, Math.floor(memoryBytes * LATE_SPLIT.memoryShare));
}
