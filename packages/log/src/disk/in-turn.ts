import type { QuorateError } from "@quorate/base";
import type { Done } from "./disk.ts";

/**
 * Runs `step` for each item, one after the other, and stops at the first error. A step must call
 * its `done` in a later turn of the event loop, so that the calls do not nest.
 */
export function runInOrder<T>(items: readonly T[], step: (item: T, done: Done) => void, done: Done): void {
  const next = (index: number): void => {
    if (index === items.length) return done(null, undefined);
    step(items[index]!, (error: QuorateError | null) => {
      if (error !== null) done(error, undefined);
      else next(index + 1);
    });
  };
  next(0);
}
