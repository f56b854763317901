import { reduceList } from "../../search/delta-debugging.ts";
import { type Attempts, clientOf } from "./attempts.ts";

/**
 * Removes the calls of clients that a failure does not need. It first tries to remove all calls of
 * each client. Then it tries half of the remaining calls at a time, then a quarter, and so on down
 * to single calls.
 *
 * Removing a call changes no random decision of any client, because these depend only on the seed,
 * the client and the number of the call.
 */
export async function removeCalls(attempts: Attempts): Promise<void> {
  const calls = (): readonly string[] => attempts.best.calls;
  // Afterwards, some runs must be left to check that each fault is still necessary.
  const isOver = (): boolean => attempts.isOver || attempts.runsLeft <= 2 * attempts.best.schedule.length;
  for (const client of new Set(calls().map(clientOf))) {
    if (!isOver()) await attempts.omit(calls().filter((call) => clientOf(call) === client));
  }
  const tryWithout = (from: number, count: number): Promise<boolean> =>
    attempts.omit(calls().slice(from, from + count));
  await reduceList({ list: calls, tryWithout, isOver, firstSize: Math.ceil(calls().length / 2) });
}
