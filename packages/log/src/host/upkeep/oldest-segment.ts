import type { PinningGroup, Wal } from "../../wal/group-log.ts";

/** How long the log may be too long before its oldest segments are copied, in milliseconds. */
const CHECKPOINT_WAIT_MS = 30_000;

/** Delay between two such copies in milliseconds, so that they do not load the disk much. */
const COPY_INTERVAL_MS = 5_000;

/**
 * Frees the oldest segment of the log where checkpoints cannot, by copying its entries to the end of the log.
 *
 * A replica that has failed takes no checkpoint. And a deposed leader may have votes above the last chosen slot, which
 * no checkpoint covers before the group has chosen entries for these slots.
 */
export class OldestSegment {
  readonly #wal: Wal;
  readonly #isRunning: (group: number) => boolean;
  /** When the segment is copied if the log is still too long by then. */
  #copyAtMs: number;

  constructor(wal: Wal, isRunning: (group: number) => boolean, nowMs: number) {
    this.#wal = wal;
    this.#isRunning = isRunning;
    this.#copyAtMs = nowMs + CHECKPOINT_WAIT_MS;
  }

  logIsShort(nowMs: number): void {
    this.#copyAtMs = nowMs + CHECKPOINT_WAIT_MS;
  }

  /** @param pinning - the groups that need the oldest segment; at least one. */
  logIsLong(pinning: readonly PinningGroup[], nowMs: number): void {
    if (pinning.every(({ group }) => !this.#isRunning(group))) return this.#copy(pinning);
    // On a full disk, the copy could use up the space that is kept for the election of a leader.
    if (this.#wal.isDiskFull || nowMs < this.#copyAtMs) return;
    this.#copyAtMs = nowMs + COPY_INTERVAL_MS;
    this.#copy(pinning);
  }

  /**
   * Does nothing if the pinning groups and the replicas that do not run need more than half of the log: a copy of the
   * whole log would not make it much shorter.
   */
  #copy(pinningGroups: readonly PinningGroup[]): void {
    const wal = this.#wal;
    const pinning = new Set(pinningGroups.map(({ group }) => group));
    let bytes = 0;
    for (const log of wal.groups) if (pinning.has(log.group) || !this.#isRunning(log.group)) bytes += log.liveBytes;
    if (bytes > 0 && 2 * bytes <= wal.bytes) wal.freeOldestSegment();
  }
}
