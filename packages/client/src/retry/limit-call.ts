import { type Clock, onAbort } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";

/**
 * Calls `end` once, after `timeoutMs` or when `signal` aborts. Calls it immediately if `signal` has
 * already aborted.
 *
 * @param timeoutMs - 0 means no limit.
 * @param end - gets the error code, and a text for the error message that says why the call was
 *   ended.
 * @returns a function that cancels the limit, so that `end` does not run any more. It must be
 *   called when the limited call has ended.
 */
export function limitCall(
  clock: Pick<Clock, "after">,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  end: (code: "DEADLINE" | "ABORTED", why: string) => void,
): () => void {
  let isOver = false;
  let stopTimer: () => void = () => undefined;
  let stopListening: () => void = () => undefined;
  const stop = (): void => {
    isOver = true;
    stopTimer();
    stopListening();
  };
  if (signal !== undefined) {
    stopListening = onAbort(signal, () => {
      stop();
      end("ABORTED", "its signal fired");
    });
  }
  if (timeoutMs > 0 && !isOver) {
    stopTimer = clock.after(timeoutMs, () => {
      stop();
      end("DEADLINE", `its ${timeoutMs} ms are over`);
    });
  }
  return stop;
}

/**
 * Starts the time limit of one call, which all its requests share. Returns a function that returns
 * `options` with the remaining time.
 */
export function shareTimeLimit<O extends CallOptions>(
  clock: Pick<Clock, "nowMs">,
  options: O,
  defaultMs: number,
): () => O {
  const { timeoutMs = defaultMs } = options;
  if (timeoutMs === 0) return () => options;
  const endMs = clock.nowMs() + timeoutMs;
  return () => ({ ...options, timeoutMs: Math.max(1, Math.ceil(endMs - clock.nowMs())) });
}
