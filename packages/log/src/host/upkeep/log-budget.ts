import type { Clock } from "@quorate/base";
import type { GroupReplica } from "../../replica/group-replica.ts";
import type { LogLimits } from "../../limits.ts";
import type { PinningGroup } from "../../wal/group-log.ts";
import type { OpenedFolder } from "../data-folder.ts";

/** How long the log may be too long before its oldest segments are copied, in milliseconds. */
const CHECKPOINT_WAIT_MS = 30_000;

/** Delay between two such copies in milliseconds, so that they do not load the disk much. */
const COPY_INTERVAL_MS = 5_000;

/** While the disk is full, all groups that have changed take a checkpoint this often. */
const FULL_CHECKPOINT_MS = 5_000;

/**
 * Keeps the log of all groups within its target size. This is `logBytesMax`, or the total size of
 * the newest snapshots of the groups that are in memory, if that is more. With a lower target, a large state would be written again
 * and again just to remove a little of the log.
 *
 * All groups write to the same log segments, which are deleted in order. A segment that contains
 * entries of a group is needed until the group takes a checkpoint. But an idle group takes none, so
 * its old entries can prevent the deletion of all later segments. If the log is too long or the
 * disk is full, this class requests checkpoints from the groups that still need the oldest segment.
 *
 * A replica that has failed takes no checkpoint either. Its entries are copied to the end of the log
 * instead. The same happens if the checkpoints of running replicas do not make the log short enough
 * in time. For example, a deposed leader may have votes above the last chosen slot. No checkpoint
 * covers them before the group has chosen entries for these slots.
 */
export class LogBudget {
  readonly #clock: Clock;
  readonly #limits: LogLimits;
  readonly #folder: OpenedFolder;
  readonly #snapshotBytes: () => number;
  readonly #replicas: ReadonlyMap<number, GroupReplica>;
  /**
   * By group: the slot up to which a checkpoint was last requested. The request is not repeated,
   * because the replica itself retries a failed checkpoint.
   */
  readonly #requestedSlots = new Map<number, number>();
  /** When the oldest segment is copied if the log is still too long by then. */
  #copyAtMs: number;
  #checkpointAllAtMs = Infinity;

  /** @param snapshotBytes - returns the size of the snapshots that a checkpoint of each group would write again. */
  constructor(
    clock: Clock,
    limits: LogLimits,
    folder: OpenedFolder,
    replicas: ReadonlyMap<number, GroupReplica>,
    snapshotBytes: () => number = () => folder.snapshots.totalBytes,
  ) {
    this.#snapshotBytes = snapshotBytes;
    this.#clock = clock;
    this.#copyAtMs = clock.nowMs() + CHECKPOINT_WAIT_MS;
    this.#limits = limits;
    this.#folder = folder;
    this.#replicas = replicas;
  }

  /**
   * Requests checkpoints if the log is too long or the disk is full.
   *
   * @param lacksSpace - whether the disk is too small for the log, whatever its target size.
   */
  requestCheckpoints(lacksSpace: boolean = false): void {
    const { wal } = this.#folder.log;
    const nowMs = this.#clock.nowMs();
    if (wal.isDiskFull) this.#shrinkSnapshots(nowMs);
    else this.#checkpointAllAtMs = Infinity;
    const isWithinTarget = wal.bytes <= this.#limits.logBytesMax || wal.bytes <= this.#snapshotBytes();
    if (!wal.isDiskFull && !lacksSpace && isWithinTarget) {
      this.#copyAtMs = nowMs + CHECKPOINT_WAIT_MS;
      return;
    }
    const pinningGroups = wal.findPinningGroups();
    if (pinningGroups.length === 0) return;
    if (pinningGroups.every(({ group }) => !this.#isRunning(group))) return this.#copyOldestSegment(pinningGroups);
    // On a full disk, the copy could use up the space that is kept for the election of a leader.
    if (!wal.isDiskFull && nowMs >= this.#copyAtMs) {
      this.#copyAtMs = nowMs + COPY_INTERVAL_MS;
      this.#copyOldestSegment(pinningGroups);
    }
    for (const { group, slot } of pinningGroups) {
      const replica = this.#replicas.get(group);
      if (replica === undefined || replica.appliedTo < slot || (this.#requestedSlots.get(group) ?? 0) >= slot) continue;
      this.#requestedSlots.set(group, slot);
      this.#requestCheckpoint(replica, slot);
    }
  }

  /** Deleted data leaves the disk only with the next snapshot of its group, which may need no old segment. */
  #shrinkSnapshots(nowMs: number): void {
    this.#checkpointAllAtMs = Math.min(this.#checkpointAllAtMs, nowMs + FULL_CHECKPOINT_MS);
    if (nowMs < this.#checkpointAllAtMs) return;
    this.#checkpointAllAtMs = Infinity;
    for (const replica of this.#replicas.values()) this.#requestCheckpoint(replica, replica.appliedTo);
  }

  #requestCheckpoint(replica: GroupReplica, slot: number): void {
    const coveredTo = Math.max(this.#folder.snapshots.latest(replica.group)?.slot ?? 0, replica.checkpointingTo);
    if (coveredTo < slot) replica.requestCheckpoint(slot);
  }

  #isRunning(group: number): boolean {
    return this.#replicas.get(group)?.failure === null;
  }

  /**
   * Copies the entries that are still needed from the oldest segment, so that it can be deleted. Does
   * nothing if the pinning groups and the replicas that do not run need more than half of the log: a
   * copy of the whole log would not make it much shorter.
   */
  #copyOldestSegment(pinningGroups: readonly PinningGroup[]): void {
    const { wal } = this.#folder.log;
    const pinning = new Set(pinningGroups.map(({ group }) => group));
    let bytes = 0;
    for (const log of wal.groups) if (pinning.has(log.group) || !this.#isRunning(log.group)) bytes += log.liveBytes;
    if (bytes > 0 && 2 * bytes <= wal.bytes) wal.freeOldestSegment();
  }
}
