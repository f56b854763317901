import type { Done } from "../disk/disk.ts";
import type { CheckpointImage } from "./row-checkpoints.ts";
import type { GroupLog, SnapshotHead } from "../wal/group-log.ts";
import type { Snapshots } from "./snapshots.ts";

/**
 * Determines when a checkpoint is due. A checkpoint is a snapshot on disk, after which the log can
 * drop older entries.
 */
export interface CheckpointLimits {
  /**
   * A checkpoint is due after this many applied entries. With a higher value, there are fewer
   * checkpoints, but restarts take longer.
   */
  readonly checkpointEntries: number;
  /** A checkpoint is also due after applied entries with this many bytes in total. */
  readonly checkpointBytes: number;
}

/**
 * Returns whether a checkpoint is due, by the number or the bytes of the entries applied since the
 * last checkpoint. The byte limit is at least the size of the last snapshot (`snapshotBytes`), so that
 * a large state is not rewritten after a few changes. A higher limit would save writes, but the next
 * start must have memory for the state and for all these entries.
 */
export function isCheckpointDue(
  entriesSince: number,
  bytesSince: number,
  snapshotBytes: number,
  limits: CheckpointLimits,
): boolean {
  if (entriesSince === 0) return false;
  return entriesSince >= limits.checkpointEntries || bytesSince >= Math.max(limits.checkpointBytes, snapshotBytes);
}

/**
 * Writes a snapshot of the state after `head.slot`, and trims the log once the snapshot is durable.
 * So even after a power loss, there is always a complete snapshot, and the log has every entry
 * above it. After an error (`DISK_FULL` or `LOG_FAILED`), nothing has changed.
 */
export function takeCheckpoint(
  stores: { readonly snapshots: Snapshots; readonly log: Pick<GroupLog, "trim"> },
  head: SnapshotHead,
  image: CheckpointImage,
  done: Done,
): void {
  stores.snapshots.write(head, image, (error) => {
    if (error === null) stores.log.trim(head.slot, head.membership);
    done(error, undefined);
  });
}
