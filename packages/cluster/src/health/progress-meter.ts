/** The counters of a process, which is sampled about once a second. */
export interface ProgressSample {
  readonly atMs: number;
  /** See `HostStatus.pausedMs`. */
  readonly pausedMs: number;
  readonly cpuMs: number;
  readonly walUnit: number;
  readonly waitsForDisk: boolean;
}

interface Interval {
  readonly pausedShare: number;
  readonly cpuShare: number;
  readonly isStarved: boolean;
}

/** The disk is stalled after so many intervals in which it had work, and completed no write. */
const STALLED_INTERVALS = 5;
const WINDOW_INTERVALS = 10;
const STARVED_INTERVALS_MIN = 8;
/** An interval is starved if the event loop was paused for this share of it, and for this multiple of the CPU time. */
const STARVED = { pausedShare: 0.5, cpuFactor: 4 };

/** Judges the progress of this process and its disk. It counts intervals, so that one long pause proves nothing. */
export class ProgressMeter {
  readonly #intervals: Interval[] = [];
  #last: ProgressSample | null = null;
  #intervalsWithoutWrite = 0;

  add(sample: ProgressSample): void {
    const last = this.#last;
    this.#last = sample;
    if (last === null) return;
    const isStuck = last.waitsForDisk && sample.waitsForDisk && sample.walUnit === last.walUnit;
    this.#intervalsWithoutWrite = isStuck ? this.#intervalsWithoutWrite + 1 : 0;

    const shareOf = (ms: number): number => Math.min(1, ms / (sample.atMs - last.atMs));
    const pausedShare = shareOf(sample.pausedMs - last.pausedMs);
    const cpuShare = shareOf(sample.cpuMs - last.cpuMs);
    // The event loop of an overloaded node is late too, but its work would slow down any other leader as much.
    const isBusy = pausedShare < STARVED.cpuFactor * cpuShare;
    this.#intervals.push({ pausedShare, cpuShare, isStarved: pausedShare >= STARVED.pausedShare && !isBusy });
    if (this.#intervals.length > WINDOW_INTERVALS) this.#intervals.shift();
  }

  get isDiskStalled(): boolean {
    return this.#intervalsWithoutWrite >= STALLED_INTERVALS;
  }

  /** Whether the process has hardly run in most of the window, including its end. */
  get isStarved(): boolean {
    const count = this.#intervals.filter(({ isStarved }) => isStarved).length;
    return count >= STARVED_INTERVALS_MIN && this.#intervals.at(-1)!.isStarved;
  }

  meanOf(share: "pausedShare" | "cpuShare"): number {
    const total = this.#intervals.reduce((sum, interval) => sum + interval[share], 0);
    return total / Math.max(1, this.#intervals.length);
  }
}
