import type { Clock } from "./clock.ts";
import { onAbort } from "./on-abort.ts";

/** How long something that is told to stop waits for an answer of the cluster. That covers an election. */
const STOP_MS = 2_000;

/**
 * Waits for a request that ends some work, such as the release of a lock. Once `stop` has aborted, waits only
 * `STOP_MS` more, and then settles as `giveUp` does. The request continues, but nobody gets its result.
 */
export function waitBriefly<T>(
  clock: Pick<Clock, "after">,
  stop: AbortSignal | undefined,
  request: Promise<T>,
  giveUp: () => T,
): Promise<T> {
  if (stop === undefined) return request;
  // oxlint-disable-next-line no-restricted-globals -- clients call this, machines never do
  return new Promise((resolve, reject) => {
    let cancelTimer = (): void => undefined;
    const stopListening = onAbort(stop, () => {
      cancelTimer = clock.after(STOP_MS, () => {
        try {
          resolve(giveUp());
        } catch (error) {
          reject(error as Error);
        }
      });
    });
    const end = (): void => {
      stopListening();
      cancelTimer();
    };
    request.then(end, end);
    request.then(resolve, reject);
  });
}
