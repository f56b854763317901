import type { Clock } from "@quorate/base";
import type { Disk } from "../../disk/disk.ts";
import type { GroupReplica } from "../../replica/group-replica.ts";
import type { Wal } from "../../wal/group-log.ts";
import { limitHistories, type ShortenHistory } from "./history-limit.ts";

/** Other programs use the disk too, so it is measured this often even if the log does not grow. */
const MEASURE_MS = 1_000;

/** See `HostOptions`. */
interface DiskSpaceOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly walLimits: { readonly segmentBytes: number };
  readonly onHistoryTooLong?: ShortenHistory;
}

/**
 * Measures the free space, and says when the log and the histories must give way. Each may take half of
 * what is still free, so they shrink as the disk fills, and the next checkpoint still fits.
 */
export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #wal: Wal;
  readonly #replicas: () => Iterable<GroupReplica>;
  #freeBytes = Infinity;
  #isMeasuring = false;
  #measuredMs = -Infinity;
  /** `Wal.bytes` and `Wal.bytesWritten` at the last measurement. */
  #logBytes = 0;
  #writtenBytes = 0;

  constructor(options: DiskSpaceOptions, wal: Wal, replicas: () => Iterable<GroupReplica>) {
    this.#options = options;
    this.#wal = wal;
    this.#replicas = replicas;
  }

  /** Whether the log has space for less than two more segments. */
  get isLow(): boolean {
    return this.#logRoomBytes < 2 * this.#options.walLimits.segmentBytes;
  }

  get isLogTooLong(): boolean {
    return this.#wal.bytesWritten > Math.max(this.#options.walLimits.segmentBytes, this.#logRoomBytes / 2);
  }

  /** How much the log can still write without its two spare segments. */
  get #logRoomBytes(): number {
    return this.#freeBytes + this.#logBytes - this.#wal.bytesWritten - 2 * this.#options.walLimits.segmentBytes;
  }

  /** Call at each tick. */
  measure(): void {
    const { clock, disk, walLimits } = this.#options;
    const { bytes, bytesWritten } = this.#wal;
    const hasChanged =
      bytes !== this.#logBytes || 8 * Math.abs(bytesWritten - this.#writtenBytes) > walLimits.segmentBytes;
    if (this.#isMeasuring || !(hasChanged || clock.nowMs() - this.#measuredMs >= MEASURE_MS)) return;
    this.#isMeasuring = true;
    this.#measuredMs = clock.nowMs();
    this.#writtenBytes = bytesWritten;
    disk.measureFree?.((freeBytes) => {
      this.#isMeasuring = false;
      // The measurement does not show a quota.
      this.#freeBytes = this.#wal.isDiskFull ? 0 : freeBytes;
      this.#logBytes = this.#wal.bytes;
      this.#limitHistories();
    });
  }

  #limitHistories(): void {
    // Dropping less than half a segment would end watches and scans, and free little.
    const bytesMax = Math.max(this.#options.walLimits.segmentBytes, this.#freeBytes) / 2;
    limitHistories(this.#replicas(), bytesMax, this.#options.onHistoryTooLong);
  }
}
