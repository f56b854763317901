/**
 * A timer that keeps setting itself would invalidate each read of a transaction. So once it has fired during a
 * transaction, it yields to that transaction's claim (deploy rule 29). The log and the runner both decide by this file.
 *
 * The timer cannot starve, because it yields only to transactions that are older than its last firing.
 */
import { isDue, type StampedRoom } from "./run-record.ts";

/** A timer with a longer period is not fast, and no timer yields for longer. Replays depend on this value. */
const YIELD_MS_MAX = 10_000;

/** Returns the `firedMs` of a room after a firing or a method, which has left its timer at `timerMs`. */
export function nextFiredMs(
  before: StampedRoom | null,
  timerMs: number | null,
  isFiring: boolean,
  dateMs: number | null,
): number | undefined {
  if (before === null || timerMs === null) return undefined;
  if (isFiring) return timerMs <= dateMs! + YIELD_MS_MAX ? dateMs! : undefined;
  const { firedMs } = before;
  // After a call has passed the due timer, `dateBeforeTimer` would take the room's date back.
  return timerMs === before.timerMs && !isDue(before, dateMs) ? firedMs : undefined;
}

/** Whether the timer of a room yields to a transaction that began at `sinceMs`. */
export function yieldsTo({ firedMs, timerMs }: StampedRoom, sinceMs: number, dateMs: number): boolean {
  return firedMs !== undefined && sinceMs <= firedMs && dateMs < Math.max(timerMs!, firedMs) + YIELD_MS_MAX;
}

/** Returns the date of a call to which the timer yields. It lies within the transaction, and before the next firing. */
export function dateBeforeTimer({ firedMs, timerMs }: StampedRoom): number {
  return Math.max(firedMs!, Math.ceil(timerMs!) - 1);
}
