import type { Clock } from "@quorate/base";

/**
 * Schedules the periodic work of a client. Runs it once at the end of each turn of the event loop
 * in which something changed, and at the nearest deadline. One timer serves all deadlines.
 */
export class WakeUps {
  readonly #clock: Clock;
  readonly #work: (nowMs: number, lateMs: number) => number;
  #timerAtMs = Infinity;
  #cancelTimer: (() => void) | null = null;
  #isScheduled = false;
  #isWorking = false;
  #isStopped = false;

  /**
   * @param work - does everything that is due, and returns the time of its next run. Infinity means
   * that only a call of `scheduleAt` starts the next run. `lateMs` is how many milliseconds late
   * this run starts because the process was busy. `work` needs this number because replies may have
   * arrived during the delay, and may still wait in the socket.
   */
  constructor(clock: Clock, work: (nowMs: number, lateMs: number) => number) {
    this.#clock = clock;
    this.#work = work;
  }

  /**
   * Schedules a run at `atMs`. If that time has already passed, the work runs at the end of this
   * turn of the event loop.
   */
  scheduleAt(atMs: number): void {
    if (this.#isStopped || atMs >= this.#timerAtMs) return;
    const nowMs = this.#clock.nowMs();
    if (atMs <= nowMs) {
      // While the work runs, nothing has to be scheduled: it returns the time of its next run.
      if (this.#isWorking || this.#isScheduled) return;
      this.#isScheduled = true;
      this.#clock.endOfTurn(() => {
        this.#isScheduled = false;
        this.#run(nowMs);
      });
      return;
    }
    this.#cancelTimer?.();
    this.#timerAtMs = atMs;
    this.#cancelTimer = this.#clock.after(atMs - nowMs, () => {
      this.#timerAtMs = Infinity;
      this.#cancelTimer = null;
      this.#run(atMs);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  #run(plannedMs: number): void {
    if (this.#isStopped) return;
    const nowMs = this.#clock.nowMs();
    this.#isWorking = true;
    const nextMs = this.#work(nowMs, nowMs - plannedMs);
    this.#isWorking = false;
    // Wait at least a millisecond. If a timer fires slightly early, the work could otherwise run
    // many times before it is due.
    if (nextMs < Infinity) this.scheduleAt(Math.max(nextMs, nowMs + 1));
  }
}
