import type { Clock } from "@quorate/base";

/** Calls `run` every `intervalMs` milliseconds, until the returned function is called. */
export function repeat(clock: Clock, intervalMs: number, run: () => void): () => void {
  const tick = (): void => {
    cancel = clock.after(intervalMs, tick);
    run();
  };
  let cancel = clock.after(intervalMs, tick);
  return () => cancel();
}

export function delay(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}
