import type { Clock } from "@quorate/base";
import type { GroupReplica } from "../../replica/group-replica.ts";
import type { LogLimits } from "../../limits.ts";
import type { Snapshots } from "../../store/snapshots.ts";

/** Writing even the smallest snapshot costs about as much as writing this many bytes. */
const SNAPSHOT_BYTES_MIN = 256 * 1024;

/** Interval between two calculations, in milliseconds. */
const CHECK_INTERVAL_MS = 1_000;

/** A node is quiet once the entries to replay have grown by at most so many bytes in several intervals in a row. */
const QUIET_BYTES_MAX = 64 * 1024;
const QUIET_INTERVALS = 3;

/** Applying a byte of the log again takes at least as long as restoring this many bytes of a snapshot. */
const REPLAY_COST = 4;

/** Each millisecond of applying entries pays for this many bytes of a snapshot, which take a fraction of that time. */
const SNAPSHOT_BYTES_PER_MS = 4 * 1024;

/**
 * Limits the log entries that the next start must read into memory and apply again: those that no
 * snapshot covers yet. Without this limit, each of many groups could have a few such entries, and
 * the node would need more memory to start than it needs to run. Both their bytes and the time
 * that it took to apply them are limited, because a small command may be slow.
 *
 * If there are too many, this class requests checkpoints. It begins with the groups whose checkpoint
 * saves most, compared with the size of their snapshot.
 *
 * Under load, the limit rises with the snapshots, so that a large state is not rewritten too often. A
 * quiet node has time for that, and takes the checkpoints that would shorten its next start most.
 */
export class ReplayBudget {
  readonly #clock: Clock;
  readonly #limits: LogLimits;
  readonly #snapshots: Pick<Snapshots, "fileBytes">;
  readonly #replicas: ReadonlyMap<number, GroupReplica>;
  #nextCheckMs = -Infinity;
  #lastBytes = 0;
  #quietIntervals = 0;

  constructor(
    clock: Clock,
    limits: LogLimits,
    snapshots: Pick<Snapshots, "fileBytes">,
    replicas: ReadonlyMap<number, GroupReplica>,
  ) {
    this.#clock = clock;
    this.#limits = limits;
    this.#snapshots = snapshots;
    this.#replicas = replicas;
  }

  /** Requests checkpoints if the next start would have to read too many entries, or take too long to apply them. */
  requestCheckpoints(): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    let bytes = 0;
    for (const { replayBytes } of this.#replicas.values()) bytes += replayBytes;
    // If the sum has fallen, a checkpoint has begun, which hides the growth.
    const isQuiet = bytes >= this.#lastBytes && bytes - this.#lastBytes <= QUIET_BYTES_MAX;
    this.#quietIntervals = isQuiet ? this.#quietIntervals + 1 : 0;
    this.#lastBytes = bytes;
    if (bytes > this.#limits.replayBytesMax) this.#limitBytes(bytes);
    this.#limitTime();
  }

  /** Each group pays for its own snapshot, so a large idle group does not raise the limit of a small busy one. */
  #limitTime(): void {
    let ms = 0;
    for (const { replayMs } of this.#replicas.values()) ms += replayMs;
    if (ms <= this.#limits.replayMsMax) return;
    const bytesPerMs = SNAPSHOT_BYTES_PER_MS * (this.#quietIntervals >= QUIET_INTERVALS ? REPLAY_COST : 1);
    for (const replica of this.#replicas.values())
      if (replica.replayMs * bytesPerMs >= this.#costOf(replica) + SNAPSHOT_BYTES_MIN)
        replica.requestCheckpoint(replica.appliedTo);
  }

  /** A checkpoint of a cold replica writes little more than its changes. */
  #costOf(replica: GroupReplica): number {
    return replica.isCold ? 0 : this.#snapshots.fileBytes(replica.group);
  }

  #limitBytes(allBytes: number): void {
    let bytes = allBytes;
    let snapshotBytes = 0;
    const candidates = [...this.#replicas.values()].map((replica) => {
      const costBytes = this.#costOf(replica);
      snapshotBytes += costBytes;
      return { replica, worth: replica.replayBytes / (costBytes + SNAPSHOT_BYTES_MIN) };
    });
    const bytesMax = Math.max(this.#limits.replayBytesMax, snapshotBytes);
    if (this.#quietIntervals >= QUIET_INTERVALS) {
      for (const { replica, worth } of candidates)
        if (worth * REPLAY_COST >= 1) replica.requestCheckpoint(replica.appliedTo);
    }
    if (bytes <= bytesMax) return;
    // Continue down to half of the limit. Otherwise, one busy group could exceed the limit again and
    // again, and only this group would take checkpoints.
    for (const { replica } of candidates.sort((one, other) => other.worth - one.worth)) {
      if (2 * bytes <= bytesMax) return;
      bytes -= replica.replayBytes;
      replica.requestCheckpoint(replica.appliedTo);
    }
  }
}
