import { keyedFraction, Purpose } from "./facts/keyed-random.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The reading of all wall clocks at the start of a run. */
export const WALL_START_MS = 1_700_000_000_000;
/** The maximum drift that production code assumes: 2 %. */
const DRIFT_MAX = 0.02;

/** The clocks of one machine. They have their own rate and outlive the machine's processes. */
export class MachineClocks {
  /** The CPU time that the machine has used. Ordinary steps take none. */
  cpuMs = 0;
  readonly #time: VirtualTime;
  /** Reading of the monotonic clock when the rate was last set, at the true time `#baseTrueMs`. */
  #baseMs: number;
  #wallBaseMs: number;
  #uptimeBaseMs = 0;
  #aheadMs = 0;
  #lastMs = -Infinity;
  #readingDelayMsMax = 0;
  #readings = 0;
  #baseTrueMs = 0;
  #rate: number;
  /**
   * How long the machine has slept since the rate was set, in true time. The monotonic clock does
   * not count sleep.
   */
  #uncountedSleepMs = 0;
  /**
   * Number of `sleep` calls that no `wake` has ended. The machine sleeps while this number is above
   * 0.
   */
  #activeSleeps = 0;
  #asleepFromMs = 0;
  #sleepCount = 0;
  #sameWallClock: MachineClocks[] = [this];
  #hasAlwaysKeptDriftBound = true;
  /** The wall clock at the start, and after each jump or change of its rate. */
  readonly wallHistory: { readonly trueMs: number; readonly wallMs: number; readonly rate: number }[];

  constructor(time: VirtualTime, rate: number, startMs: number) {
    this.#time = time;
    this.#rate = rate;
    this.#baseMs = startMs;
    this.#wallBaseMs = WALL_START_MS;
    this.wallHistory = [{ trueMs: 0, wallMs: WALL_START_MS, rate }];
  }

  /** Rate of the clocks relative to true time; 1 is exact. */
  get rate(): number {
    return this.#rate;
  }

