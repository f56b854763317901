/**
 * The limits of all tests that wait in real time. Such a limit only ends a test that is stuck, so it is generous, and
 * `QUORATE_PATIENCE=4` makes all of them four times as long on a slow or busy machine.
 */

function readFactor(): number {
  const text = process.env["QUORATE_PATIENCE"] ?? "1";
  const factor = Number(text);
  // Above this, the longest limit would overflow Node's timers.
  if (factor >= 1 && factor <= 100) return factor;
  throw new Error(`QUORATE_PATIENCE must be a number from 1 to 100, not "${text}"`);
}

const FACTOR = readFactor();

/** Returns the limit for something that must happen. A time that is meant to run out needs no factor. */
export function limitMs(ms: number): number {
  return Math.round(ms * FACTOR);
}

/** The same for a command line, such as `--timeout 60s`. */
export function limitText(seconds: number): string {
  return `${Math.round(seconds * FACTOR)}s`;
}
