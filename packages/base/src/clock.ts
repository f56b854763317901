/**
 * The clocks and timers of a host or client. All packages read time only through this interface, so
 * a simulator can replace it.
 */
export interface Clock {
  /**
   * Monotonic milliseconds, with a fraction. Never goes back; may stop while the machine is
   * suspended.
   */
  nowMs(): number;
  /**
   * Wall-clock milliseconds. This clock can be set at any moment, so do not measure durations with
   * it. `LeaseClock` uses it to detect pauses.
   */
  wallMs(): number;
  /**
   * Milliseconds since some fixed moment, including the time in which the machine was suspended.
   * Only differences have a meaning. This clock cannot be set. It is coarse (steps of 10 ms on
   * Linux) and slow to read (about 3 µs there).
   */
  uptimeMs(): number;
  /**
   * Calls `run` once, in a later turn of the event loop, after at least `ms` milliseconds. If `ms`
   * is Infinity, never calls `run`. Returns the function that cancels the call.
   *
   * If `isBackground` is true, the timer does not keep the process alive. The default is false.
   */
  after(ms: number, run: () => void, isBackground?: boolean): () => void;
  /** Calls `run` once, after all input of this turn of the event loop was handled. */
  endOfTurn(run: () => void): void;
  /**
   * Tells the simulator that this process has reached a rare branch, or a moment at which a fault is
   * dangerous. Real clocks lack it.
   */
  reached?(moment: string): void;
}

/**
 * The longest delay of a JavaScript timer: 24.8 days, in milliseconds. `setTimeout` fires
 * immediately if the delay is longer.
 */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Implements `Clock.after` with the timers of a platform. A delay above `TIMER_MS_MAX` is split
 * into several timers. Infinity starts none.
 *
 * @param start - starts one timer of at most 2^31 − 1 ms, and returns the function that cancels it.
 */
export function createAfter(start: (ms: number, run: () => void, isBackground: boolean) => () => void): Clock["after"] {
  return (ms, run, isBackground = false) => {
    if (ms <= TIMER_MS_MAX) return start(ms, run, isBackground);
    let cancel: () => void = () => undefined;
    const wait = (leftMs: number): void => {
      if (leftMs === Infinity) return;
      const nextMs = Math.min(leftMs, TIMER_MS_MAX);
      cancel = start(nextMs, () => (leftMs > nextMs ? wait(leftMs - nextMs) : run()), isBackground);
    };
    wait(ms);
    return () => cancel();
  };
}
