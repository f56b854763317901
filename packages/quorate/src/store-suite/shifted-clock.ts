import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";

/** Changes every field of a date, from the year to the millisecond. */
export const SHIFT_MS: number = (((402 * 24 + 5) * 60 + 7) * 60 + 11) * 1000 + 13;

const isShifted = new AsyncLocalStorage<true>();
let users = 0;
let restore = (): void => undefined;

/** Runs `work` with a later `Date`. Other tests that run meanwhile see the real time. */
export async function withShiftedClock<T>(work: () => Promise<T>): Promise<T> {
  // The clocks of native code cannot be shifted, but they must show at least another millisecond.
  await sleep(2);
  if (users++ === 0) restore = replaceDate();
  try {
    return await isShifted.run(true, work);
  } finally {
    if (--users === 0) restore();
  }
}

function replaceDate(): () => void {
  const real = Date;
  const now = (): number => real.now() + (isShifted.getStore() === true ? SHIFT_MS : 0);
  globalThis.Date = new Proxy(real, {
    apply: () => new real(now()).toString(),
    construct: (target, given, subclass) => Reflect.construct(target, given.length === 0 ? [now()] : given, subclass),
    get: (target, key) => (key === "now" ? now : (Reflect.get(target, key) as unknown)),
  });
  return () => void (globalThis.Date = real);
}
