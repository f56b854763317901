import type { Clock } from "@quorate/base";
import type { MachineClocks } from "./machine-clocks.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * Tolerance for rounding errors. A timer may fire early by this much, and a timer with a positive
 * delay waits at least this long.
 *
 * Without this minimum delay, code could wait again and again for a remaining time that is only a
 * rounding error, and simulated time would never advance.
 */
const ROUNDING_MS = 1e-6;

interface DeferredEvent {
  readonly run: () => void;
  readonly onProcessDead: () => void;
}

const doNothing = (): void => undefined;

/**
 * A simulated process, from its start to its death. Its events wait while it is stopped, and are
 * lost once it is dead.
 */
export class Process {
  readonly clocks: MachineClocks;
  readonly clock: Clock;
  /** Called when production code reaches a named moment. */
  onReached: (moment: string) => void = doNothing;
  /** Wraps each step, for example so that the callbacks of a user's client get the client's clocks and timers. */
  within: ((step: () => void) => void) | null = null;
  readonly #time: VirtualTime;
  /**
   * Callbacks that run at the end of a turn, in order. `#turnEndsAdded` is their number; the first
   * `#turnEndsRun` have run.
   */
  readonly #turnEndCallbacks: (() => void)[] = [];
  #turnEndsAdded = 0;
  #turnEndsRun = 0;
  #isAlive = true;
  #stopCount = 0;
  #deferred: DeferredEvent[] = [];
  readonly #endCallbacks = new Set<() => void>();

  constructor(time: VirtualTime, clocks: MachineClocks) {
    this.#time = time;
    this.clocks = clocks;
    this.clock = {
      nowMs: () => clocks.nowMs(),
      wallMs: () => clocks.wallMs(),
      uptimeMs: () => clocks.uptimeMs(),
      after: (ms, run) => this.#after(ms, run),
      reached: (moment) => this.onReached(moment),
      endOfTurn: (run) => {
        this.#turnEndCallbacks[this.#turnEndsAdded++] = run;
        time.after(0, this.#runTurnEnd);
      },
    };
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Whether the process runs events immediately, that is, it is alive and not stopped. */
  get isRunning(): boolean {
    return this.#isAlive && this.#stopCount === 0;
  }

  get isStopped(): boolean {
    return this.#stopCount > 0;
  }

  /**
   * Runs one step of this process. If the process is stopped, the step runs when it resumes. If the
   * process is dead or dies first, calls `onProcessDead` instead.
   */
  enter(run: () => void, onProcessDead: () => void = doNothing): void {
    if (!this.#isAlive) return onProcessDead();
    if (this.#stopCount > 0) {
      this.#deferred.push({ run, onProcessDead });
      return;
    }
    if (this.within === null) run();
    else this.within(run);
    this.afterDirectStep();
  }

  /**
   * Must be called after each step that the caller ran directly, without {@link enter}. A direct
   * step is faster, because `enter` needs a new closure for each step. Direct steps are allowed
   * only while {@link isRunning} is true.
   */
  afterDirectStep(): void {
    if (this.clocks.aheadMs > 0) this.#catchUp();
  }

  /**
   * Stops the process until as much true time has passed as the slow clock readings of its last
   * step took. The clocks of the process already include this time, but true time does not advance
   * during a step.
   */
  #catchUp(): void {
    this.stop();
    this.#time.after(this.clocks.aheadMs / this.clocks.rate, () => {
      this.clocks.caughtUp();
      this.resume();
    });
  }

  readonly #runTurnEnd = (): void => {
    const run = this.#turnEndCallbacks[this.#turnEndsRun++]!;
    if (this.#turnEndsRun === this.#turnEndsAdded) {
      this.#turnEndsRun = 0;
      this.#turnEndsAdded = 0;
    }
    this.enter(run);
  };

  /** Stops the process until `resume` was called as often as `stop`. */
  stop(): void {
    this.#stopCount += 1;
  }

  resume(): void {
    this.#stopCount -= 1;
    if (this.#stopCount > 0) return;
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const { run, onProcessDead } of deferred) this.#time.after(0, () => this.enter(run, onProcessDead));
  }

  /** Calls `ended` when this process dies, unless the returned function is called first. */
  whenEnded(ended: () => void): () => void {
    this.#endCallbacks.add(ended);
    return () => {
      this.#endCallbacks.delete(ended);
    };
  }

  end(): void {
    this.#isAlive = false;
    for (const callback of this.#endCallbacks) callback();
    this.#endCallbacks.clear();
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const { onProcessDead } of deferred) onProcessDead();
  }

  #after(ms: number, run: () => void): () => void {
    const timer = new Timer(this, this.#time, ms, run);
    timer.arm();
    return timer.cancel;
  }
}

/**
 * A timer on the clock of its process. It waits while the process is stopped, and is lost when the
 * process dies.
 */
class Timer {
  readonly #process: Process;
  readonly #time: VirtualTime;
  readonly #dueMs: number;
  readonly #run: () => void;
  #isCancelled = false;

  constructor(process: Process, time: VirtualTime, ms: number, run: () => void) {
    this.#process = process;
    this.#time = time;
    this.#dueMs = process.clocks.nowMs() + (ms > 0 ? Math.max(ms, ROUNDING_MS) : ms);
    this.#run = run;
  }

  readonly cancel = (): void => {
    this.#isCancelled = true;
  };

  arm(): void {
    const { clocks } = this.#process;
    this.#time.at(this.#time.nowMs + Math.max(0, this.#dueMs - clocks.nowMs()) / clocks.rate, this.#expired, true);
  }

  readonly #expired = (): void => {
    if (this.#isCancelled) return;
    const process = this.#process;
    if (!process.isRunning || process.within !== null) return process.enter(() => this.#runIfDue());
    this.#runIfDue();
    process.afterDirectStep();
  };

  #runIfDue(): void {
    if (this.#isCancelled) return;
    // The timer is early if the clock stood still in the meantime, for example because the machine
    // slept.
    if (this.#process.clocks.nowMs() < this.#dueMs - ROUNDING_MS) this.arm();
    else this.#run();
  }
}