  /** Sets the rate from now on. */
  set rate(rate: number) {
    this.#baseMs = this.nowMs() - this.#aheadMs;
    this.#wallBaseMs = this.wallMs() - this.#aheadMs;
    this.#uptimeBaseMs += (this.#time.trueMs - this.#baseTrueMs) * this.#rate;
    this.#baseTrueMs = this.#time.trueMs;
    this.#uncountedSleepMs = 0;
    if (this.#activeSleeps > 0) this.#asleepFromMs = this.#time.trueMs;
    this.#rate = rate;
    this.#recordWall();
    if (Math.abs(rate - 1) > DRIFT_MAX) this.#hasAlwaysKeptDriftBound = false;
  }

  nowMs(): number {
    const trueMs = this.#activeSleeps > 0 ? this.#asleepFromMs : this.#time.trueMs;
    const ms = this.#baseMs + (trueMs - this.#baseTrueMs - this.#uncountedSleepMs) * this.#rate + this.#aheadMs;
    // Catching up with slow readings may lose a rounding error.
    return (this.#lastMs = Math.max(this.#lastMs, ms));
  }

  wallMs(): number {
    return this.#wallBaseMs + (this.#time.trueMs - this.#baseTrueMs) * this.#rate + this.#delayReading();
  }

  /** Time since boot, including sleep, in steps of 10 ms as on Linux. */
  uptimeMs(): number {
    const uptimeMs = this.#uptimeBaseMs + (this.#time.trueMs - this.#baseTrueMs) * this.#rate + this.#delayReading();
    return Math.floor(uptimeMs / 10) * 10;
  }

  /**
   * Makes some readings of the wall clock and of the uptime take up to `ms` milliseconds, until the
   * returned function is called. This simulates a process that is preempted right before the
   * reading.
   */
  slowDownReadings(ms: number): () => void {
    this.#readingDelayMsMax = ms;
    return () => {
      this.#readingDelayMsMax = 0;
    };
  }

  /** Lets the current step take `ms` milliseconds longer, as a slow state machine does. */
  spend(ms: number): void {
    this.#aheadMs += ms;
    this.cpuMs += ms;
  }

  /**
   * How much time the slow clock readings of the current step took, in milliseconds. The clocks
   * already include this time, but true time does not advance during a step.
   */
  get aheadMs(): number {
    return this.#aheadMs;
  }

  /**
   * Resets {@link aheadMs} to 0. Called after the process was stopped for this time, because true
   * time then includes the slow readings, too.
   */
  caughtUp(): void {
    this.#aheadMs = 0;
  }

  #delayReading(): number {
    if (this.#readingDelayMsMax > 0) {
      this.#readings += 1;
      if (this.#readings % 3 === 0) this.#aheadMs += (this.#readingDelayMsMax * ((this.#readings * 61) % 100)) / 100;
    }
    return this.#aheadMs;
  }

  /** How often the machine has slept. */
  get sleepCount(): number {
    return this.#sleepCount;
  }

  /**
   * Whether the clocks have always stayed within the drift bound. Once they have left it, this
   * stays false, because a lease that was granted at that time may still be in use.
   */
  get hasAlwaysKeptDriftBound(): boolean {
    return this.#hasAlwaysKeptDriftBound;
  }

  /** Sets the wall clock forward by `ms`, or back if negative. */
  jumpWallClock(ms: number): void {
    for (const clocks of this.#sameWallClock) {
      clocks.#wallBaseMs += ms;
      clocks.#recordWall();
    }
  }

  /** Sets the wall clock to that of `other`. From now on, a jump of either moves both. */
  shareWallClock(other: MachineClocks): void {
    this.jumpWallClock(other.wallMs() - this.wallMs());
    this.#sameWallClock = other.#sameWallClock;
    this.#sameWallClock.push(this);
  }

  #recordWall(): void {
    const { trueMs } = this.#time;
    const wallMs = this.#wallBaseMs + (trueMs - this.#baseTrueMs) * this.#rate;
    this.wallHistory.push({ trueMs, wallMs, rate: this.#rate });
  }

  /**
   * Puts the machine to sleep. Its monotonic clock stands still until `wake` was called as often as
   * `sleep`, or `endAllSleep` once.
   */
  sleep(): void {
    if (this.#activeSleeps === 0) this.#asleepFromMs = this.#time.trueMs;
    this.#activeSleeps += 1;
    this.#sleepCount += 1;
  }

  wake(): void {
    if (this.#activeSleeps === 0) return;
    this.#activeSleeps -= 1;
    if (this.#activeSleeps === 0) this.#uncountedSleepMs += this.#time.trueMs - this.#asleepFromMs;
  }

  /** Ends all sleep, because a new process starts only on a machine that is awake. */
  endAllSleep(): void {
    while (this.#activeSleeps > 0) this.wake();
  }
}

/** Returns the largest distance between two of the wall clocks in a span of true time. */
export function findWallSpreadMs(clocks: readonly MachineClocks[], fromMs: number, toMs: number): number {
  const changes = clocks.flatMap(({ wallHistory }) => wallHistory.map(({ trueMs }) => trueMs));
  // Between two changes, the distance is largest at one of the ends.
  const moments = [fromMs, toMs, ...changes.flatMap((ms) => [ms - 0.001, ms])];
  const spreadAt = (atMs: number): number => {
    const readings = clocks.map(({ wallHistory }) => {
      const { trueMs, wallMs, rate } = wallHistory.findLast((change) => change.trueMs <= atMs) ?? wallHistory[0]!;
      return wallMs + (atMs - trueMs) * rate;
    });
    return Math.max(...readings) - Math.min(...readings);
  };
  return Math.max(...moments.filter((ms) => ms >= fromMs && ms <= toMs).map(spreadAt));
}

/**
 * Maximum deviation of the initial rates from true time. It stays inside the drift bound of 2 %.
 */
const RATE_SPREAD = 0.019;

/**
 * Creates the clocks of one machine. Their rate is within the drift bound. The rate and the first
 * reading of the monotonic clock are drawn from the seed for each machine.
 */
export function clocksOf(
  { seed, time }: { readonly seed: number; readonly time: VirtualTime },
  id: number,
): MachineClocks {
  const rate = 1 + RATE_SPREAD * (2 * keyedFraction(seed, Purpose.clockRate, id) - 1);
  return new MachineClocks(time, rate, Math.floor(1e6 * keyedFraction(seed, Purpose.clockStart, id)));
}
