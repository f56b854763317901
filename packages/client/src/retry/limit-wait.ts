import type { Clock } from "@quorate/base";
import { limitCall } from "./limit-call.ts";

/**
 * Settles as `work` does, but rejects after `timeoutMs` or when `signal` aborts. `work` then continues.
 *
 * @param timeoutMs - 0 means no limit.
 */
export function limitWait<T>(
  clock: Pick<Clock, "after">,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  work: Promise<T>,
  errorOf: (code: "DEADLINE" | "ABORTED", why: string) => Error,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = limitCall(clock, timeoutMs, signal, (code, why) => reject(errorOf(code, why)));
    work.finally(stop).then(resolve, reject);
  });
}

/** Resolves after `ms`, or as soon as `signal` has aborted. */
export function pause(clock: Pick<Clock, "after">, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => void limitCall(clock, Math.max(1, ms), signal, () => resolve()));
}
